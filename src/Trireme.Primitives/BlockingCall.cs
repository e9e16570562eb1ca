namespace Trireme.Primitives;

/// <summary>
/// Runs calls to a volume or to Ceph in a thread of their own. They block for as long as a server is down, and in the
/// thread pool a few of them would delay everything else, such as a heartbeat.
/// </summary>
public static class BlockingCall
{
    // Longer than the pause between two probes of a file system, so that they start no threads.
    private static readonly TimeSpan s_idleTimeout = TimeSpan.FromSeconds(15);

    // Its monitor also guards the count. It never holds more calls than there are idle threads.
    private static readonly Queue<Task> s_calls = new();
    private static int s_idleThreads;

    public static Task RunAsync(Action call) =>
        Start(new Task(call, TaskCreationOptions.RunContinuationsAsynchronously));

    public static Task<T> RunAsync<T>(Func<T> call) =>
        Start(new Task<T>(call, TaskCreationOptions.RunContinuationsAsynchronously));

    private static TTask Start<TTask>(TTask call)
        where TTask : Task
    {
        lock (s_calls)
        {
            if (s_idleThreads > s_calls.Count)
            {
                s_calls.Enqueue(call);
                Monitor.Pulse(s_calls);
                return call;
            }
        }

        new Thread(() => Serve(call)) { IsBackground = true, Name = "blocking-call" }.UnsafeStart();
        return call;
    }

    private static void Serve(Task? call)
    {
        while (call is not null)
        {
            call.RunSynchronously(TaskScheduler.Default);
            lock (s_calls)
            {
                s_idleThreads++;
                Monitor.Wait(s_calls, s_idleTimeout);
                s_idleThreads--;
                s_calls.TryDequeue(out call);
            }
        }
    }
}
