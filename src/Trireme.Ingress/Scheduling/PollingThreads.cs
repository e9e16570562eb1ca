using System.Runtime.CompilerServices;

namespace Trireme.Ingress.Scheduling;

/// <summary>Requests run on the threads that poll the sockets. Each serves many connections, so none may be held up.</summary>
public static class PollingThreads
{
    private const string Variable = "DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS";

    /// <summary>Call it before the process creates a socket: .NET reads the variable once. A value that is set stays.</summary>
    public static void RunCompletionsInline() =>
        Environment.SetEnvironmentVariable(Variable, Environment.GetEnvironmentVariable(Variable) ?? "1");

    /// <summary>Continues on the thread pool. Await it before any work that may be slow.</summary>
    internal static ConfiguredTaskAwaitable LeaveAsync() =>
        Task.CompletedTask.ConfigureAwait(
            Thread.CurrentThread.IsThreadPoolThread ? ConfigureAwaitOptions.None : ConfigureAwaitOptions.ForceYielding
        );

    internal static async ValueTask<T> LeaveAfterAsync<T>(ValueTask<T> operation)
    {
        var result = await operation;
        await LeaveAsync();
        return result;
    }
}
