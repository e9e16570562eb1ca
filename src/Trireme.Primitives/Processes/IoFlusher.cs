namespace Trireme.Primitives.Processes;

/// <summary>Starts daemons whose allocations never wait for the writeback that only they can complete.</summary>
public static partial class IoFlusher
{
    private const int SetIoFlusher = 57;

    /// <summary>Starts a process on a thread of its own, from which it inherits the flag.</summary>
    /// <param name="start">Is told whether the flag is set, which needs CAP_SYS_RESOURCE.</param>
    public static T Start<T>(Func<bool, T> start)
    {
        var result = new TaskCompletionSource<T>();
        var thread = new Thread(() =>
        {
            try
            {
                result.SetResult(start(Libc.Prctl(SetIoFlusher, 1, 0, 0, 0) == 0));
            }
            catch (Exception error)
            {
                result.SetException(error);
            }
        });
        thread.Start();
        thread.Join();
        return result.Task.GetAwaiter().GetResult();
    }
}
