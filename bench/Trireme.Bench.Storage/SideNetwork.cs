using Trireme.Lab;
using Trireme.Lab.Cables;

namespace Trireme.Bench.Storage;

/// <summary>Puts distance between the sides and the witness of a lab, and cuts the ways between these sites.</summary>
internal sealed class SideNetwork(BenchLab lab) : IAsyncDisposable
{
    // Half of the round trips of 5 ms and 100 ms.
    private static readonly TimeSpan s_betweenSides = TimeSpan.FromMilliseconds(2.5);
    private static readonly TimeSpan s_toWitness = TimeSpan.FromMilliseconds(50);

    private readonly CableFaults _cables = new(lab.Spec);
    private readonly Dictionary<(string Machine, string Site), FrameRelay> _relays = [];
    private readonly HashSet<string> _filtered = [];
    private readonly ILookup<string, LabMachine> _sites = lab.Spec.Machines.ToLookup(SiteOf);

    public const string Witness = "witness";

    public IReadOnlyList<string> Sides => [.. _sites.Select(site => site.Key).Where(site => site != Witness)];

    public IEnumerable<LabMachine> this[string site] => _sites[site];

    public static string SiteOf(LabMachine machine) => machine.Witness ? Witness : machine.Zone;

    /// <summary>Carries all traffic between sites, except on these ways. Call it again after a power cut.</summary>
    public async Task SetAsync(IReadOnlyList<Cut> cuts, CancellationToken cancellationToken)
    {
        await _cables.PassAsync(cancellationToken);
        if (cuts.Where(cut => cut.Traffic == Traffic.All).ToList() is [_, ..] complete)
        {
            var ways = complete.SelectMany(cut => Way.Towards(NamesOf(cut.From), NamesOf(cut.To)));
            await _cables.DropAsync(ways, Frames.All, cancellationToken);
        }

        foreach (var machine in lab.Spec.Machines)
        {
            await FilterAsync(machine, cuts, cancellationToken);
            foreach (var site in _sites.Where(site => site.Key != SiteOf(machine)))
            {
                var key = (machine.Name, site.Key);
                var isOpen = lab.Host.Machine(machine.Name).IsOn && !cuts.Contains(new(SiteOf(machine), site.Key));
                if (!isOpen && _relays.Remove(key, out var relay))
                {
                    await relay.DisposeAsync();
                }
                else if (isOpen && !_relays.ContainsKey(key))
                {
                    var delay = machine.Witness || site.Key == Witness ? s_toWitness : s_betweenSides;
                    _relays[key] = await _cables.DelayAsync(
                        machine,
                        site,
                        delay,
                        TimeProvider.System,
                        cancellationToken
                    );
                }
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _cables.MendAsync(CancellationToken.None);
        foreach (var relay in _relays.Values)
        {
            await relay.DisposeAsync();
        }
    }

    // The relays carry whole ways, so single ports are dropped where they arrive.
    private async Task FilterAsync(LabMachine machine, IReadOnlyList<Cut> cuts, CancellationToken cancellationToken)
    {
        var partial = cuts.Where(cut => cut.To == SiteOf(machine) && cut.Traffic != Traffic.All).ToList();
        var isNeeded = _filtered.Remove(machine.Name) || partial.Count > 0;
        if (!isNeeded || !lab.Host.Machine(machine.Name).IsOn)
        {
            return;
        }

        var filters =
            from cut in partial
            from sender in _sites[cut.From]
            from rule in RulesOf(cut.Traffic)
            select (sender, rule);
        await _cables.FilterArrivalsAsync(machine.Name, filters, cancellationToken);
        if (partial.Count > 0)
        {
            _filtered.Add(machine.Name);
        }
    }

    private static string[] RulesOf(Traffic traffic)
    {
        const string Ports = StorageLab.CephPorts;
        return traffic switch
        {
            Traffic.Ceph => [$"tcp dport {Ports} drop"],
            Traffic.CephRejected => [$"tcp dport {Ports} reject"],
            Traffic.CephReset => [$"tcp dport {Ports} reject with tcp reset"],
            Traffic.AllReset => ["meta l4proto tcp reject with tcp reset", "meta l4proto udp reject"],
            _ => [$"tcp dport != {Ports} tcp sport != {Ports} drop", "meta l4proto udp drop"],
        };
    }

    private IEnumerable<string> NamesOf(string site) => site == Way.Host ? [site] : _sites[site].Select(m => m.Name);
}
