using System.Reflection;
using Trireme.Client;

namespace Trireme.Import.Tests.Restoring;

/// <summary>A client whose process dies after some writes.</summary>
public class KilledClient : DispatchProxy
{
    private IApiClient _inner = null!;
    private int _writesLeft;

    public static IApiClient After(int writes, IApiClient inner)
    {
        var client = Create<IApiClient, KilledClient>();
        (((KilledClient)client)._inner, ((KilledClient)client)._writesLeft) = (inner, writes);
        return client;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        var isWrite = targetMethod!.Name switch
        {
            nameof(IApiClient.SendAsync) => !HttpMethod.Get.Equals(args![0])
                && !((string)args[1]!).Contains("dryRun", StringComparison.Ordinal),
            "CreateAsync" or "UpdateAsync" or "PatchAsync" or "DeleteAsync" => true,
            _ => false,
        };
        return isWrite && Interlocked.Decrement(ref _writesLeft) < 0
            ? throw new OperationCanceledException("killed")
            : targetMethod.Invoke(_inner, args);
    }
}
