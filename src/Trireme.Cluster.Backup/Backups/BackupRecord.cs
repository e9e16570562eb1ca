using System.Globalization;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>What the cluster knows of its target without asking it: the ConfigMap <c>kube-system/trireme-backups</c>.</summary>
/// <param name="Target">The setting snapshotTarget. Another one starts a new record.</param>
/// <param name="Site">The <see cref="BackupSite"/>. So does another one.</param>
public sealed record BackupRecord(string Target, string Site)
{
    private const string Namespace = "kube-system";
    private const string MapName = "trireme-backups";
    private const string Key = "record";
    private const int Attempts = 10;

    private static readonly TimeSpan s_downloadWindow = TimeSpan.FromDays(30);

    public TargetIdentity? Identity { get; init; }

    /// <summary>When the last round began. Only the cluster's clock and <c>backup create</c> begin one.</summary>
    public DateTimeOffset? RoundStarted { get; init; }

    /// <summary>When a set was last written, or that was tried.</summary>
    public DateTimeOffset? SetWritten { get; init; }

    /// <summary>Whether volumes of its round were still being copied then, so that another set must follow.</summary>
    public bool HadPendingVolumes { get; init; }

    /// <summary>Why that set could not be written, or older ones deleted.</summary>
    public string? Failure { get; init; }

    public DateTimeOffset? Pruned { get; init; }

    /// <summary>Why that pruning could not free all space.</summary>
    public string? PruneProblem { get; init; }

    public BackupSummary? Summary { get; init; }

    /// <summary>Bytes by the day in UTC.</summary>
    public IReadOnlyDictionary<DateOnly, long>? Downloads { get; init; }

    /// <summary>What a release before 0.5 would delete; null for later releases, and without backups.</summary>
    public string? LossUnder(Version release, SnapshotRetention retention) =>
        release < new Version(0, 5) && Summary is { Backups: > 0 and var count }
            ? $"Release {release} keeps only the last {retention.Keep} snapshots and copies of each volume. "
                + $"Its next backup deletes older ones, also those that any of the {count} listed backups need. "
                + "To keep them, run 'trireme config set snapshotKeep=100000' now"
            : null;

    /// <summary>Null if there is none for this target.</summary>
    public static async Task<BackupRecord?> ReadAsync(
        IApiClient client,
        string? target,
        CancellationToken cancellationToken
    ) => await ReadAsync(client, cancellationToken) is { } record && record.Target == target ? record : null;

    /// <summary>For whichever target it is; null if there is none.</summary>
    public static async Task<BackupRecord?> ReadAsync(IApiClient client, CancellationToken cancellationToken) =>
        Parse(await client.FindAsync<ConfigMap>(Namespace, MapName, cancellationToken));

    /// <summary>Changes the record, which several processes write.</summary>
    public static async Task<BackupRecord> UpdateAsync(
        IApiClient client,
        string target,
        string site,
        Func<BackupRecord, BackupRecord> change,
        CancellationToken cancellationToken
    )
    {
        for (var attempt = 1; ; attempt++)
        {
            var map = await client.FindAsync<ConfigMap>(Namespace, MapName, cancellationToken);
            var changed = change(
                Parse(map) is { } found && (found.Target, found.Site) == (target, site) ? found : new(target, site)
            );
            var text = JsonSerializer.Serialize(changed, RecordJson.Default.BackupRecord);
            try
            {
                if (map is null)
                {
                    await client.CreateAsync(
                        new ConfigMap
                        {
                            Metadata = new() { Namespace = Namespace, Name = MapName },
                            Data = new() { [Key] = text },
                        },
                        cancellationToken
                    );
                }
                else if (map.Data?.GetValueOrDefault(Key) != text)
                {
                    map.Data = new() { [Key] = text };
                    await client.UpdateAsync(map, cancellationToken);
                }

                return changed;
            }
            catch (ApiException error) when ((error.IsConflict || error.IsAlreadyExists) && attempt < Attempts)
            {
                // Another backup has written it.
            }
        }
    }

    /// <summary>In the last 30 days.</summary>
    public long DownloadedBytes(DateTimeOffset now) => RecentDownloads(now).Sum(day => day.Value);

    public BackupRecord WithDownload(long bytes, DateTimeOffset now)
    {
        var (days, today) = (RecentDownloads(now).ToDictionary(), DateOnly.FromDateTime(now.UtcDateTime));
        days[today] = days.GetValueOrDefault(today) + bytes;
        return this with { Downloads = days };
    }

    public IEnumerable<string> Warnings()
    {
        string?[] all =
        [
            Failure is null ? null : $"the last backup did not finish: {Failure}",
            Summary is { Damaged: > 0 and var count }
                ? $"{count.ToString(CultureInfo.InvariantCulture)} of the backups cannot be restored, because of damage: see 'trireme backup list'"
                : null,
            Summary?.LockWarning,
            PruneProblem is null ? null : $"expired backups are not all deleted: {PruneProblem}",
        ];
        return all.OfType<string>();
    }

    private static BackupRecord? Parse(ConfigMap? map)
    {
        try
        {
            return map?.Data?.GetValueOrDefault(Key) is { } text
                ? JsonSerializer.Deserialize(text, RecordJson.Default.BackupRecord)
                : null;
        }
        catch (JsonException)
        {
            return null; // The next backup replaces it.
        }
    }

    private IEnumerable<KeyValuePair<DateOnly, long>> RecentDownloads(DateTimeOffset now) =>
        Downloads?.Where(day => day.Key >= DateOnly.FromDateTime((now - s_downloadWindow).UtcDateTime)) ?? [];
}

/// <summary>This site's backups at the target. Part of the JSON of <c>trireme status</c>.</summary>
/// <param name="Backups">How many there are.</param>
/// <param name="Damaged">How many of them are known to be damaged.</param>
/// <param name="Oldest">The time of the oldest.</param>
/// <param name="LastGood">The time of the newest that is complete and undamaged.</param>
/// <param name="SnapshotBytes">The size of their snapshots.</param>
public sealed record BackupSummary(
    int Backups,
    int Damaged,
    DateTimeOffset? Oldest,
    DateTimeOffset? LastGood,
    long SnapshotBytes
)
{
    /// <summary>Until when Object Lock protects the newest.</summary>
    public DateTimeOffset? LockedUntil { get; init; }

    /// <summary>Set while the newest is less protected than the user expects.</summary>
    public string? LockWarning { get; init; }

    /// <summary>Set if the credentials may not ask for the bucket's lock.</summary>
    public bool IsLockUnknown { get; init; }

    /// <summary>The first of the host paths that the newest has left out. Finding them takes a list of all pods.</summary>
    public IReadOnlyList<string>? HostPaths { get; init; }
}
