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
    private readonly ILookup<string, LabMachine> _sites = lab.Spec.Machines.ToLookup(SiteOf);

    public const string Witness = "witness";

    public IReadOnlyList<string> Sides => [.. _sites.Select(site => site.Key).Where(site => site != Witness)];

    public IEnumerable<LabMachine> this[string site] => _sites[site];

    public static string SiteOf(LabMachine machine) => machine.Witness ? Witness : machine.Zone;

    /// <summary>Carries all traffic between sites, except on these ways. Call it again after a power cut.</summary>
    public async Task SetAsync(IReadOnlyList<(string From, string To)> cuts, CancellationToken cancellationToken)
    {
        await _cables.PassAsync(cancellationToken);
        if (cuts.Count > 0)
        {
            var ways = cuts.SelectMany(cut => Way.Towards(NamesOf(cut.From), NamesOf(cut.To)));
            await _cables.DropAsync(ways, Frames.All, cancellationToken);
        }

        foreach (var machine in lab.Spec.Machines)
        {
            foreach (var site in _sites.Where(site => site.Key != SiteOf(machine)))
            {
                var key = (machine.Name, site.Key);
                var isOpen = lab.Host.Machine(machine.Name).IsOn && !cuts.Contains((SiteOf(machine), site.Key));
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

    private IEnumerable<string> NamesOf(string site) => site == Way.Host ? [site] : _sites[site].Select(m => m.Name);
}
