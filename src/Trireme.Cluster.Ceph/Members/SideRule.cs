using System.Globalization;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>A CRUSH rule that puts the same number of copies on each of two sides.</summary>
/// <param name="SideType">The type of bucket that is a side: <c>zone</c> or <c>host</c>.</param>
/// <param name="Copies">The copies on each side.</param>
/// <param name="LeafType">What no two of them share: a <c>host</c> or an <c>osd</c>.</param>
internal sealed record SideRule(string SideType, int Copies, string LeafType)
{
    public const string Prefix = "replicated_sides_";

    public string Name => $"{Prefix}{SideType}_{Copies}_{LeafType}";

    /// <summary>The rule for these hosts; null while none could place all copies.</summary>
    public static SideRule? For(StorageLayout layout, IReadOnlyCollection<DiskHost> hosts)
    {
        var copies = layout.CopiesPerDomain;
        var spreads = copies > 1 && StorageLayout.SidesOf(hosts).TrueForAll(side => side.Count() >= copies);
        return layout.CanPlaceOn(hosts)
            ? new(StorageLayout.AreSidesZones(hosts) ? "zone" : "host", copies, spreads ? "host" : "osd")
            : null;
    }

    /// <summary>Adds the rule to the CRUSH map. No monitor command creates a rule with two steps.</summary>
    public async Task CreateAsync(int id, CephCredentials credentials, CancellationToken cancellationToken)
    {
        var folder = Directory.CreateTempSubdirectory("trireme-crush-");
        try
        {
            var (binary, source) = (Path.Combine(folder.FullName, "map"), Path.Combine(folder.FullName, "map.txt"));
            var login = credentials.Arguments;
            var dump = await CephPrograms.RunAsync("ceph", [.. login, "osd", "dump", "-f", "json"], cancellationToken);
            var version = CephClient.Parse(dump, "osd dump").GetProperty("crush_version").ToString();
            await CephPrograms.RunAsync("ceph", [.. login, "osd", "getcrushmap", "-o", binary], cancellationToken);
            await CephPrograms.RunAsync("crushtool", ["-d", binary, "-o", source], cancellationToken);
            await File.AppendAllTextAsync(source, Render(id), cancellationToken);
            await CephPrograms.RunAsync("crushtool", ["-c", source, "-o", binary], cancellationToken);

            // With the version, Ceph refuses to overwrite a change that was made meanwhile.
            await CephPrograms.RunAsync(
                "ceph",
                [.. login, "osd", "setcrushmap", version, "-i", binary],
                cancellationToken
            );
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    // Ceph 16 requires the two sizes, and later releases ignore them. The default of 50 tries would miss a side
    // that is much smaller than the other.
    private string Render(int id) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $$"""

            rule {{Name}} {
              id {{id}}
              type replicated
              min_size 1
              max_size 10
              step set_choose_tries 1000
              step take default
              step choose firstn 2 type {{SideType}}
              step {{(LeafType == "osd" ? "choose" : "chooseleaf")}} firstn {{Copies}} type {{LeafType}}
              step emit
            }

            """
        );
}
