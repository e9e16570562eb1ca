using Trireme.Api;
using Trireme.Component.Mounts;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes;

/// <summary>Follows the health of one file system or raw device, with at most one thread waiting for it.</summary>
internal sealed class FileSystemWatch(string directory, StallDetector stalls, TimeProvider time)
{
    private const int MaxThreads = 256;
    private static readonly TimeSpan s_lateAfter = TimeSpan.FromSeconds(2);

    // A blocked thread cannot be cancelled, and outlives its pod.
    private static int s_threads;

    private Task<FileSystemFault>? _probe;
    private ulong _device;
    private string? _stall;

    public static bool HasFreeThread => Volatile.Read(ref s_threads) < MaxThreads;

    /// <summary>The result of the last probe that ended.</summary>
    public FileSystemFault LastResult { get; private set; }

    /// <summary>The fault, once two probes in a row have failed.</summary>
    public FileSystemFault Fault { get; private set; }

    public StallDetector Stalls => stalls;

    public bool IsWaiting => _probe is not null;

    /// <summary>Unlike <see cref="IsWaiting"/>, false for a probe that has ended since the last round.</summary>
    public bool IsBlocked => _probe is { IsCompleted: false };

    public DeviceActivity? Activity => DeviceActivity.Read(Volatile.Read(ref _device));

    /// <summary>The reason of a Node condition; null while the file system works.</summary>
    public string? Reason => Fault == FileSystemFault.None ? _stall : Fault.ToString();

    public string Symptom =>
        Reason switch
        {
            nameof(FileSystemFault.ReadOnly) => "is read-only",
            nameof(FileSystemFault.Stale) => "has a stale mount",
            nameof(FileSystemFault.Failing) => "returns I/O errors",
            NodeProblems.Slow => "is slow",
            _ => "does not respond",
        };

    /// <summary>Runs a probe, unless the last one still runs, and waits briefly for it.</summary>
    public async Task CheckAsync(Func<string, FileSystemFault> probe, CancellationToken cancellationToken)
    {
        Collect();
        var isNew = _probe is null;
        Task running = _probe ??= BlockingCall.RunAsync(() => Run(probe));
        await running
            .WaitAsync(s_lateAfter, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        Collect();
        if (isNew && !IsWaiting)
        {
            _stall = null;
            stalls.Reset();
        }
        else
        {
            _stall = stalls.Observe(isSameProbe: !isNew && IsWaiting, Activity);
        }
    }

    private FileSystemFault Run(Func<string, FileSystemFault> probe)
    {
        Interlocked.Increment(ref s_threads);
        try
        {
            if (FileStatus.Cached(directory) is { } status)
            {
                Volatile.Write(ref _device, status.SpecialDevice == 0 ? status.Device : status.SpecialDevice);
            }

            return probe(directory);
        }
        finally
        {
            Interlocked.Decrement(ref s_threads);
        }
    }

    private void Collect()
    {
        if (_probe is { IsCompleted: true, Result: var result })
        {
            Fault = LastResult == FileSystemFault.None ? FileSystemFault.None : result;
            (LastResult, _probe) = (result, null);
        }
    }
}
