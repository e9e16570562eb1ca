using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Schema;
using Trireme.Api.Trash;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Trash;

/// <summary>A request that deletes an object, or begins to.</summary>
/// <param name="Resource">What it is.</param>
/// <param name="Entry">The object as it is stored.</param>
/// <param name="Old">The object before the request.</param>
/// <param name="IsFinal">Whether the object is gone afterwards.</param>
/// <param name="User">Who asks.</param>
internal sealed record Deletion(GroupResource Resource, StoredEntry Entry, ApiDocument Old, bool IsFinal, string User)
{
    /// <summary>Whether only its warnings are wanted.</summary>
    public bool IsDryRun { get; init; }
}

/// <summary>Decides what enters the trash, and keeps the trash within its age and size.</summary>
/// <param name="trash">The copies.</param>
/// <param name="reader">Finds namespaces.</param>
/// <param name="maxBytes">The bound of all copies together.</param>
/// <param name="hasRoom">Counts bytes against the datastore's space; false once that is short.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Told of dropped copies.</param>
internal sealed class TrashKeeper(
    TrashStore trash,
    IResourceReader reader,
    long maxBytes,
    Func<long, bool> hasRoom,
    TimeProvider time,
    ILogger logger
)
{
    // Enough for the records of volumes, whose data would go with them.
    private const long BytesWhenShort = 1 << 20;

    // Beside a new version of its object, a larger copy might not fit into one transaction.
    private const int MaxInlineBytes = 256 << 10;

    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_scanInterval = TimeSpan.FromHours(1);

    // History fills the datastore too, and two compactions remove all of that.
    private static readonly TimeSpan s_lastingShortage = TimeSpan.FromMinutes(15);

    private long? _shortSince;
    private long _addedBytes;
    private long _skippedAt;

    /// <summary>What to tell the user about a deletion whose object is kept.</summary>
    public Func<Deletion, IEnumerable<string>> WarningsOf { get; init; } = _ => [];

    /// <summary>Like <c>hasRoom</c>, but with the higher limit for records that keep a volume's data.</summary>
    public Func<long, bool> HasRoomForDataRecord { get; init; } = _ => false;

    /// <summary>The write to commit with a deletion, if any. A large copy is written here, before it.</summary>
    public async ValueTask<Operation?> PrepareAsync(
        Deletion deletion,
        Action<string> warn,
        CancellationToken cancellationToken
    )
    {
        if (trash.Retention == TimeSpan.Zero || !await IsKeptAsync(deletion, cancellationToken))
        {
            return null;
        }

        foreach (var warning in WarningsOf(deletion))
        {
            warn(warning);
        }

        if (deletion.IsDryRun)
        {
            return null;
        }

        var bytes = deletion.Entry.Value.Length;
        var holdsData = TrashBudget.HoldsData(KindOf(deletion.Resource.ToString()), bytes);
        var fits = hasRoom(bytes) || (holdsData && HasRoomForDataRecord(bytes));
        if (!fits)
        {
            return Skip("the datastore is nearly full");
        }

        var metadata = deletion.Old.Metadata;
        var fields = new ApiObject { ["plural"] = deletion.Resource.Resource, ["user"] = deletion.User };
        if (metadata.Namespace is { } name && reader.Get("", "namespaces", null, name) is { } found)
        {
            fields.SetOrRemove("namespaceUid", ObjectScanner.GetString(found.Json.Span, "metadata", "uid"));
        }

        var copy = trash.Copy(deletion.Entry, metadata.Uid ?? "", fields);
        Interlocked.Add(ref _addedBytes, bytes);
        if (bytes <= MaxInlineBytes)
        {
            return copy;
        }

        try
        {
            await trash.WriteIfUnchangedAsync(copy, deletion.Entry, cancellationToken);
            return null;
        }
        catch (StoreRequestTooLargeException)
        {
            return Skip("it is too large");
        }

        Operation? Skip(string reason)
        {
            Volatile.Write(ref _skippedAt, time.GetUtcNow().ToUnixTimeMilliseconds());
            warn($"the deleted object is not kept in the trash, because {reason}");
            return null;
        }
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var (size, scanned) = ((long?)null, time.GetTimestamp());
        while (!cancellationToken.IsCancellationRequested)
        {
            await Polling
                .NextAsync(s_tick, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var (added, limit) = (Volatile.Read(ref _addedBytes), FindLimit());

            // Other servers add too, so a part of the bound is enough to look again.
            var mayBeOver = size is null || size + added > limit || added > limit / 8;
            var isDue = mayBeOver || Volatile.Read(ref _skippedAt) > 0 || time.GetElapsedTime(scanned) > s_scanInterval;
            try
            {
                if (isDue)
                {
                    (size, scanned) = (await SweepAsync(limit, cancellationToken), time.GetTimestamp());
                    Interlocked.Add(ref _addedBytes, -added);
                }
            }
            catch (Exception error) when (error is OperationCanceledException || ExpectedFailure.Is(error))
            {
                logger.LogDebug("Failed to clean up the trash, will retry: {Error}", error.Message);
            }
        }
    }

    /// <summary>The size that the trash may have now.</summary>
    internal long FindLimit()
    {
        _shortSince = hasRoom(0) ? null : _shortSince ?? time.GetTimestamp();
        return _shortSince is { } since && time.GetElapsedTime(since) >= s_lastingShortage ? BytesWhenShort : maxBytes;
    }

    /// <summary>Removes expired and superseded copies, and more until the rest fits. Returns its size.</summary>
    internal async Task<long> SweepAsync(long limit, CancellationToken cancellationToken)
    {
        var (expired, kept) = (new List<string>(), new List<KeptCopy>());
        await foreach (var entry in trash.ScanAsync("", cancellationToken))
        {
            if (trash.HasExpired(entry))
            {
                expired.Add(trash.IdOf(entry));
            }
            else
            {
                kept.Add(Describe(entry));
            }
        }

        var superseded = TrashBudget.FindSuperseded(kept);
        kept = [.. kept.Except(superseded)];
        var dropped = TrashBudget.ChooseToDrop(kept, limit);
        var skipped = Volatile.Read(ref _skippedAt);
        var gap = dropped.Select(copy => copy.Deleted.ToUnixTimeMilliseconds()).Append(skipped).Max();
        await trash.RemoveAsync(expired.Concat(superseded.Concat(dropped).Select(copy => copy.Id)), cancellationToken);
        if (gap > 0)
        {
            logger.LogWarning("The trash lacks space, so not all deleted objects are kept");
            await trash.RecordGapAsync(gap, cancellationToken);
            Interlocked.CompareExchange(ref _skippedAt, 0, skipped);
        }

        return kept.Sum(copy => copy.Bytes) - dropped.Sum(copy => copy.Bytes);
    }

    // A Namespace counts with its contents and is the oldest of them, so an incomplete one is not offered.
    private KeptCopy Describe(StoredEntry entry)
    {
        var id = trash.IdOf(entry);
        var kind = KindOf(id.Split('/', 2)[0]);
        var field = kind == CopyKind.Namespace ? "name" : "namespace";
        var isReadable = entry.Unreadable is null;
        var owner = isReadable ? ObjectScanner.GetString(entry.Value.Span, "object", "metadata", field) : null;
        return new(id, owner ?? "", kind, entry.CreateRevision, entry.Value.Length)
        {
            Deleted = TrashStore.TimeOf(entry),
            OwnerUid = isReadable ? OwnerUidOf(entry.Value.Span, kind) : null,
            DeletionId = isReadable ? DeletionIdOf(id, entry.Value.Span) : null,
        };
    }

    private static CopyKind KindOf(string resource) =>
        resource switch
        {
            "namespaces" => CopyKind.Namespace,
            TrashStore.Claims => CopyKind.Claim,
            TrashStore.Volumes => CopyKind.Volume,
            _ => CopyKind.Other,
        };

    // A claim is copied when its deletion begins and when it ends, and both copies are needed.
    private static string DeletionIdOf(string id, ReadOnlySpan<byte> copy)
    {
        var objectKey = id[..(id.LastIndexOf('/') + 1)];
        var uid = ObjectScanner.GetString(copy, "object", "metadata", "uid");
        var terminatingSince = ObjectScanner.GetString(copy, "object", "metadata", "deletionTimestamp");
        return $"{objectKey}{uid}/{terminatingSince}";
    }

    private static string? OwnerUidOf(ReadOnlySpan<byte> copy, CopyKind kind) =>
        kind == CopyKind.Namespace
            ? ObjectScanner.GetString(copy, "object", "metadata", "uid")
            : ObjectScanner.GetString(copy, "namespaceUid");

    private async ValueTask<bool> IsKeptAsync(Deletion deletion, CancellationToken cancellationToken)
    {
        var (resource, old) = (deletion.Resource, deletion.Old);
        var isStart = !old.Metadata.IsTerminating;
        return resource switch
        {
            _ when TransientObjects.Contains(resource.Group, resource.Resource, old) => false,

            // A volume's data stays for as long as this copy does.
            { Group: "", Resource: TrashStore.Volumes } => deletion.IsFinal
                && await IsVolumeWantedAsync(old, cancellationToken),

            // A claim can be terminating for days, until its pod restarts.
            { Group: "", Resource: TrashStore.Claims } => isStart || deletion.IsFinal,
            _ => isStart,
        };
    }

    // Without its claim, as for an ephemeral volume, nobody would ask for the data.
    private async Task<bool> IsVolumeWantedAsync(ApiDocument volume, CancellationToken cancellationToken)
    {
        if (
            volume.Spec?.GetString("persistentVolumeReclaimPolicy") != PersistentVolumeReclaimPolicy.Delete
            || volume.Metadata.GetAnnotation(VolumeReclaim.DeleteOrphanAnnotation) is not null
            || volume.Spec.GetObject("claimRef") is not { } claim
        )
        {
            return true;
        }

        return await trash
            .ListAsync(
                $"{TrashStore.Claims}/{claim.GetString("namespace")}/{claim.GetString("name")}/",
                cancellationToken
            )
            .AnyAsync(entry => entry.Document.Metadata.Uid == claim.GetString("uid"), cancellationToken);
    }
}
