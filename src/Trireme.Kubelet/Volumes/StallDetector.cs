using Trireme.Api;
using Trireme.Component.Resources;

namespace Trireme.Kubelet.Volumes;

/// <summary>The kernel's counters of a block device.</summary>
internal sealed record DeviceActivity(long Reads, long Writes, long InFlight)
{
    /// <summary>Null for a file system without a single device, such as NFS, Btrfs or ZFS.</summary>
    public static DeviceActivity? Read(ulong device)
    {
        var text = KernelFile.Text($"/sys/dev/block/{(uint)device}:{device >> 32}/stat");
        var fields = text.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(long.Parse).ToList();

        // A device whose accounting is switched off shows only zeros.
        return fields.Count > 8 && fields[0] + fields[4] > 0 ? new(fields[0], fields[4], fields[8]) : null;
    }

    /// <summary>A frozen file system still serves reads, so they count only while requests are queued.</summary>
    public bool HasProgressedSince(DeviceActivity? earlier) =>
        Writes != earlier?.Writes || (InFlight > 0 && Reads != earlier.Reads);
}

/// <summary>Tells a hung file system from a saturated one, whose device still completes requests.</summary>
/// <remarks>It counts rounds instead of reading a clock, so a pause of this process is not a stall.</remarks>
/// <param name="period">The time between rounds.</param>
/// <param name="limitWithoutDevice">When a probe counts as hung if there are no counters.</param>
internal sealed class StallDetector(TimeSpan period, TimeSpan limitWithoutDevice)
{
    public const string Hung = "Hung";

    private const int StallsUntilFlapping = 3;
    private const int RoundsToForgetStalls = 12;

    private static readonly TimeSpan s_slowAfter = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_idleDeviceLimit = TimeSpan.FromSeconds(15);

    // One flush of a large cache can take long. This is the kernel's own timeout for a command.
    private static readonly TimeSpan s_busyDeviceLimit = TimeSpan.FromSeconds(30);

    private DeviceActivity? _previous;
    private TimeSpan _late;
    private TimeSpan _withoutProgress;
    private int _stalls;
    private int _roundsSinceStall = RoundsToForgetStalls;

    public bool KeepsStalling => _stalls >= StallsUntilFlapping;

    /// <summary>A stall is a whole round in which a probe waited and the device completed nothing.</summary>
    /// <remarks>One that lasts counts once.</remarks>
    public void CountRound(bool isStalled)
    {
        _stalls += isStalled && _roundsSinceStall > 0 ? 1 : 0;
        _roundsSinceStall = isStalled ? 0 : Math.Min(_roundsSinceStall + 1, RoundsToForgetStalls);
        _stalls = _roundsSinceStall == RoundsToForgetStalls ? 0 : _stalls;
    }

    public void Reset() => (_late, _withoutProgress) = (TimeSpan.Zero, TimeSpan.Zero);

    /// <summary>Records a round whose probe is late. Returns the reason to report, if any.</summary>
    public string? Observe(bool isSameProbe, DeviceActivity? device)
    {
        var hasProgressed = !isSameProbe || (device?.HasProgressedSince(_previous) ?? _previous is not null);
        _previous = device;
        _late += period;
        _withoutProgress = hasProgressed ? TimeSpan.Zero : _withoutProgress + period;
        var limit = device switch
        {
            null => limitWithoutDevice,
            { InFlight: 0 } => s_idleDeviceLimit,
            _ => s_busyDeviceLimit,
        };
        if (_withoutProgress >= limit)
        {
            return Hung;
        }

        return _late > s_slowAfter ? NodeProblems.Slow : null;
    }
}
