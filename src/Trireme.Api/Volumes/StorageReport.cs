using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Volumes;

/// <summary>The overall health of replicated storage.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<StorageState>))]
public enum StorageState
{
    Unknown,
    Healthy,

    /// <summary>Copies, disks or monitors are missing, data is damaged, or Ceph works badly.</summary>
    Degraded,

    /// <summary>Writes to some or all volumes block.</summary>
    Unavailable,
}

/// <summary>A Ceph monitor.</summary>
public sealed record StorageMonitor(string Node, bool InQuorum);

/// <summary>A Ceph OSD. Ceph moves the data off one that is not <c>In</c>.</summary>
public sealed record StorageDisk(int Osd, string Node, bool Up, bool In, long Bytes, long UsedBytes);

/// <summary>The nodes that have a complete, reachable copy of some part of the data.</summary>
/// <param name="Nodes">One entry for each copy.</param>
/// <param name="Wanted">How many copies there should be.</param>
/// <param name="Needed">How many copies I/O requires.</param>
/// <param name="Active">Whether Ceph serves this data.</param>
public sealed record StorageCopySet(IReadOnlyList<string> Nodes, int Wanted, int Needed, bool Active)
{
    /// <summary>Whether a scrub found that the copies differ, or Ceph misses objects. Which copy is good is unknown.</summary>
    public bool Damaged { get; init; }
}

/// <summary>A volume in Ceph without a PersistentVolume. The claim is its former NAMESPACE/NAME, if known.</summary>
public sealed record OrphanedVolume(string Handle, long Bytes, string? Claim = null, bool Block = false)
{
    /// <summary>The directory of a CephFS volume.</summary>
    public string? Path { get; init; }
}

/// <summary>Usable space, after replication.</summary>
/// <param name="UsedBytes">Data in volumes and snapshots.</param>
/// <param name="AvailableBytes">What can still be written.</param>
/// <param name="Percent">How full the fullest disk is.</param>
/// <param name="LimitPercent">When any disk is this full, all writes block.</param>
public sealed record StorageUsage(long UsedBytes, long AvailableBytes, int Percent, int LimitPercent)
{
    public const int WarningPercent = 70;

    /// <summary>From here on, deleted volumes are erased at once, because writes will soon block.</summary>
    public const int CriticalPercent = 80;

    /// <summary>Whether its current growth will block writes within a week.</summary>
    public bool FillsSoon { get; init; }

    public bool Full => Percent >= LimitPercent;

    /// <summary>Whether every disk stays below a percentage if these bytes are written.</summary>
    public bool StaysBelow(int percent, long bytes)
    {
        // While data moves, a disk is emptier than it will be. The available space already allows for that.
        var settled = Math.Max(Percent, (double)LimitPercent * UsedBytes / Math.Max(1, UsedBytes + AvailableBytes));
        return settled + ((LimitPercent - settled) * bytes / Math.Max(1, AvailableBytes)) < percent;
    }
}

/// <summary>Ceph's health as a server last saw it. Also the JSON of status commands; fields are only added.</summary>
/// <remarks>Collections have setters because the JSON source generator resets absent init-only properties.</remarks>
public sealed record StorageReport(DateTimeOffset Time)
{
    /// <summary>Its key in <see cref="ReplicatedStorage.StatusConfigMap"/>.</summary>
    public const string Key = "report";

    /// <summary>The entry of <see cref="Problems"/> for data that a scrub found damaged.</summary>
    public const string DamageProblem = "some data is damaged";

    /// <summary>The entry of <see cref="Problems"/> for data whose reachable copies may be outdated.</summary>
    public const string StaleProblem = "some data waits for disks that are down, because they may have newer writes";

    /// <summary>An older report says nothing about the present.</summary>
    public static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(60);

    public StorageState State =>
        this switch
        {
            { Error: not null } => StorageState.Unknown,
            { CopySets.Count: 0 } or { Usage.Full: true } => StorageState.Unavailable,
            _ when CopySets.Any(set => !set.Active) => StorageState.Unavailable,
            _ when CopySets.Any(set => set.Nodes.Count < set.Wanted) => StorageState.Degraded,
            _ when Monitors.Any(monitor => !monitor.InQuorum) || Disks.Any(disk => !disk.Up) => StorageState.Degraded,
            { Problems.Count: > 0 } => StorageState.Degraded,
            _ => StorageState.Healthy,
        };

    /// <summary>Why the health is unknown. The lists then hold what was last known.</summary>
    public string? Error { get; init; }

    /// <summary>Complete copies of the least replicated data; null if unknown.</summary>
    public int? Copies => Error is null ? CopySets.Min(set => (int?)set.Nodes.Count) : null;

    /// <summary>Copies that can be lost before I/O blocks; null if unknown.</summary>
    public int? CopiesCanLose => Error is null ? CopySets.Min(set => (int?)set.Nodes.Count - set.Needed) : null;

    /// <summary>Monitors that can be lost before their quorum is; null if unknown.</summary>
    public int? MonitorsCanLose => Error is null ? Monitors.Count(monitor => monitor.InQuorum) - Majority : null;

    public string Summary =>
        this switch
        {
            { Error: { } error } => $"unknown: {error}",
            { CopySets.Count: 0 } => "unavailable: it needs disks on three nodes, or on each of two sides",
            { Usage.Full: true } => "full: writes are blocked",
            _ => $"{State.ToString().ToLowerInvariant()}: {Copies} of {CopySets.Max(set => set.Wanted)} copies "
                + $"(can lose {Math.Max(CopiesCanLose ?? 0, 0)}), "
                + $"{Monitors.Count(monitor => monitor.InQuorum)} of {Monitors.Count} monitors "
                + $"(can lose {MonitorsCanLose})"
                + string.Concat(Problems.Select(problem => $"; {problem}")),
        };

    /// <summary>Nodes with a disk or a monitor, any one of which may stop now.</summary>
    public IReadOnlyList<string> MayStop => [.. Nodes().Where(node => ImpactOfLosing([node]) is null)];

    public StorageUsage? Usage { get; init; }

    public IReadOnlyList<StorageMonitor> Monitors { get; set; } = [];

    public IReadOnlyList<StorageDisk> Disks { get; set; } = [];

    public IReadOnlyList<StorageCopySet> CopySets { get; set; } = [];

    public IReadOnlyList<OrphanedVolume> Orphans { get; set; } = [];

    /// <summary>What impairs volumes apart from missing parts, such as slow requests.</summary>
    public IReadOnlyList<string> Problems { get; set; } = [];

    /// <summary>What an operator should act on.</summary>
    public IReadOnlyList<string> Warnings { get; set; } = [];

    private int Majority => (Monitors.Count / 2) + 1;

    /// <summary>Reads the report. A missing, damaged or stale one has the state Unknown.</summary>
    public static StorageReport Of(ConfigMap? status, DateTimeOffset now)
    {
        if (status?.Data?.GetValueOrDefault(Key) is not { } json)
        {
            return new(now) { Error = "no server has reported on Ceph yet" };
        }

        return Parse(json) switch
        {
            null => new(now) { Error = "the report is unreadable" },
            var report when (now - report.Time).Duration() > MaxAge => report with
            {
                Error = $"the last report is from {report.Time:u}",
                Warnings = [],
                Problems = [],
            },
            var report => report,
        };
    }

    public string ToJson() => JsonSerializer.Serialize(this, StorageReportJson.Default.StorageReport);

    /// <summary>The nodes that have a disk or a monitor, sorted.</summary>
    public IEnumerable<string> Nodes() =>
        Monitors.Select(monitor => monitor.Node).Union(Disks.Select(disk => disk.Node)).Order(StringComparer.Ordinal);

    /// <summary>Why these nodes must not stop together, or null if they may. Unknown health is a reason.</summary>
    public string? ImpactOfLosing(IReadOnlyCollection<string> nodes)
    {
        if (Error is not null)
        {
            var isUninvolved = Monitors.Count > 0 && !Nodes().Any(nodes.Contains);
            return isUninvolved ? null : $"the health of replicated storage is unknown ({Error})";
        }

        var affected = CopySets.Where(set => set.Nodes.Any(nodes.Contains));

        // A set does not name the nodes whose copy lacks an object, and those hold the rest of it.
        var hasWorkingDisk = Disks.Any(disk => disk.Up && nodes.Contains(disk.Node));
        var mayHoldDamaged = hasWorkingDisk && CopySets.Any(set => set.Damaged && set.Nodes.Count < set.Wanted);
        if (mayHoldDamaged || affected.Any(set => set.Damaged))
        {
            return "it may hold the only good copy of damaged data";
        }

        if (affected.Any(set => set.Nodes.Count(node => !nodes.Contains(node)) < set.Needed))
        {
            return "replicated volumes would have too few copies and block";
        }

        return Monitors.Count(monitor => monitor.InQuorum && !nodes.Contains(monitor.Node)) < Majority
            ? "the Ceph monitors would lose their quorum"
            : null;
    }

    private static StorageReport? Parse(string json)
    {
        try
        {
            if (JsonSerializer.Deserialize(json, StorageReportJson.Default.StorageReport) is not { } report)
            {
                return null;
            }

            // The serializer does not check the nullability of list items.
            object?[] items =
            [
                .. report.Monitors,
                .. report.Disks,
                .. report.CopySets,
                .. report.Orphans,
                .. report.Warnings,
                .. report.Problems,
            ];
            return Array.Exists(items, item => item is null) ? null : report;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(StorageReport))]
internal sealed partial class StorageReportJson : JsonSerializerContext;
