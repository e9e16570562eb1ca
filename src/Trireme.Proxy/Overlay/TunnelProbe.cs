using System.Net;

namespace Trireme.Proxy.Overlay;

/// <summary>Finds out which tunnels work, and how large a packet gets to their other end.</summary>
/// <remarks>
/// A tunnel counts from its first answer on: where a firewall keeps it shut, pods go on through the routers as they did. It stops counting only when it stays silent
/// while its machine answers; a machine that is off changes nothing. Sizes are tried, not asked for: many routers drop what is too large without a word.
/// </remarks>
/// <param name="patience">How long an answer may take.</param>
/// <param name="time">Clock.</param>
internal sealed class TunnelProbe(TimeSpan patience, TimeProvider time)
{
    /// <summary>Rounds of silence after which a tunnel is given up: enough for a machine that has just started to make its end.</summary>
    public const int MaxMisses = 6;

    private const int Step = 16;

    private static readonly TimeSpan s_measurePeriod = TimeSpan.FromMinutes(10);

    private Dictionary<object, int> _misses = [];
    private long _measuredAt = time.GetTimestamp();
    private bool _isRequested;

    /// <summary>Whether the last round found a silent tunnel.</summary>
    public bool HasDoubt { get; private set; }

    /// <summary>Has the next round measure all paths. For any thread.</summary>
    public void RequestMeasurement() => Volatile.Write(ref _isRequested, true);

    /// <summary>One round: the plan with what was found.</summary>
    public async Task<OverlayPlan> TryAsync(OverlayPlan plan, CancellationToken cancellationToken)
    {
        var tunnels = plan.Peers.Where(p => p.Way != Way.Plain).ToList();
        var ends = await AskAsync(tunnels.Select(p => (EndOf(plan, p), Echo.Small)), cancellationToken);
        var works = tunnels.ToLookup(p => ends.Contains((EndOf(plan, p), Echo.Small)));
        var machines = await AskAsync(works[false].Where(p => p.PathMtu > 0).Select(p => (p.Address, Echo.Small)), cancellationToken);
        _misses = works[false].Where(p => machines.Contains((p.Address, Echo.Small))).ToDictionary(p => (object)p.Identity, p => _misses.GetValueOrDefault(p.Identity) + 1);
        HasDoubt = works[false].Any();

        var isDue = Interlocked.Exchange(ref _isRequested, false) || time.GetElapsedTime(_measuredAt) >= s_measurePeriod;
        _measuredAt = isDue ? time.GetTimestamp() : _measuredAt;
        var measured = works[true].Where(p => p.PathMtu == 0 || isDue).ToHashSet();
        var sizes = await MeasureAsync(plan, [.. measured.Select(p => p.Address).Distinct()], cancellationToken);
        return plan with
        {
            Peers =
            [
                .. plan.Peers.Select(p => measured.Contains(p) ? p with { PathMtu = sizes.GetValueOrDefault(p.Address, p.PathMtu > 0 ? p.PathMtu : plan.LinkMtu) }
                    : _misses.GetValueOrDefault(p.Identity) >= MaxMisses ? p with { PathMtu = 0 }
                    : p),
            ],
        };
    }

    private static IPAddress EndOf(OverlayPlan plan, Peer peer) =>
        peer.Ranges.Select(r => r.BaseAddress).FirstOrDefault(a => plan.Ranges.Any(own => own.BaseAddress.AddressFamily == a.AddressFamily), peer.Ranges[0].BaseAddress);

    /// <summary>The largest size that is of use first; where that fails, coarse steps and then fine ones. Machines that answer no ping are left out.</summary>
    private async Task<Dictionary<IPAddress, int>> MeasureAsync(OverlayPlan plan, List<IPAddress> machines, CancellationToken cancellationToken)
    {
        var top = Math.Max(OverlayPlan.LeastMtu, Math.Min(plan.LinkMtu, OverlayPlan.UsualMtu + plan.OverheadOf(Way.WireGuard)));
        var answered = await AskAsync(machines.SelectMany(m => new[] { (m, Echo.Small), (m, top) }), cancellationToken);
        var sizes = answered.GroupBy(a => a.To).ToDictionary(g => g.Key, g => Math.Max(OverlayPlan.LeastMtu, g.Max(a => a.Size)));
        foreach (var (step, count) in new[] { (Step, (top - OverlayPlan.LeastMtu) / Step), (1, Step) })
        {
            var questions = sizes.SelectMany(s => Enumerable.Range(1, count).Select(i => (To: s.Key, Size: s.Value + (i * step)))).Where(q => q.Size <= top);
            foreach (var (machine, size) in await AskAsync(questions, cancellationToken))
            {
                sizes[machine] = Math.Max(sizes[machine], size);
            }
        }

        return sizes;
    }

    private Task<HashSet<(IPAddress To, int Size)>> AskAsync(IEnumerable<(IPAddress To, int Size)> questions, CancellationToken cancellationToken) =>
        Echo.AskAsync(questions, patience, time, cancellationToken);
}
