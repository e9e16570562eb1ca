using System.Globalization;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Health;
using Trireme.Cluster.Members;
using Trireme.Cluster.StorageSetup;

namespace Trireme.Cluster.Sections;

/// <summary>What <c>trireme storage enable</c> and <c>add</c> change. It removes only lost disks, and overwrites none.</summary>
internal sealed class StorageSection()
    : ClusterSection("storage", "Replicated storage", Enabled, Copies, AllowLowMemory, Disks)
{
    // All requests go through one ConfigMap.
    private const int Parallelism = 4;

    private static readonly TimeSpan s_reportTimeout = TimeSpan.FromSeconds(90);

    public static SectionField Enabled { get; } =
        new("storage.enabled", "Whether to run Ceph and offer the StorageClass replicated", FieldSyntax.Boolean)
        {
            Default = "false",
            KeptBecause = "it holds data",
            InLab = SectionField.Unchanged,
        };

    public static SectionField Copies { get; } =
        new(
            "storage.copies",
            "3 on three nodes, or 2 or 4 on two sides with a witness. By default, the hosts decide when storage is enabled",
            FieldSyntax.Scalar(
                """{"type":"integer","minimum":2,"maximum":4}""",
                node =>
                    node.AsString() is ("2" or "3" or "4") and var text
                        ? text
                        : throw new FormatException("must be 2, 3 or 4"),
                value => (ApiNode)long.Parse(value, CultureInfo.InvariantCulture)
            )
        )
        {
            IsOption = true,
            InLab = SectionField.Unchanged,
        };

    public static SectionField AllowLowMemory { get; } =
        new("storage.allowLowMemory", "Whether nodes with less than 3Gi of memory may have disks", FieldSyntax.Boolean)
        {
            Default = "false",
            IsOption = true,
            InLab = SectionField.Unchanged,
        };

    public static SectionField Disks { get; } =
        new(
            "storage.disks",
            "This host's disks for replicated storage: empty devices, or files of a size",
            DiskSpec.Syntax
        )
        {
            IsOfHost = true,
            IsHidden = true,
            Noun = "the disk",
            KeptBecause = "it holds data. Remove it with 'trireme storage remove'",
            InLab = (entries, lab) => DiskSpec.Entries(entries.Values.Select(json => StandIn(json, lab))),
        };

    internal override async Task<Dictionary<string, string>> ReadAsync(SectionContext context, CancellationToken stop)
    {
        var values = new Dictionary<string, string>();
        if (await StorageHealth.ReadAsync(context.Client, context.Time, stop) is null)
        {
            return values;
        }

        var requests = await StorageRecords.ReadAsync(context.Client, stop) ?? StorageSettings.Empty;
        values[Enabled.Path] = "true";
        var nodes = (await context.Client.ListAsync<Node>(null, null, stop)).Items;

        // A cluster that is built from an export must not get two sides in place of three copies.
        var layout = StorageLayout.Of(requests.Copies);
        var holders = nodes.Where(node => StorageRecords.ReportOf(node) is { Disks: [_, ..] });
        if (layout.HasSides || StorageLayout.Choose(LayoutAdmin.HostsOf(holders, new()), hasWitness: true).HasSides)
        {
            values[Copies.Path] = $"{layout.Copies}";
        }

        foreach (var node in nodes)
        {
            var (name, report) = (node.Metadata.Name!, StorageRecords.ReportOf(node));
            var known = report?.Disks ?? [];

            // A request outlives an interrupted run, and must not be made twice.
            var requested = requests
                .Disks.Where(disk => disk.Node == name && known.All(other => other.Id != disk.Id))
                .Select(disk => new DiskSpec(disk.Device, disk.SizeBytes, disk.File));
            var present = known.Where(disk => disk.State is not (DiskState.Rejected or DiskState.Removed));
            if (requested.Any() || known.Any(disk => disk.State == DiskState.Preparing))
            {
                context.Warn(name, "a disk is still being added: see 'trireme storage status'");
            }

            foreach (var disk in known.Where(disk => disk.State == DiskState.Missing))
            {
                context.Warn(
                    name,
                    $"the disk {disk.Path} is missing: list a new disk in its place, or run 'trireme storage remove'"
                );
            }

            foreach (var entry in LostAmong(known).Keys)
            {
                context.MarkLost(Disks.KeyOf(entry, name));
            }

            foreach (var (entry, disk) in DiskSpec.Entries(present.Select(SpecOf).Concat(requested)))
            {
                values[Disks.KeyOf(entry, name)] = disk;
                if (report?.MemoryBytes < StoragePreflight.MinimumMemory)
                {
                    values[AllowLowMemory.Path] = "true";
                }
            }
        }

        return values;
    }

    internal override async Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    )
    {
        var admin = new StorageAdmin(context.Client, context.Time, context.Say) { Sparse = context.IsLab };
        var force = context.IsLab || values.GetValueOrDefault(AllowLowMemory.Path) == "true";
        var wait = new ReadinessWait(context.Time, context.Say, s_reportTimeout);
        if (HostCount((await wait.ReadAsync(token => ReadAsync(context, token), stop)).Keys) == 0)
        {
            var disks = DisksIn(values).CountBy(key => FileKey.HostOf(key)!).ToDictionary();
            var wish = new LayoutWish(CopiesIn(values)) { Disks = disks.Count > 0 ? disks : null };
            await admin.EnableAsync(null, force, wish, stop);
        }

        // Until its agent has reported, a node seems to have no disks, and would get each file twice.
        foreach (var host in DisksIn(values).Select(key => FileKey.HostOf(key)!).Distinct())
        {
            if (
                await wait.ReadAsync(
                    token => ReportOfAsync(context, host, token),
                    report => report is null ? $"{host} has not reported yet" : null,
                    stop
                )
                is null
            )
            {
                throw new PhaseException($"{host} has not reported its disks: see logs/storage-agent.log there");
            }
        }

        var live = await wait.ReadAsync(token => ReadAsync(context, token), stop);
        var removed = DisksIn(values).Where(key => values[key].Length == 0).ToList();
        var missing = DisksIn(values).Except(removed).Except(live.Keys).ToList();
        var options = new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = stop };
        await Parallel.ForEachAsync(missing.GroupBy(key => FileKey.HostOf(key)!), options, async (host, token) =>
        {
            foreach (var disk in host.Select(key => DiskSpec.Parse(values[key])))
            {
                await admin.AddAsync(
                    host.Key,
                    request => request with { Device = disk.Device, File = disk.File, SizeBytes = disk.Bytes },
                    force,
                    token
                );
            }
        });

        foreach (var key in removed)
        {
            // A disk that has come back since the plan stays.
            var host = FileKey.HostOf(key)!;
            var disks = (await ReportOfAsync(context, host, stop))?.Disks ?? [];
            if (LostAmong(disks).TryGetValue(Disks.EntryOf(key), out var lost))
            {
                await admin.RemoveAsync(host, $"osd.{lost.Osd}", force: false, stop);
            }
        }

        var layout = await admin.LayoutAsync(stop);
        var nodes = (await context.Client.ListAsync<Node>(null, null, stop)).Items;
        if (!CanPlaceOn(live.Keys) && CanPlaceOn(live.Keys.Concat(missing)))
        {
            await admin.WaitUntilHealthyAsync(stop);
        }

        bool CanPlaceOn(IEnumerable<string> keys)
        {
            var disks = keys.Select(FileKey.HostOf).OfType<string>().CountBy(host => host).ToDictionary();
            return layout.CanPlaceOn(LayoutAdmin.HostsOf(nodes, new() { Disks = disks }));
        }
    }

    /// <summary>The copies that these values name, if any.</summary>
    internal static int? CopiesIn(IReadOnlyDictionary<string, string> values) =>
        int.TryParse(values.GetValueOrDefault(Copies.Path), CultureInfo.InvariantCulture, out var copies)
            ? copies
            : null;

    internal override IEnumerable<(string? Host, string Message)> Refusals(
        IReadOnlyDictionary<string, string> wanted,
        IReadOnlyDictionary<string, string> live
    )
    {
        var isOn = live.ContainsKey(Enabled.Path);
        var wish = wanted.GetValueOrDefault(Enabled.Path);
        if (isOn && wish is ("false" or ""))
        {
            yield return (null, "replicated storage holds data and cannot be disabled: set storage.enabled to true");
        }

        var current = StorageLayout.Of(CopiesIn(live)).Copies;
        if (isOn && CopiesIn(wanted) is { } copies && copies != current)
        {
            yield return (
                null,
                $"storage has {current} copies, and a file moves no data: run 'trireme storage enable --copies {copies}' first"
            );
        }

        var added = DisksIn(wanted).Except(live.Keys).ToList();
        if (added.Count > 0 && !isOn && wish != "true")
        {
            yield return (null, "disks need replicated storage: set storage.enabled to true");
        }

        // A renamed device or an edited size would otherwise add a second disk.
        var unlisted = DisksIn(live).Except(wanted.Keys);
        foreach (var key in unlisted.Where(key => added.Exists(other => FileKey.HostOf(other) == FileKey.HostOf(key))))
        {
            yield return (
                FileKey.HostOf(key),
                $"it has {Disks.Label(key)}, which the file omits or describes differently. Disks cannot be resized "
                    + "or renamed: list it as it is, or remove it with 'trireme storage remove', before you add another"
            );
        }
    }

    private static async Task<NodeReport?> ReportOfAsync(SectionContext context, string host, CancellationToken stop) =>
        StorageRecords.ReportOf(await context.Client.GetAsync<Node>(null, host, stop));

    /// <summary>The missing disks by their entries. Equal files are numbered, and the missing ones count last.</summary>
    private static Dictionary<string, DiskReport> LostAmong(IEnumerable<DiskReport> disks) =>
        disks
            .Where(disk => disk.State is not (DiskState.Rejected or DiskState.Removed))
            .OrderBy(disk => disk.State == DiskState.Missing)
            .GroupBy(SpecOf)
            .SelectMany(equal => DiskSpec.Entries(equal.Select(SpecOf)).Keys.Zip(equal))
            .Where(entry => entry.Second.State == DiskState.Missing)
            .ToDictionary();

    private static IEnumerable<string> DisksIn(IReadOnlyDictionary<string, string> values) =>
        values.Keys.Where(key => FileKey.HostOf(key) is not null);

    private static int HostCount(IEnumerable<string> keys) =>
        keys.Select(FileKey.HostOf).OfType<string>().Distinct().Count();

    private static DiskSpec SpecOf(DiskReport disk)
    {
        var hasDefaultPath = Path.GetFileName(disk.Path) == $"{disk.Id}.img";
        return disk.IsFile ? new(null, disk.SizeBytes, hasDefaultPath ? null : disk.Path) : new(disk.Path, 0, null);
    }

    // A lab's machines see the host's devices and directories.
    private static DiskSpec StandIn(string json, LabStandIns lab) =>
        new(
            null,
            DiskSpec.Parse(json) is { Device: null } file ? Math.Min(file.Bytes, lab.DiskBytes) : lab.DiskBytes,
            null
        );
}
