using System.Globalization;
using System.Runtime.CompilerServices;
using Trireme.Api.Documents;
using Trireme.Api.Trash;
using Trireme.Storage;

namespace Trireme.ApiServer.Trash;

/// <summary>The copies of deleted objects in the datastore. An ID is an object's key, a slash, and TIME-UID.</summary>
internal sealed class TrashStore(IRevisionedStore store, string root, TimeSpan retention, TimeProvider time)
{
    public const string Volumes = "persistentvolumes";
    public const string Claims = "persistentvolumeclaims";

    private const int PageSize = 100;

    private readonly string _prefix = TrashKeys.Prefix + root;

    public TimeSpan Retention => retention;

    // Outside the prefix of the entries.
    private string GapKey => $"{TrashKeys.Prefix}-gap{root}";

    public static DateTimeOffset TimeOf(StoredEntry entry)
    {
        var suffix = entry.Key[(entry.Key.LastIndexOf('/') + 1)..].Split('-')[0];
        return DateTimeOffset.FromUnixTimeMilliseconds(
            long.TryParse(suffix, CultureInfo.InvariantCulture, out var milliseconds) ? milliseconds : 0
        );
    }

    public bool HasExpired(StoredEntry entry) =>
        retention == TimeSpan.Zero || time.GetUtcNow() - TimeOf(entry) > retention;

    public string IdOf(StoredEntry entry) => entry.Key[_prefix.Length..];

    /// <summary>The write that keeps a copy of an object as it is stored.</summary>
    public Operation Copy(StoredEntry original, string uid, ApiObject fields)
    {
        var suffix = string.Create(CultureInfo.InvariantCulture, $"{time.GetUtcNow().ToUnixTimeMilliseconds()}-{uid}");
        byte[] record = [.. fields.ToUtf8().AsSpan()[..^1], .. ",\"object\":"u8, .. original.Value.Span, .. "}"u8];
        return Operation.Put($"{TrashKeys.Prefix}{original.Key}/{suffix}", record);
    }

    /// <summary>The stored values whose IDs begin so, expired and unreadable ones too.</summary>
    public async IAsyncEnumerable<StoredEntry> ScanAsync(
        string start,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (string? after = null; ; )
        {
            var page = await store.ListAsync(new(_prefix + start, Limit: PageSize, After: after), cancellationToken);
            foreach (var entry in page.Entries)
            {
                yield return entry;
            }

            if (!page.HasMore)
            {
                yield break;
            }

            after = page.Entries[^1].Key;
        }
    }

    public IAsyncEnumerable<TrashEntry> ListAsync(string start, CancellationToken cancellationToken) =>
        ScanAsync(start, cancellationToken).Select(Parse).OfType<TrashEntry>();

    public async Task<TrashEntry?> FindAsync(string id, CancellationToken cancellationToken) =>
        (await store.GetAsync(_prefix + id, null, cancellationToken)).Entry is { } entry ? Parse(entry) : null;

    public async Task RemoveAsync(IEnumerable<string> ids, CancellationToken cancellationToken)
    {
        foreach (var batch in ids.Distinct().Chunk(Transaction.MaxOperations))
        {
            var deletions = Array.ConvertAll(batch, id => Operation.Delete(_prefix + id));
            await store.CommitAsync(new([], deletions), cancellationToken);
        }
    }

    /// <summary>Of two callers that remove an entry at once, only one gets true.</summary>
    public async Task<bool> TryTakeAsync(TrashEntry entry, CancellationToken cancellationToken)
    {
        var key = _prefix + entry.Id;
        if ((await store.GetAsync(key, null, cancellationToken)).Entry is not { } current)
        {
            return false;
        }

        return (await store.CommitAsync(Transaction.Delete(key, current.ModRevision), cancellationToken)).Succeeded;
    }

    public async Task WriteAsync(Operation copy, CancellationToken cancellationToken) =>
        await store.CommitAsync(new([], [copy]), cancellationToken);

    /// <summary>Writes a copy ahead of its deletion, unless the object has changed, which fails that deletion too.</summary>
    /// <remarks>So the last copy of an object always precedes its deletion, and shows what was deleted.</remarks>
    public async Task WriteIfUnchangedAsync(
        Operation copy,
        StoredEntry original,
        CancellationToken cancellationToken
    ) => await store.CommitAsync(new([new(original.Key, original.ModRevision)], [copy]), cancellationToken);

    /// <summary>The time of the last deletion whose copy was dropped for lack of space; null for none.</summary>
    public async Task<long?> ReadGapAsync(CancellationToken cancellationToken) =>
        (await store.GetAsync(GapKey, null, cancellationToken)).Entry is { } entry
        && long.TryParse(entry.Value.Span, CultureInfo.InvariantCulture, out var milliseconds)
            ? milliseconds
            : null;

    public async Task RecordGapAsync(long milliseconds, CancellationToken cancellationToken)
    {
        if (!(await ReadGapAsync(cancellationToken) >= milliseconds))
        {
            var text = System.Text.Encoding.ASCII.GetBytes(milliseconds.ToString(CultureInfo.InvariantCulture));
            await WriteAsync(Operation.Put(GapKey, text), cancellationToken);
        }
    }

    // A key rotation rewrites values, so only the revision of their creation keeps the order.
    private TrashEntry? Parse(StoredEntry entry)
    {
        try
        {
            return entry.Unreadable is not null || HasExpired(entry)
                ? null
                : new(IdOf(entry), entry.CreateRevision.Value, TimeOf(entry), ApiDocument.Parse(entry.Value.Span).Root);
        }
        catch (ApiDocumentException)
        {
            return null;
        }
    }
}
