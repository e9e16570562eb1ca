using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes;

/// <summary>How much of a volume's bytes or inodes is used, and how much can still be.</summary>
internal readonly record struct Occupancy(long Used, long Available)
{
    public bool IsNearlyFull => Used > 0 && 100.0 * Used / (Used + Available) >= VolumeFilling.WarningPercent;
}

/// <summary>Warns of one claim that is nearly full, or that will be full soon.</summary>
internal sealed class FillingWatch(IEventRecorder events, TimeProvider time)
{
    private readonly FillTrend _trend = new(time);
    private long? _warnedAt;

    public void Observe(Pod pod, string claim, Occupancy bytes, Occupancy inodes)
    {
        var fillsSoon = _trend.Observe(bytes.Used, bytes.Available);
        var warning = (bytes.IsNearlyFull, inodes.IsNearlyFull, fillsSoon) switch
        {
            (true, _, _) => VolumeFilling.Describe(claim, "space"),
            (_, true, _) => VolumeFilling.Describe(claim, "inodes"),
            (_, _, true) => VolumeFilling.DescribeGrowth(claim),
            _ => null,
        };
        var isDue = _warnedAt is not { } warned || time.GetElapsedTime(warned) >= VolumeFilling.Interval;
        if (isDue && warning is not null)
        {
            events.Event(pod, "Warning", VolumeFilling.Reason, warning);
            _warnedAt = time.GetTimestamp();
        }
    }
}
