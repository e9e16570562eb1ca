using System.Globalization;
using Trireme.Api;
using Trireme.Api.Apply;
using Trireme.Api.Documents;
using Trireme.Api.Validation;
using Trireme.ApiServer.Admission;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <summary>
/// Creates and updates objects of any resource: the generic registry. Every change is one transaction on the version that it was computed from.
/// </summary>
/// <remarks>
/// An object on its way in:
/// <code>
///   decode ─► defaults ─► mutating admission ─► strategy ─► names, claims ─► validation ─► validating admission ─► commit
///                                                  ▲                                                                 │
///                                                  └───────── another change came first: again, from the newest ◄────┘
/// </code>
/// The answer does not wait for the cache; a consistent read that follows does. What dies here loses nothing that was acknowledged:
/// before the commit nothing has happened, after it the client may have to ask what did.
/// </remarks>
internal sealed partial class ResourceStore(
    IRevisionedStore store, FencedCommits commits, AdmissionChain admission, NamespaceRoom room, StoreReserve reserve, NameGenerator names, Func<Guid> newUid, TimeProvider time, string root)
{
    private const int GenerateNameAttempts = 8;

    public FeatureGates FeatureGates { get; init; }

    /// <summary>Stores a new object.</summary>
    /// <returns>The object as stored, with its resourceVersion.</returns>
    /// <exception cref="ApiStatusException">The object is refused, or exists already.</exception>
    public async Task<WriteResult> CreateAsync(WriteRequest request, ApiDocument obj)
    {
        var resource = request.Resource;
        var metadata = obj.Metadata;
        Initialize(request, obj);
        var generated = string.IsNullOrEmpty(metadata.Name) && !string.IsNullOrEmpty(metadata.GenerateName);
        for (var attempt = 0; ; attempt++)
        {
            // What a webhook has added must not be there twice in the next attempt.
            var candidate = attempt == 0 && !(generated && admission.Configured.Mutates(resource.Definition)) ? obj : obj.Clone();
            if (generated)
            {
                candidate.Metadata.Name = names.Generate(metadata.GenerateName!);
            }

            if (await TryCreateAsync(request, candidate) is { } stored)
            {
                return stored;
            }

            if (!generated)
            {
                throw new ApiStatusException(ApiStatus.AlreadyExists(resource.Definition.GroupResource, candidate.Metadata.Name!));
            }

            if (attempt + 1 == GenerateNameAttempts)
            {
                throw new ApiStatusException(
                    ApiStatus.GenerateNameConflict(resource.Definition.GroupResource, candidate.Metadata.Name!, retryAfterSeconds: 1));
            }
        }
    }

    /// <summary>Completes a new object as far as nobody else is asked.</summary>
    private void Initialize(WriteRequest request, ApiDocument obj)
    {
        ObjectRules.CheckDepth(obj);
        InitializeMetadata(request, obj);
        ObjectRules.ApplyDefaults(obj, request.Resource.Definition);
        if (!request.IsApply)
        {
            ServerSideApply.TrackCreate(obj, request.Resource.Definition, request.FieldManager, time.GetUtcNow());
        }
    }

    /// <summary>One attempt under one name; null when another object has it.</summary>
    private async Task<WriteResult?> TryCreateAsync(WriteRequest request, ApiDocument obj)
    {
        var resource = request.Resource;
        var admitted = Admit(request, AdmissionOperation.Create, obj, null);
        await admission.MutateAsync(admitted, request.Cancelled);
        ObjectRules.ApplyDefaults(obj, resource.Definition);
        GatedProjections.Drop(obj, null, resource.Definition, FeatureGates);
        resource.Strategy.PrepareForCreate(request, obj);
        var key = resource.Stored.Key(request.Namespace, obj.Metadata.Name ?? "");
        while (true)
        {
            var candidate = resource.Strategy.Allocates ? obj.Clone() : obj;
            var again = resource.Strategy.Allocate(request, candidate, null);
            var errors = ObjectRules.ValidateCreate(candidate, resource.Definition);
            resource.Strategy.Validate(request, candidate, null, errors);
            Demand(request, candidate, errors);
            ObjectWarnings.Report(candidate, null, resource.Definition, request.Warn);
            admitted = admitted with { Object = candidate, Name = candidate.Metadata.Name ?? "" };
            admitted.SideEffects.Clear();
            await admission.ValidateAsync(admitted, request.Cancelled);
            if (!string.IsNullOrEmpty(candidate.Metadata.ResourceVersion))
            {
                throw new ApiStatusException(ApiStatus.BadRequest("resourceVersion should not be set on objects to be created"));
            }

            var changes = new ChangeSet(root);
            var bytes = await resource.ToStoredAsync(candidate, request.Cancelled);
            room.Demand(request, admitted.Name, bytes.Length);
            reserve.Demand(request, admitted.Name, bytes.Length, 0);
            changes.Create(key, bytes);
            changes.Claim([], resource.Strategy.Claims(candidate));
            changes.AddRange(admitted.SideEffects);
            DemandFits(request, candidate, changes);
            if (request.DryRun)
            {
                return (await store.GetAsync(key, null, request.Cancelled)).Entry is null
                    ? new WriteResult(resource.Strategy.AsCreated(resource.AsRead(candidate, bytes)), IsCreated: true)
                    : null;
            }

            var outcome = await commits.CommitAsync(request, changes);
            if (outcome.Succeeded)
            {
                return Written(resource, candidate, bytes, outcome.Revision, isCreated: true);
            }

            if (outcome.Current[0] is not null)
            {
                return null;
            }

            await DemandAnotherAttemptAsync(request, candidate, changes, outcome, again);
        }
    }

    /// <summary>Changes an object, or creates it where the kind allows that.</summary>
    /// <param name="request">The request.</param>
    /// <param name="name">Name of the object.</param>
    /// <param name="change">What the request makes of it.</param>
    /// <returns>The object as stored, and whether it was created.</returns>
    /// <exception cref="ApiStatusException">The change is refused or was computed from an older version.</exception>
    public async Task<WriteResult> UpdateAsync(WriteRequest request, string name, ObjectChange change)
    {
        var attempt = await FirstAttemptAsync(request, name);
        while (true)
        {
            try
            {
                if (await TryUpdateAsync(request, name, attempt, change) is { } done)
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

    private async Task<WriteResult?> TryUpdateAsync(WriteRequest request, string name, Attempt attempt, ObjectChange change)
    {
        var resource = request.Resource;
        var old = attempt.Entry is null ? null : await ReadAsync(request, attempt.Entry);
        var obj = await change(old);
        if (old is null)
        {
            if (request.Info.Subresource.Length > 0 || !resource.Definition.AllowCreateOnUpdate && request.Info.Verb != "patch")
            {
                throw new ApiStatusException(ApiStatus.NotFound(resource.Definition.GroupResource, name));
            }

            // A UID is a precondition, so a stale copy cannot bring a deleted object back.
            if (obj.Metadata.Uid is { Length: > 0 } uid && request.Info.Verb != "patch")
            {
                throw new ApiStatusException(ApiStatus.PreconditionFailed(resource.Definition.GroupResource, name, "UID", uid, ""));
            }

            // The right to change what is there is no right to make what is not.
            await AdditionalRights.DemandAsync(request.Http, request.Info with { Verb = "create" }, request.User);
            (obj.Metadata.Name, obj.Metadata.ResourceVersion) = (name, null);
            Initialize(request, obj);

            // Where somebody was faster it is from here on an update of theirs.
            return await TryCreateAsync(request, obj);
        }

        ObjectRules.CheckDepth(obj);
        CheckVersion(request, name, obj, old);
        KeepMetadata(request, obj, old);
        ObjectRules.ApplyDefaults(obj, resource.Definition);
        await TrackFieldsAsync(request, obj, old);
        var admitted = Admit(request, AdmissionOperation.Update, obj, old);
        await admission.MutateAsync(admitted, request.Cancelled);
        ObjectRules.ApplyDefaults(obj, resource.Definition);
        if (request.Info.Subresource.Length == 0)
        {
            GatedProjections.Drop(obj, old, resource.Definition, FeatureGates);
            resource.Strategy.PrepareForUpdate(request, obj, old);
        }

        CountGeneration(request, obj, old);
        var again = resource.Strategy.Allocate(request, obj, old);
        var errors = ObjectRules.ValidateUpdate(obj, old, resource.Definition, request.Info.Subresource, request.Warn);
        resource.Strategy.Validate(request, obj, old, errors);
        Demand(request, obj, errors);
        ServerSideApply.KeepTimes(old, obj);
        if (request.Info.Subresource.Length == 0)
        {
            ObjectWarnings.Report(obj, old, resource.Definition, request.Warn);
        }

        await admission.ValidateAsync(admitted, request.Cancelled);
        return await CommitUpdateAsync(request, attempt.Entry!, attempt.IsFresh, obj, old, admitted, again);
    }

    /// <summary>Stores the new version; null when another change came first, or may have, or when another attempt may choose what is free (<paramref name="again"/>).</summary>
    private async Task<WriteResult?> CommitUpdateAsync(
        WriteRequest request, StoredEntry entry, bool fresh, ApiDocument obj, ApiDocument old, AdmissionRequest admitted, bool again)
    {
        var strategy = request.Resource.Strategy;
        var bytes = await request.Resource.ToStoredAsync(obj, request.Cancelled);
        old.Metadata.ResourceVersion = null;
        var remove = obj.Metadata.IsTerminating && !strategy.BlocksDeletion(obj) && obj.Metadata.DeletionGracePeriodSeconds is null or 0;
        if (request.DryRun || (!remove && !entry.IsOutdated && ApiDocument.DeepEquals(obj, old) && request.Resource.IsInStorageVersion(entry.Value.Span)))
        {
            // Nothing would be compared by a commit, so only the store's own version can answer.
            return fresh ? Written(request.Resource, obj, bytes, entry.ModRevision, isCreated: false) : null;
        }

        var changes = new ChangeSet(root);
        if (remove)
        {
            changes.Delete(entry.Key, entry.ModRevision);
            changes.Claim(strategy.Claims(old), []);
            await KeepCopyAsync(request, entry, old, isFinal: true, changes);
        }
        else
        {
            room.Demand(request, admitted.Name, bytes.Length - entry.Value.Length);

            // Taking a finalizer away is a part of deleting.
            if (!old.Metadata.IsTerminating || old.Metadata.Finalizers.Count <= obj.Metadata.Finalizers.Count)
            {
                reserve.Demand(request, admitted.Name, bytes.Length, entry.Value.Length);
            }

            changes.Update(entry.Key, bytes, entry.ModRevision);
            changes.Claim(strategy.Claims(old), strategy.Claims(obj));
        }

        changes.AddRange(admitted.SideEffects);
        DemandFits(request, obj, changes);
        var outcome = await commits.CommitAsync(request, changes);
        if (outcome.Succeeded)
        {
            return Written(request.Resource, obj, bytes, outcome.Revision, isCreated: false);
        }

        if (outcome.Current[0]?.ModRevision == entry.ModRevision)
        {
            await DemandAnotherAttemptAsync(request, obj, changes, outcome, again);
        }

        return null;
    }

    /// <summary>The object in an entry, in the served version, with its resourceVersion.</summary>
    private static ValueTask<ApiDocument> ReadAsync(WriteRequest request, StoredEntry entry) => request.Resource.ToServedAsync(Read(request.Resource, entry), request.Cancelled);

    /// <summary>The object in an entry, as it is stored, with its resourceVersion.</summary>
    /// <exception cref="ApiStatusException">Nobody can read it.</exception>
    private static ApiDocument Read(RegisteredResource resource, StoredEntry entry)
    {
        var fault = entry.Unreadable;
        try
        {
            if (fault is null)
            {
                return WithVersion(ApiDocument.Parse(entry.Value.Span), entry.ModRevision);
            }
        }
        catch (ApiDocumentException)
        {
            fault = "its stored value is not an object";
        }

        throw new ApiStatusException(ApiStatus.CorruptObject(resource.Definition.GroupResource, resource.Stored.ParseKey(entry.Key).Name, fault));
    }

    private static WriteResult Written(RegisteredResource resource, ApiDocument obj, byte[] stored, Revision revision, bool isCreated)
    {
        var read = resource.AsRead(obj, stored);
        var response = isCreated ? resource.Strategy.AsCreated(read) : read;
        var isAsStored = resource.Converter is null && ReferenceEquals(response, obj);
        return new WriteResult(WithVersion(response, revision), isCreated, isAsStored ? stored : null);
    }

    private static ApiDocument WithVersion(ApiDocument obj, Revision revision)
    {
        obj.Metadata.ResourceVersion = revision.Value.ToString(CultureInfo.InvariantCulture);
        return obj;
    }

    private static void Demand(WriteRequest request, ApiDocument obj, List<FieldError> errors)
    {
        if (errors.Count > 0)
        {
            var stored = request.Resource.Definition.StorageKind;
            throw new ApiStatusException(ApiStatus.Invalid(new(stored.Group, stored.Kind), obj.Metadata.Name ?? "", errors));
        }
    }

    private static void DemandFits(WriteRequest request, ApiDocument obj, ChangeSet changes)
    {
        if (changes.TooMany() is { } error)
        {
            Demand(request, obj, [error]);
        }
    }

    /// <summary>After a commit that failed although the object itself was as expected: something it claims is taken.</summary>
    /// <exception cref="ApiStatusException">The client itself asked for what is taken.</exception>
    private async ValueTask DemandAnotherAttemptAsync(WriteRequest request, ApiDocument obj, ChangeSet changes, CommitResult outcome, bool again)
    {
        if (changes.FirstTaken(outcome) is { } claim && !(again && await request.Taken.AddAsync(claim, store, root, request.Cancelled)))
        {
            throw new ApiStatusException(ApiStatus.Invalid(request.Resource.Definition.GroupKind, obj.Metadata.Name ?? "", [claim.Taken]));
        }
    }

    private static AdmissionRequest Admit(WriteRequest request, AdmissionOperation operation, ApiDocument? obj, ApiDocument? old) => new()
    {
        Operation = operation,
        Resource = request.Resource.Definition,
        Subresource = request.Info.Subresource,
        Namespace = request.Namespace,
        Name = (obj ?? old)?.Metadata.Name ?? "",
        User = request.User,
        IsImpersonated = RequestContext.Of(request.Http).Impersonator is not null,
        UserAgent = request.Http.Request.Headers.UserAgent.ToString(),
        Object = obj,
        OldObject = old,
        DryRun = request.DryRun,
        Authorizer = RequestContext.Of(request.Http).Authorizer,
        Warn = request.Warn,
        Annotate = RequestContext.Of(request.Http).Annotate,
        Options = () => QueryOptions.Of(request.Http.Request.Query, "fieldManager", "fieldValidation"),
        View = request.View,
    };

    /// <summary>Asks webhooks and policies about a request that stores nothing. What they would change in its object is not taken.</summary>
    public async Task AdmitAsync(WriteRequest request, AdmissionOperation operation, ApiDocument obj)
    {
        var admitted = Admit(request, operation, obj, null) with { Name = request.Info.Name, DryRun = false };
        await admission.Configured.MutateAsync(admitted with { Object = obj.Clone() }, request.Cancelled);
        await admission.Configured.ValidateAsync(admitted, request.Cancelled);
    }

    private void InitializeMetadata(WriteRequest request, ApiDocument obj)
    {
        var metadata = obj.Metadata;

        metadata.Namespace = request.Namespace;
        metadata.Uid = newUid().ToString();
        metadata.CreationTimestamp = time.GetUtcNow();
        metadata.DeletionTimestamp = null;
        metadata.DeletionGracePeriodSeconds = null;
        metadata.Node!.Remove("selfLink");
        metadata.Generation = request.Resource.Definition.TracksGeneration || request.Resource.Definition.IsCustom ? 1 : metadata.Generation;
    }

    private static void CheckVersion(WriteRequest request, string name, ApiDocument obj, ApiDocument old)
    {
        var resource = request.Resource.Definition.GroupResource;
        var otherUid = obj.Metadata.Uid is { Length: > 0 } uid && uid != old.Metadata.Uid ? uid : null;
        if (otherUid is not null && request.Info.Verb != "patch")
        {
            throw new ApiStatusException(ApiStatus.PreconditionFailed(resource, name, "UID", otherUid, old.Metadata.Uid ?? ""));
        }

        var version = obj.Metadata.ResourceVersion;
        if (string.IsNullOrEmpty(version) || version == "0")
        {
            if (!request.Resource.Definition.AllowUnconditionalUpdate && request.Info is { Verb: "update", Subresource: not "scale" })
            {
                var error = FieldError.Invalid(FieldPath.Of("metadata", "resourceVersion"), 0, "must be specified for an update");
                throw new ApiStatusException(ApiStatus.Invalid(new(resource.Group, resource.Resource), name, [error]));
            }
        }
        else if (version != old.Metadata.ResourceVersion)
        {
            throw new ApiStatusException(ApiStatus.ObjectModified(resource, name));
        }

        if (otherUid is not null)
        {
            // In a patch it is no precondition but a change. Kubernetes checks metadata twice.
            var changed = FieldError.Invalid(FieldPath.Of("metadata", "uid"), otherUid, "field is immutable");
            Demand(request, old, [changed, changed]);
        }
    }

    private static void KeepMetadata(WriteRequest request, ApiDocument obj, ApiDocument old)
    {
        var metadata = obj.Metadata;
        metadata.Name ??= old.Metadata.Name;
        metadata.Namespace = old.Metadata.Namespace;
        metadata.Uid = old.Metadata.Uid;
        metadata.CreationTimestamp = old.Metadata.CreationTimestamp;
        metadata.DeletionTimestamp = old.Metadata.DeletionTimestamp;
        metadata.DeletionGracePeriodSeconds = old.Metadata.DeletionGracePeriodSeconds;
        metadata.GenerateName = old.Metadata.GenerateName;
        metadata.Generation = old.Metadata.Generation;
        metadata.Node!.Remove("selfLink");

        // After an apply no owners mean that the last one has given up its last field.
        if (!request.IsApply)
        {
            metadata.ManagedFields ??= (ApiArray?)old.Metadata.ManagedFields?.DeepClone();
        }
    }

    /// <summary>An apply has said already who owns what.</summary>
    private ValueTask TrackFieldsAsync(WriteRequest request, ApiDocument obj, ApiDocument old) =>
        !request.IsApply && request.Info.Subresource != "binding" && (old.Metadata.ManagedFields is not null || obj.Metadata.ManagedFields is not null)
            ? FieldOwners.TrackUpdateAsync(request, old, obj, time)
            : default;

    /// <summary>A status never asks for anything new, whatever annotations come with it.</summary>
    private static void CountGeneration(WriteRequest request, ApiDocument obj, ApiDocument old)
    {
        var resource = request.Resource;
        if (request.Info.Subresource != "status" && (resource.Definition.TracksGeneration || resource.Definition.IsCustom) && (resource.Strategy.IsNewGeneration(obj, old) || (!resource.Definition.HasStatus && !ApiNode.DeepEquals(obj["status"], old["status"]))))
        {
            obj.Metadata.Generation = old.Metadata.Generation + 1;
        }
    }
}
