using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Trireme.Simulation.Engine;

/// <summary>Takes from .NET what it would decide by itself: which task runs next, and the order of hashed collections.</summary>
/// <remarks>
/// The thread pool has one worker, and that one sleeps for ever. So whatever any code hands to the pool stays in its queue, where <see cref="TryTake"/> finds it.
/// This needs private names of the runtime; a runtime that has others fails at the start and says which is missing.
/// </remarks>
internal static class Runtime
{
    private static ConcurrentQueue<object> s_queue = null!;
    private static ExecutionContext s_clean = null!;

    /// <summary>To be called before anything else: a table that was filled under the old seeds of hashes finds nothing afterwards.</summary>
    public static void Seize()
    {
        StringSeed(null) = 1;
        HashSeed(default) = 1;

        // It decides when a concurrent dictionary grows, and so its order.
        Processors(null) = 1;

        ThreadPool.GetMaxThreads(out var workers, out _);
        if (workers != 1)
        {
            throw new InvalidOperationException($"The thread pool may have {workers} workers; the simulation needs exactly one");
        }

        var asleep = new ManualResetEventSlim();
        ThreadPool.UnsafeQueueUserWorkItem(
            _ =>
            {
                asleep.Set();
                Thread.Sleep(Timeout.Infinite);
            },
            null);
        asleep.Wait();

        var queues = Field(typeof(ThreadPool), "s_workQueue", null);
        s_queue = (ConcurrentQueue<object>)Field(queues.GetType(), "workItems", queues);
        s_clean = ExecutionContext.Capture()!;
    }

    /// <summary>The next thing that was handed to the thread pool.</summary>
    public static bool TryTake(out object work) => s_queue.TryDequeue(out work!);

    /// <summary>Does an action, or what <see cref="TryTake"/> gave, as a worker of the pool would.</summary>
    public static void Execute(object work)
    {
        switch (work)
        {
            case Action action:
                action();
                break;
            case Task task:
                ExecuteDirectly(task, null);
                break;
            default:
                ((IThreadPoolWorkItem)work).Execute();
                break;
        }

        ExecutionContext.Restore(s_clean);
    }

    private static object Field(Type type, string name, object? owner) =>
        type.GetField(name, BindingFlags.NonPublic | BindingFlags.Public | BindingFlags.Static | BindingFlags.Instance)?.GetValue(owner) ?? throw new MissingFieldException(type.Name, name);

    [UnsafeAccessor(UnsafeAccessorKind.Method)]
    private static extern void ExecuteDirectly(Task task, Thread? thread);

    [UnsafeAccessor(UnsafeAccessorKind.StaticField, Name = "<DefaultSeed>k__BackingField")]
    private static extern ref ulong StringSeed([UnsafeAccessorType("System.Marvin, System.Private.CoreLib")] object? type);

    [UnsafeAccessor(UnsafeAccessorKind.StaticField, Name = "s_seed")]
    private static extern ref uint HashSeed(HashCode type);

    [UnsafeAccessor(UnsafeAccessorKind.StaticField, Name = "<ProcessorCount>k__BackingField")]
    private static extern ref int Processors([UnsafeAccessorType("System.Environment, System.Private.CoreLib")] object? type);
}
