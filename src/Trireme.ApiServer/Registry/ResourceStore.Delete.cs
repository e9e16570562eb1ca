using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Validation;
using Trireme.ApiServer.Admission;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Trash;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <inheritdoc cref="ResourceStore.DeleteAsync" path="/param[@name='prepare']"/>
internal delegate ValueTask<IReadOnlyList<(Condition Condition, Operation Operation)>> PrepareDeletion(ApiDocument newest, ApiDocument marked);

/// <summary>
/// Deletion. An object goes at once, or is marked and stays: until its agent has ended it (grace period), or until those who hold it back
/// have let go (finalizers). Whoever removes the last obstacle deletes the object with that very update.
/// </summary>
internal sealed partial class ResourceStore
{
    private const string OrphanFinalizer = "orphan";
    private const string ForegroundFinalizer = "foregroundDeletion";

    public required TrashKeeper Trash { get; init; }

    /// <summary>Deletes an object, or marks it.</summary>
    /// <param name="request">The request.</param>
    /// <param name="name">Name of the object.</param>
    /// <param name="options">How.</param>
    /// <param name="prepare">
    /// Gets the newest version and that version as it is marked. Refuses the deletion, or adds to the mark; returns what else must change in the same
    /// transaction. Called again after a conflict. Null for nothing.
    /// </param>
    /// <returns>The object as it was deleted or as it is marked now, and whether it is gone.</returns>
    /// <exception cref="ApiStatusException">There is no such object, or a precondition does not hold.</exception>
    public async Task<(ApiDocument Object, bool Deleted)> DeleteAsync(
        WriteRequest request, string name, DeleteOptions options, PrepareDeletion? prepare = null)
    {
        if (options.IgnoreStoreReadError)
        {
            return (await DeleteUnreadableAsync(request, name), true);
        }

        var attempt = await FirstAttemptAsync(request, name);
        while (true)
        {
            try
            {
                if (await TryDeleteAsync(request, name, attempt, options, prepare) is { } done)
                {
                    return done;
                }
            }
            catch (ApiStatusException) when (!attempt.IsFresh)
            {
                // Refused on the ground of what may be an old version.
            }

            attempt = await NextAttemptAsync(request, name, attempt);
        }
    }

    /// <summary>Notes on an object why its deletion was refused, unless it has changed since. The server writes this, so admission is not asked.</summary>
    public async Task TryAnnotateAsync(WriteRequest request, ApiDocument seen, string key, string value)
    {
        var path = request.Resource.Stored.Key(request.Namespace, seen.Metadata.Name!);
        try
        {
            if ((await store.GetAsync(path, null, request.Cancelled)).Entry is not { } entry
                || await ReadAsync(request, entry) is var obj && obj.Metadata.ResourceVersion != seen.Metadata.ResourceVersion)
            {
                return;
            }

            obj.Metadata.SetAnnotation(key, value);
            var changes = new ChangeSet(root);
            changes.Update(entry.Key, await request.Resource.ToStoredAsync(obj, request.Cancelled), entry.ModRevision);
            await commits.CommitAsync(request, changes);
        }
        catch (StoreUnavailableException)
        {
            // The client repeats its request.
        }
    }

    /// <summary>Deletes an object that nobody can read, so that neither finalizers nor preconditions nor admission can be asked.</summary>
    /// <exception cref="ApiStatusException">The user may not, there is none, or it can be read.</exception>
    private async Task<ApiDocument> DeleteUnreadableAsync(WriteRequest request, string name)
    {
        var definition = request.Resource.Definition;
        var key = request.Resource.Stored.Key(request.Namespace, name);
        await AdditionalRights.DemandAsync(request.Http, request.Info with { Verb = "unsafe-delete-ignore-read-errors" }, request.User);
        while (true)
        {
            var entry = (await store.GetAsync(key, null, request.Cancelled)).Entry ?? throw new ApiStatusException(ApiStatus.NotFound(definition.GroupResource, name));
            if (IsReadable(request.Resource, entry))
            {
                throw new ApiStatusException(ApiStatus.Invalid(
                    definition.GroupKind,
                    name,
                    [FieldError.Invalid(FieldPath.Of(DeleteOptions.IgnoreField), true, "is exclusively used to delete corrupt object(s), try again by removing this option")]));
            }

            var changes = new ChangeSet(root);
            changes.Delete(key, entry.ModRevision);
            if ((await commits.CommitAsync(request, changes)).Succeeded)
            {
                var gone = new ApiDocument(definition.ApiVersion, definition.Kind);
                (gone.Metadata.Name, gone.Metadata.Namespace) = (name, request.Namespace);
                return gone;
            }
        }
    }

    private static bool IsReadable(RegisteredResource resource, StoredEntry entry)
    {
        try
        {
            Read(resource, entry);
            return true;
        }
        catch (ApiStatusException)
        {
            return false;
        }
    }

    private async Task<(ApiDocument Object, bool Deleted)?> TryDeleteAsync(
        WriteRequest request, string name, Attempt attempt, DeleteOptions options, PrepareDeletion? prepare)
    {
        var resource = request.Resource;
        var entry = attempt.Entry ?? throw new ApiStatusException(ApiStatus.NotFound(resource.Definition.GroupResource, name));
        var old = await ReadAsync(request, entry);
        CheckPreconditions(new(resource.Definition.Group, resource.Definition.Kind), name, options, old);
        var admitted = Admit(request, AdmissionOperation.Delete, null, old) with { DryRun = request.DryRun || options.DryRun, Options = options.Describe };
        await admission.Configured.MutateAsync(admitted, request.Cancelled);
        await admission.ValidateAsync(admitted, request.Cancelled);
        var changes = new ChangeSet(root);
        var obj = old.Clone();
        var marked = Mark(resource, obj, options);
        var others = prepare is null ? [] : await prepare(old, obj);
        if (marked)
        {
            if (ApiDocument.DeepEquals(obj, old) && others.Count == 0)
            {
                return attempt.IsFresh ? (old, false) : null;
            }

            changes.Update(entry.Key, await resource.ToStoredAsync(obj, request.Cancelled), entry.ModRevision);
        }
        else
        {
            changes.Delete(entry.Key, entry.ModRevision);
            changes.Claim(resource.Strategy.Claims(old), []);
        }

        changes.AddRange(others);
        await KeepCopyAsync(request, entry, old, isFinal: !marked, changes, admitted.DryRun);
        if (request.DryRun || options.DryRun)
        {
            return attempt.IsFresh ? (WithVersion(obj, entry.ModRevision), !marked) : null;
        }

        var outcome = await commits.CommitAsync(request, changes);
        return outcome.Succeeded ? (WithVersion(obj, outcome.Revision), !marked) : null;
    }

    private async ValueTask KeepCopyAsync(WriteRequest request, StoredEntry entry, ApiDocument old, bool isFinal, ChangeSet changes, bool isDryRun = false)
    {
        var deletion = new Deletion(request.Resource.Definition.GroupResource, entry, old, isFinal, request.User.Name) { IsDryRun = isDryRun };
        if (await Trash.PrepareAsync(deletion, request.Warn, request.Cancelled) is { } copy)
        {
            changes.Add(copy);
        }
    }

    private static void CheckPreconditions(GroupResource resource, string name, DeleteOptions options, ApiDocument old)
    {
        if (options.Uid is { Length: > 0 } uid && uid != old.Metadata.Uid)
        {
            throw new ApiStatusException(ApiStatus.Conflict(
                resource, name, $"the UID in the precondition ({uid}) does not match the UID in record ({old.Metadata.Uid}). The object might have been deleted and then recreated"));
        }

        if (options.ResourceVersion is { Length: > 0 } version && version != old.Metadata.ResourceVersion)
        {
            var mismatch = $"the ResourceVersion in the precondition ({version}) does not match the ResourceVersion in record ({old.Metadata.ResourceVersion})";
            throw new ApiStatusException(ApiStatus.Conflict(resource, name, mismatch + ". The object might have been modified"));
        }
    }

    /// <summary>Marks an object that must stay for now; false when it can go at once.</summary>
    private bool Mark(RegisteredResource resource, ApiDocument obj, DeleteOptions options)
    {
        SetFinalizers(resource.Definition, obj, options);
        if (obj.Metadata is { IsTerminating: true, DeletionGracePeriodSeconds: > 0 } && options.GracePeriodSeconds is null)
        {
            // Its agent is at it: asking once more hurries nobody, though the containers may have ended meanwhile.
            return true;
        }

        // The time at which it ends must be a time.
        var grace = Math.Min(resource.Strategy.GracePeriodSeconds(obj, options.GracePeriodSeconds), int.MaxValue);
        var stays = grace > 0 || resource.Strategy.BlocksDeletion(obj);
        if (!stays && !resource.Definition.GracefulDelete)
        {
            return false;
        }

        var metadata = obj.Metadata;
        if (!metadata.IsTerminating)
        {
            metadata.DeletionTimestamp = time.GetUtcNow() + TimeSpan.FromSeconds(grace);
            metadata.DeletionGracePeriodSeconds = grace;
            metadata.Generation = metadata.Generation > 0 ? metadata.Generation + 1 : 0;
            resource.Strategy.DeletionStarted(obj);
        }
        else if (grace < (metadata.DeletionGracePeriodSeconds ?? 0) && options.GracePeriodSeconds is not null)
        {
            // A deletion under way may be hurried, never slowed down.
            var began = metadata.DeletionTimestamp!.Value - TimeSpan.FromSeconds(metadata.DeletionGracePeriodSeconds ?? 0);
            var (deadline, now) = (began + TimeSpan.FromSeconds(grace), time.GetUtcNow());

            // A deadline in the past would invalidate the tokens of a pod that still runs. One second keeps the deletion graceful.
            metadata.DeletionTimestamp = deadline < now ? now : deadline;
            metadata.DeletionGracePeriodSeconds = deadline < now ? Math.Min(grace, 1) : grace;
        }

        return stays;
    }

    /// <summary>Leaves to the garbage collector, by finalizers, what the propagation policy wants of the dependents.</summary>
    private static void SetFinalizers(ResourceDefinition definition, ApiDocument obj, DeleteOptions options)
    {
        if (definition.DefaultPropagation == DeletePropagation.Unsupported)
        {
            return;
        }

        var finalizers = obj.Metadata.Finalizers;
        var policy = options.PropagationPolicy
            ?? (finalizers.Contains(OrphanFinalizer) ? "Orphan"
                : finalizers.Contains(ForegroundFinalizer) ? "Foreground"
                : definition.DefaultPropagation == DeletePropagation.Orphan ? "Orphan" : "Background");
        var wanted = policy switch
        {
            "Orphan" => OrphanFinalizer,
            "Foreground" => ForegroundFinalizer,
            _ => null,
        };
        List<string> result = [.. finalizers.Where(f => f is not (OrphanFinalizer or ForegroundFinalizer))];
        if (wanted is not null)
        {
            result.Add(wanted);
        }

        if (!result.SequenceEqual(finalizers))
        {
            obj.Metadata.Finalizers = result;
        }
    }
}
