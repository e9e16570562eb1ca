using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Tests;

/// <summary>Counts all calls to a runtime, and lets a test answer some of them.</summary>
[SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives from it.")]
internal class ObservedCri : DispatchProxy
{
    private ICri? _inner;

    public ICri Client => (ICri)this;

    public ConcurrentQueue<string> Calls { get; } = new();

    /// <summary>Results by method name.</summary>
    public ConcurrentDictionary<string, object> Answers { get; } = new();

    public static ObservedCri Of(ICri inner)
    {
        var observed = (ObservedCri)Create<ICri, ObservedCri>();
        observed._inner = inner;
        return observed;
    }

    public int CountOf(string method) => Calls.Count(call => call == method);

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        Calls.Enqueue(targetMethod!.Name);
        return Answers.GetValueOrDefault(targetMethod.Name)
            ?? targetMethod.Invoke(_inner, BindingFlags.DoNotWrapExceptions, null, args, null);
    }
}
