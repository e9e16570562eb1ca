using System.Runtime.CompilerServices;
using System.Threading.Tasks.Sources;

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

    internal static ValueTask<T> LeaveAfterAsync<T>(ValueTask<T> operation) =>
        operation.IsCompleted && Thread.CurrentThread.IsThreadPoolThread
            ? operation
            : new(new PoolCompletion<T>(operation), 0);

    // It starts only when it is awaited. An async method could finish before that, and its caller would not move.
    private sealed class PoolCompletion<T>(ValueTask<T> operation) : IValueTaskSource<T>
    {
        private ManualResetValueTaskSourceCore<T> _core;

        public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

        public T GetResult(short token) => _core.GetResult(token);

        public void OnCompleted(
            Action<object?> continuation,
            object? state,
            short token,
            ValueTaskSourceOnCompletedFlags flags
        )
        {
            _core.OnCompleted(continuation, state, token, flags);
            _ = CompleteAsync();
        }

        private async Task CompleteAsync()
        {
            try
            {
                var result = await operation;
                await LeaveAsync();
                _core.SetResult(result);
            }
            catch (Exception e)
            {
                _core.SetException(e);
            }
        }
    }
}
