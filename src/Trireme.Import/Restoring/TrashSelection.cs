using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Trash;
using Trireme.Client;
using Trireme.Client.Trash;
using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Import.Restoring;

/// <summary>What the user wants back.</summary>
/// <param name="Kind">As kubectl takes it, or "release" for Helm.</param>
/// <param name="Name">Its name.</param>
/// <param name="Namespace">Null for any.</param>
public sealed record DeletionQuery(string Kind, string Name, string? Namespace)
{
    /// <summary>The start of the deleted object's UID, if its name was deleted more than once.</summary>
    public string? Uid { get; init; }

    /// <summary>Adds everything else that was deleted in the namespace from then on.</summary>
    public DateTimeOffset? Since { get; init; }
}

/// <summary>One deletion, with all that it took along.</summary>
/// <param name="Entries">With their whole objects. They may hold one object twice.</param>
/// <param name="Namespace">Null for a cluster-scoped object other than a namespace.</param>
/// <param name="Notes">What the user may have meant instead, and what may be missing.</param>
public sealed record SelectedDeletion(IReadOnlyList<TrashEntry> Entries, string? Namespace, IReadOnlyList<string> Notes)
{
    // A controller may have recreated an object during the deletion, without the user's changes.
    public IEnumerable<SavedObject> Objects =>
        Entries
            .GroupBy(TrashSelection.NameOf)
            .Select(same => same.Last(entry => entry.Document.Metadata.Uid == same.First().Document.Metadata.Uid))
            .Select(entry => new SavedObject(entry.Resource, entry.Document));
}

/// <summary>Finds what a deletion has put into the trash.</summary>
public sealed class TrashSelection(IApiClient client, TimeProvider time)
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(250);

    // Deletions of one command are this close to each other.
    private static readonly TimeSpan s_sameCommand = TimeSpan.FromMinutes(2);

    // A custom resource does not record which of the definitions of one name it had.
    private static readonly TimeSpan s_definitionCleanup = TimeSpan.FromMinutes(15);

    private readonly TrashClient _trash = new(client);
    private readonly ApiReader _reader = new(client);

    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>Waits for a deletion that is under way, because Kubernetes cannot cancel one.</summary>
    /// <exception cref="ConfigurationException">The trash has no such deletion, or it does not finish.</exception>
    public async Task<SelectedDeletion> FindAsync(
        DeletionQuery query,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var (start, reported) = (time.GetTimestamp(), false);
        var kinds = await ResolveAsync(query.Kind, cancellationToken);
        while (true)
        {
            var trash = await _trash.ListAsync(cancellationToken);
            var (entries, space, notes) =
                query.Kind == "release"
                    ? await FindReleaseAsync(trash, query, cancellationToken)
                    : FindObject(trash, query, kinds);
            entries = Widen(trash, entries, space, query.Since, notes);
            if (await FindTerminatingAsync(entries, cancellationToken) is not { } busy)
            {
                // The garbage collector may have deleted more while this looked.
                if (
                    (await _trash.ListAsync(cancellationToken)).Entries.Any(entry =>
                        IsLateDependent(entry, trash, entries)
                    )
                )
                {
                    continue;
                }

                notes.AddRange(
                    trash.Gap >= entries[0].Deleted ? ["The trash lacked space, so some objects may be missing"] : []
                );
                return new(
                    [.. (await _trash.ReadAsync(entries, cancellationToken)).OrderBy(entry => entry.Revision)],
                    space,
                    notes
                );
            }

            var text = $"{busy.Kind} {busy.Metadata.Name} is still being deleted. Pods or finalizers may hold it";
            if (time.GetElapsedTime(start) > Timeout)
            {
                throw new ConfigurationException($"{text}: remove them, and run this again");
            }

            if (!reported)
            {
                progress($"Waiting: {text}");
                reported = true;
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
        }
    }

    private static bool IsLateDependent(TrashEntry entry, TrashContents earlier, List<TrashEntry> selected) =>
        entry.Revision > earlier.Entries[^1].Revision && selected.Exists(owner => Follows(entry, owner));

    private static (List<TrashEntry>, string?, List<string>) FindObject(
        TrashContents trash,
        DeletionQuery query,
        HashSet<string> kinds
    )
    {
        var named = trash
            .Entries.Where(entry =>
                entry.Document.Metadata.Name == query.Name
                && NamesOf(entry.Resource).Any(kinds.Contains)
                && (
                    query.Namespace is null || (entry.Document.Metadata.Namespace ?? query.Namespace) == query.Namespace
                )
                && entry.Document.Metadata.Uid!.StartsWith(query.Uid ?? "", StringComparison.Ordinal)
            )
            .ToList();
        var isNamespace = kinds.Contains(Namespace.Resource.Plural);
        if (isNamespace && query.Since is not null && !named.Exists(entry => entry.Deleted >= query.Since))
        {
            var inside = trash
                .Entries.Where(entry => entry.Document.Metadata.Namespace == query.Name && entry.Deleted >= query.Since)
                .ToList();
            return inside.Count > 0 ? (LastOfEach(inside), query.Name, []) : throw NotFound(trash, query);
        }

        var root = Choose(trash, query, named);
        var earlier = named.Select(entry => entry.Document.Metadata.Uid).Distinct().Count() - 1;
        List<string> notes =
            earlier > 0
                ? [$"That name was deleted {earlier + 1} times. --uid chooses another from 'trireme trash list'"]
                : [];
        var roots = named.FindAll(entry => entry.Document.Metadata.Uid == root.Document.Metadata.Uid);
        return (WithDependents(trash, roots), isNamespace ? query.Name : root.Document.Metadata.Namespace, notes);
    }

    internal static (string, string, string?, string?) NameOf(TrashEntry entry) =>
        (entry.Resource.Group, entry.Resource.Kind, entry.Document.Metadata.Namespace, entry.Document.Metadata.Name);

    /// <summary>Of each name, the entries of its last deletion, unless that was a step of an unfinished undelete.</summary>
    private static List<TrashEntry> LastOfEach(IEnumerable<TrashEntry> entries) =>
        [
            .. from same in entries.GroupBy(NameOf)
            let uids = same.Select(entry => entry.Document.Metadata.Uid).ToHashSet()
            let last = same.LastOrDefault(entry =>
                !uids.Contains(entry.Document.Metadata.GetAnnotation(ClaimStep.ReplacedBy))
            ) ?? same.Last()
            from entry in same
            where entry.Document.Metadata.Uid == last.Document.Metadata.Uid
            select entry,
        ];

    private static TrashEntry Choose(TrashContents trash, DeletionQuery query, List<TrashEntry> named) =>
        named.Select(entry => entry.Document.Metadata.Namespace).Distinct().ToList() switch
        {
            [] => throw NotFound(trash, query),
            [_] => LastOfEach(named)[^1],
            var several => throw new ConfigurationException(
                $"{query.Kind} {query.Name} was deleted in {string.Join(" and ", several)}: pass --namespace"
            ),
        };

    private static ConfigurationException NotFound(TrashContents trash, DeletionQuery query) =>
        new(
            trash.Retention == TimeSpan.Zero
                ? "The trash is turned off (trashRetention is 0). See 'trireme backup restore'"
                : $"The trash has no {query.Kind} {query.Name}. See 'trireme trash list', or 'trireme backup restore' for older deletions"
        );

    private static List<TrashEntry> WithDependents(TrashContents trash, List<TrashEntry> roots)
    {
        var (selected, byOwner) = (
            roots.ToList(),
            trash
                .Entries.SelectMany(entry => CausesOf(entry), (entry, cause) => (entry, cause))
                .ToLookup(pair => pair.cause, pair => pair.entry)
        );
        var seen = selected.Select(entry => entry.Id).ToHashSet();
        for (var next = 0; next < selected.Count; next++)
        {
            var owner = selected[next];
            selected.AddRange(
                byOwner[IdentityOf(owner)]
                    .Concat(byOwner[owner.Document.Metadata.Uid ?? ""])
                    .Where(entry => Follows(entry, owner) && seen.Add(entry.Id))
            );
        }

        return selected;
    }

    /// <summary>What may have taken an object along: its owners, its namespace and its definition.</summary>
    private static IEnumerable<string> CausesOf(TrashEntry entry) =>
        entry
            .Document.Metadata.Node.Objects("ownerReferences")
            .Select(owner => owner.Text("uid"))
            .Concat([entry.NamespaceUid ?? "-", $"{entry.Resource.Plural}.{entry.Resource.Group}"]);

    private static string IdentityOf(TrashEntry entry) =>
        (entry.Document.Kind == "CustomResourceDefinition" ? entry.Document.Metadata.Name : entry.Document.Metadata.Uid)
        ?? "";

    // A reference to an owner in another namespace is void, and any tenant can write one.
    private static bool AreInDifferentNamespaces(ApiDocument one, ApiDocument other) =>
        (one.Metadata.Namespace, other.Metadata.Namespace) is ({ Length: > 0 } first, { Length: > 0 } second)
        && first != second;

    private static bool Follows(TrashEntry entry, TrashEntry cause) =>
        entry.Revision > cause.Revision
        && !AreInDifferentNamespaces(entry.Document, cause.Document)
        && CausesOf(entry)
            .Any(id =>
                id == cause.Document.Metadata.Uid
                || (id == IdentityOf(cause) && entry.Deleted - cause.Deleted < s_definitionCleanup)
            );

    private static List<TrashEntry> Widen(
        TrashContents trash,
        List<TrashEntry> entries,
        string? space,
        DateTimeOffset? since,
        List<string> notes
    )
    {
        var (first, names) = (entries.Min(entry => entry.Deleted), entries.Select(NameOf).ToHashSet());
        var others = trash
            .Entries.Where(entry =>
                space is not null && entry.Document.Metadata.Namespace == space && !names.Contains(NameOf(entry))
            )
            .ToList();
        var near = others.Count(entry => (entry.Deleted - first).Duration() < s_sameCommand);
        if (since is null && near > 0)
        {
            notes.Add(
                $"{near} more objects in {space} were deleted at about the same time. --since DURATION includes them"
            );
        }

        return
        [
            .. entries
                .Concat(LastOfEach(others.Where(entry => entry.Deleted >= since)))
                .OrderBy(entry => entry.Revision),
        ];
    }

    private static IEnumerable<string> NamesOf(ResourceInfo resource) =>
        new[] { resource.Plural, resource.Kind.ToLowerInvariant() }.SelectMany(name =>
            new[] { name, $"{name}.{resource.Group}" }
        );

    // Helm deletes by its manifest, and earlier upgrades have deleted objects with the same annotations.
    private async Task<(List<TrashEntry>, string?, List<string>)> FindReleaseAsync(
        TrashContents trash,
        DeletionQuery query,
        CancellationToken cancellationToken
    )
    {
        bool IsRecord(ApiDocument document) =>
            document.Metadata.GetLabel("owner") == "helm" && document.Metadata.GetLabel("name") == query.Name;
        static bool IsStoredRecord(TrashEntry entry) => new ImportItem(entry.Resource, entry.Document).IsHelmRecord;
        var members = trash
            .Entries.Where(entry =>
                new ImportItem(entry.Resource, entry.Document).Release is var (home, name)
                && name == query.Name
                && (query.Namespace ?? home) == home
            )
            .ToList();

        // An object can name any namespace as its release's. That counts only if nothing else is known.
        var atHome = members.FindAll(entry =>
            new ImportItem(entry.Resource, entry.Document) is var item
            && (item.Namespace.Length == 0 || item.Namespace == item.Release!.Value.Namespace)
        );
        var homes = (atHome.Count > 0 ? atHome : members)
            .Select(entry => new ImportItem(entry.Resource, entry.Document).Release!.Value.Namespace)
            .Distinct()
            .ToList();
        var space = homes switch
        {
            [] => throw NotFound(trash, query),
            [var only] => only,
            _ => throw new ConfigurationException(
                $"The release {query.Name} was deleted in {string.Join(" and ", homes)}: pass --namespace"
            ),
        };
        members.RemoveAll(entry => new ImportItem(entry.Resource, entry.Document).Release!.Value.Namespace != space);
        var uninstalled = members.FindLast(entry => IsStoredRecord(entry) && HelmRecord.IsUninstalled(entry.Document));
        var last = uninstalled is null
            ? (await _reader.ListAsync(Secret.Resource, space, "owner=helm", cancellationToken))
                .Where(IsRecord)
                .MaxBy(record => HelmRecord.RevisionOf(record.Metadata))
            : (await _trash.ReadAsync([uninstalled], cancellationToken)).FirstOrDefault()?.Document;
        if (last is null || !HelmRecord.IsUninstalled(last))
        {
            throw new ConfigurationException(
                $"The release {query.Name} was not uninstalled: undelete its objects, or its namespace"
            );
        }

        // Any tenant can write such a record, so it selects nothing there. Alone, it would claim objects that are gone.
        var revision = new HelmRecord(last);
        if (revision.IsInstalledElsewhere)
        {
            throw new ConfigurationException(
                $"The release {query.Name} has only its records in {space}: "
                    + "run 'trireme undelete namespace NAME --since DURATION' for the namespace of its objects"
            );
        }

        var manifest = revision.Manifest.ToLookup(
            document => (document.Kind, document.Metadata.Name),
            document => document.Metadata.Namespace is { Length: > 0 } own ? own : space
        );
        bool IsInManifest(ApiDocument document) =>
            manifest[(document.Kind, document.Metadata.Name)]
                .Any(home => document.Metadata.Namespace is null or "" || document.Metadata.Namespace == home);
        var roots = members
            .Where(entry =>
                IsStoredRecord(entry)
                    ? (entry.Deleted - uninstalled?.Deleted)?.Duration() < s_sameCommand
                    : IsInManifest(entry.Document) && !(entry.Deleted > uninstalled?.Deleted + s_sameCommand)
            )
            .GroupBy(entry => (entry.Document.Kind, entry.Document.Metadata.Namespace, entry.Document.Metadata.Name))
            .SelectMany(same => same.Where(entry => entry.Document.Metadata.Uid == same.Last().Document.Metadata.Uid))
            .ToList();
        List<string> notes = uninstalled is null
            ?
            [
                $"Helm has kept the history: run 'helm rollback {query.Name} {HelmRecord.RevisionOf(last.Metadata)}' afterwards",
            ]
            : [];
        return roots.Count > 0 ? (WithDependents(trash, roots), space, notes) : throw NotFound(trash, query);
    }

    /// <summary>The plural of a short name such as "pvc", beside the text itself.</summary>
    private async Task<HashSet<string>> ResolveAsync(string kind, CancellationToken cancellationToken)
    {
        HashSet<string> names = [kind.ToLowerInvariant()];
        foreach (var version in kind == "release" ? [] : await _reader.VersionsAsync(cancellationToken))
        {
            try
            {
                var list = await _reader.GetAsync(
                    version.Group.Length == 0 ? "/api/v1" : $"/apis/{version}",
                    cancellationToken
                );
                var match = list
                    .Root.Objects("resources")
                    .FirstOrDefault(resource =>
                        resource
                            .Strings("shortNames")
                            .Concat([resource.Text("name"), resource.Text("singularName")])
                            .Any(names.Contains)
                    );
                if (match is not null)
                {
                    return [.. names, match.Text("name")];
                }
            }
            catch (Exception error) when (error is ApiException or ApiUnavailableException)
            {
                // An aggregated API may have been deleted with its namespace.
            }
        }

        return names;
    }

    private async Task<ApiDocument?> FindTerminatingAsync(List<TrashEntry> entries, CancellationToken cancellationToken)
    {
        // A namespace is gone only after its contents.
        var emptied = entries
            .Where(entry => entry.Document.Kind == "Namespace")
            .Select(entry => entry.Document.Metadata.Uid)
            .ToHashSet();
        foreach (var entry in entries.Where(entry => !emptied.Contains(entry.NamespaceUid)))
        {
            var path = entry.Resource.Path(entry.Document.Metadata.Namespace, entry.Document.Metadata.Name);
            if (await _reader.FindAsync(path, cancellationToken) is { Metadata.IsTerminating: true } live)
            {
                return live;
            }
        }

        return null;
    }
}
