using Trireme.Api;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>Finds the claim or backup that a user means.</summary>
public static class BackupChoice
{
    /// <summary>Reads <c>NAMESPACE/NAME</c> or <c>NAME</c>; null if it is neither.</summary>
    public static NamespacedName? ParseClaim(string text, string defaultNamespace = "default")
    {
        var parts = text.Split('/', 2);
        var claim = new NamespacedName(parts.Length == 2 ? parts[0] : defaultNamespace, parts[^1]);
        var isValid =
            NameRules.Dns1123Label(claim.Namespace).Count == 0 && NameRules.Dns1123Subdomain(claim.Name).Count == 0;
        return isValid ? claim : null;
    }

    public static NamespacedName? ClaimOf(StoredBackup backup) =>
        backup.Manifest?.Source is { } source ? new NamespacedName(source.Namespace, source.Claim) : null;

    /// <summary>The backup with this name, or the newest one of this claim.</summary>
    /// <param name="backups">Oldest first.</param>
    /// <param name="text">What the user typed.</param>
    /// <exception cref="BackupException">There is none, or the claim's name was used by several volumes.</exception>
    public static StoredBackup Find(IReadOnlyList<StoredBackup> backups, string text)
    {
        if (backups.FirstOrDefault(backup => backup.Name.ToString() == text) is { } named)
        {
            return named;
        }

        // A redeployed application gets an empty volume under the old name, whose backup would be the newest.
        var claim = ParseClaim(text);
        var candidates = NewestOfEach(backups, backup => claim is not null && ClaimOf(backup) == claim);
        return candidates switch
        {
            [var only] => only,
            [] => throw NotFound(backups, text),
            _ => throw new BackupException(
                $"Several volumes have had the claim {claim}. Name one of their backups: "
                    + string.Join(", ", candidates.Select(backup => backup.Name))
            ),
        };
    }

    /// <summary>The newest backup of a PersistentVolume.</summary>
    /// <exception cref="BackupException">There is none.</exception>
    public static StoredBackup Find(IReadOnlyList<StoredBackup> backups, BackupSource source) =>
        NewestOfEach(backups, backup => backup.Manifest?.Source.Handle == source.Handle)
            .MaxBy(backup => backup.Name.Taken)
        ?? throw NotFound(backups, $"{source.Namespace}/{source.Claim}");

    /// <summary>The newest backup of a PersistentVolume by this site, or else by the one that it was restored from.</summary>
    /// <exception cref="BackupException">There is none.</exception>
    public static StoredBackup Find(List<StoredBackup> backups, BackupSource source, Snapshots.BackupSite site)
    {
        var own = site.Lineage.FirstOrDefault(id =>
            backups.Exists(backup =>
                backup.Manifest?.Source.Handle == source.Handle && (backup.Manifest.Site ?? "") == id
            )
        );
        return Find(backups.FindAll(backup => backup.Manifest is null || (backup.Manifest.Site ?? "") == own), source);
    }

    /// <summary>The backup with exactly this name, if the key opens any backup of its volume.</summary>
    /// <exception cref="BackupException">There is none, or it may be another cluster's.</exception>
    public static StoredBackup FindOwn(IReadOnlyList<StoredBackup> backups, string name)
    {
        var found = backups.FirstOrDefault(backup => backup.Name.ToString() == name)
            ?? throw new BackupException($"No backup is named {name}: see 'trireme backup list --volumes'");
        var isOwn = backups.Any(backup => backup.Name.Series == found.Name.Series && backup.Manifest is not null);
        return isOwn ? found : throw new BackupException(found.Error!);
    }

    // By series, so that a damaged newest backup is reported and not silently passed over.
    private static List<StoredBackup> NewestOfEach(
        IReadOnlyList<StoredBackup> backups,
        Func<StoredBackup, bool> matches
    ) =>
        [
            .. backups
                .GroupBy(backup => backup.Name.Series)
                .Where(series => series.Any(matches))
                .Select(series => series.Last()),
        ];

    private static BackupException NotFound(IReadOnlyList<StoredBackup> backups, string text) =>
        new(
            backups.LastOrDefault(backup => backup.Manifest is null) is { } unreadable
                ? $"No readable backup matches {text}. {unreadable.Error}"
                : $"No backup matches {text}: see 'trireme backup list --volumes'"
        );
}
