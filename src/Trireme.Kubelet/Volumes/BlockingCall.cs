namespace Trireme.Kubelet.Volumes;

/// <summary>
/// Runs system calls on a volume in a thread of their own. They block for as long as its server is down, and in the
/// thread pool a few of them would delay every other pod and the node's heartbeat.
/// </summary>
internal static class BlockingCall
{
    private const TaskCreationOptions Options =
        TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously;

    public static Task RunAsync(Action call) =>
        Task.Factory.StartNew(call, CancellationToken.None, Options, TaskScheduler.Default);

    public static Task<T> RunAsync<T>(Func<T> call) =>
        Task.Factory.StartNew(call, CancellationToken.None, Options, TaskScheduler.Default);
}
