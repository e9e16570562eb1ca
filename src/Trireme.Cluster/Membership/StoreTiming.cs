using System.Net.Sockets;
using Trireme.Primitives;

namespace Trireme.Cluster.Membership;

/// <summary>How patient this machine's store member is, by what its disk and its network were seen to do.</summary>
/// <param name="HeartbeatMilliseconds">From one sign of life of a leader to the next.</param>
/// <param name="ElectionMilliseconds">A leader that died is replaced after one to two of these.</param>
/// <remarks>
/// By etcd's guide to tuning: a heartbeat per round trip, an election after ten; a write's wait for the disk counts as part of the trip. Members need not agree. The slowest
/// heartbeat fits four times into the shortest election, and a slow machine asks last to lead, which is as it should be.
/// </remarks>
public sealed record StoreTiming(int HeartbeatMilliseconds, int ElectionMilliseconds)
{
    /// <summary>Name of the file by which a disk is tried.</summary>
    internal const string DiskProbe = ".fsync";

    /// <summary>For any sound disk in one building or region.</summary>
    internal static StoreTiming Least { get; } = For(TimeSpan.Zero, TimeSpan.Zero);

    /// <summary>In steps, so that it does not change with each measurement.</summary>
    internal static StoreTiming For(TimeSpan disk, TimeSpan roundTrip)
    {
        static int Up(TimeSpan span, int step) => (int)Math.Ceiling(span.TotalMilliseconds / step) * step;
        return new StoreTiming(Math.Clamp(Up(roundTrip, 50), 100, 250), Math.Clamp(Up((disk + roundTrip) * 10, 500), 1000, 10_000));
    }

    /// <summary>Measures the disk, and the way to the farthest member that answers. The usual time counts: a busy moment must not slow down every later fail-over.</summary>
    /// <exception cref="IOException">The disk takes nothing.</exception>
    internal static async Task<StoreTiming> MeasureAsync(MachineDirectory directory, IEnumerable<Uri> members, TimeProvider time, CancellationToken cancellationToken)
    {
        var trips = await Task.WhenAll(members.Select(member => RoundTripAsync(member, time, cancellationToken)));
        var writes = await Task.Run(() => MeasureDisk(directory, 9, time), cancellationToken);
        return For(writes[writes.Count / 2], trips.DefaultIfEmpty().Max());
    }

    /// <summary>How long the disk takes to confirm each of so many writes, the quickest first.</summary>
    internal static List<TimeSpan> MeasureDisk(MachineDirectory directory, int count, TimeProvider time)
    {
        PrivateFile.CreateDirectory(directory.Root);
        using var file = new FileStream(Path.Combine(directory.Root, DiskProbe), FileMode.Create, FileAccess.Write, FileShare.ReadWrite, 0, FileOptions.DeleteOnClose);
        var block = new byte[2048];
        var times = new List<TimeSpan>();
        while (times.Count < count)
        {
            file.Write(block);
            var start = time.GetTimestamp();
            DiskSync.Flush(file);
            times.Add(time.GetElapsedTime(start));
        }

        times.Sort();
        return times;
    }

    private static async Task<TimeSpan> RoundTripAsync(Uri member, TimeProvider time, CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(2), time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, cancellationToken);
        var trips = new List<TimeSpan>();
        try
        {
            while (trips.Count < 3)
            {
                using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
                var start = time.GetTimestamp();
                await socket.ConnectAsync(member.IdnHost, member.Port, either.Token);
                trips.Add(time.GetElapsedTime(start));
            }
        }
        catch (Exception e) when (e is SocketException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // A member that is off is not far.
        }

        return trips.DefaultIfEmpty().Min();
    }
}
