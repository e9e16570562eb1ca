using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Revisions;

/// <summary>The revisions of a StatefulSet or DaemonSet: every pod template that it has had, each a ControllerRevision. <c>kubectl rollout history</c> and <c>undo</c> read them.</summary>
/// <remarks>
/// A template is known by its content, so that one that comes back is the same revision with a new number, and its pods need not be replaced. Safe to
/// repeat from any point: the name follows from the content, so that whoever takes over finds what was made already.
/// </remarks>
internal sealed class RevisionHistory
{
    /// <summary>Label of a pod: the revision that it was made from.</summary>
    public const string PodLabel = Api.WellKnownLabels.ControllerRevisionHash;

    // The longest name there may be, less the hash and its dash.
    private const int MaxPrefix = 223;

    private readonly IApiClient _client;
    private readonly ISharedInformer<ControllerRevision> _revisions;
    private readonly ControllerRefManager _refs;
    private readonly string _hashLabel;

    /// <param name="client">Writes.</param>
    /// <param name="revisions">All revisions there are.</param>
    /// <param name="hashLabel">Label of a revision for the hash in its name.</param>
    /// <param name="kind">Kind of the owners.</param>
    /// <param name="changed">Told of an owner whose revisions came, changed or went.</param>
    public RevisionHistory(IApiClient client, ISharedInformer<ControllerRevision> revisions, string hashLabel, string kind, Action<NamespacedName> changed)
    {
        (_client, _revisions, _hashLabel) = (client, revisions, hashLabel);
        _refs = new ControllerRefManager(client);
        ControllerRefManager.AddIndex(revisions);
        revisions.AddEventHandler(new ResourceEventHandler<ControllerRevision>(TellOwner, (_, now) => TellOwner(now), TellOwner));

        void TellOwner(ControllerRevision revision)
        {
            if (OwnerReferences.ControllerOf(revision) is { Name: { } name } owner && owner.Kind == kind)
            {
                changed(new NamespacedName(revision.Metadata.Namespace ?? "", name));
            }
        }
    }

    /// <summary>The revision of a template, which is the newest from now on: found by its content, or made. Adopts and releases revisions first.</summary>
    /// <param name="owner">Whose template it is.</param>
    /// <param name="selector">Which labels its revisions have.</param>
    /// <param name="template">The template.</param>
    /// <param name="collisionCount">How often a name was taken already, as the owner's status says.</param>
    /// <param name="cancellationToken">Ends the requests.</param>
    /// <returns>The revision, those that were there before, oldest first, and the new count of collisions, which belongs into the status.</returns>
    public async Task<(ControllerRevision Revision, IReadOnlyList<ControllerRevision> History, int? CollisionCount)> NumberAsync<TOwner>(
        TOwner owner, LabelRequirements selector, PodTemplateSpec template, int? collisionCount, CancellationToken cancellationToken)
        where TOwner : class, IKubernetesObject<TOwner>
    {
        var history = Sort(await _refs.ClaimAsync(owner, selector, _revisions.Indexer, cancellationToken));
        if (history.Count > 0 && TemplatePatch.Restores(history[^1], template))
        {
            return (history[^1], history, collisionCount);
        }

        // The template is new, or back again. That is rare, and a cache that lags would give a number twice.
        var options = new ListOptions { LabelSelector = selector.ToString() };
        var all = await _client.Confirmed().ListAsync<ControllerRevision>(owner.Metadata.Namespace, options, cancellationToken);
        history = Sort(all.Items.Where(r => OwnerReferences.IsControlledBy(r, owner)));
        var number = history.Count == 0 ? 1 : history[^1].Revision + 1;
        if (history.FindLast(r => TemplatePatch.Restores(r, template)) is { } known)
        {
            if (known != history[^1])
            {
                // Rolled back to.
                known = known.Clone();
                known.Revision = number;
                known = await _client.UpdateAsync(known, cancellationToken);
            }

            return (known, history, collisionCount);
        }

        while (true)
        {
            var wanted = Make(owner, template, number, collisionCount);
            try
            {
                return (await _client.CreateAsync(wanted, cancellationToken), history, collisionCount);
            }
            catch (ApiException e) when (e.IsAlreadyExists)
            {
                var existing = await _client.FindAsync<ControllerRevision>(wanted.Metadata.Namespace, wanted.Metadata.Name!, cancellationToken);
                if (existing is not null && (OwnerReferences.ControllerOf(existing)?.Uid ?? owner.Metadata.Uid) == owner.Metadata.Uid && TemplatePatch.Restores(existing, template))
                {
                    // An orphan that the cache does not show as one yet: taken for another's it would cost all the pods that came with it.
                    return (existing, history, collisionCount);
                }

                // Another template has the same hash, or another owner the same name and template.
                collisionCount = (collisionCount ?? 0) + 1;
            }
        }
    }

    /// <summary>Removes the oldest revisions beyond the limit; those that are alive are not counted.</summary>
    /// <param name="history">From <see cref="NumberAsync"/>.</param>
    /// <param name="isAlive">Whether a revision is asked for, or has pods.</param>
    /// <param name="limit">The owner's <c>revisionHistoryLimit</c>; a negative one keeps all.</param>
    /// <param name="cancellationToken">Ends the requests.</param>
    public async Task TruncateAsync(IEnumerable<ControllerRevision> history, Predicate<ControllerRevision> isAlive, int? limit, CancellationToken cancellationToken)
    {
        var idle = history.Where(r => r.Metadata.DeletionTimestamp is null && !isAlive(r)).ToList();
        var kept = limit ?? 10;
        foreach (var old in idle.Take(kept < 0 ? 0 : Math.Max(0, idle.Count - kept)))
        {
            await _client.DeleteAsync<ControllerRevision>(old.Metadata.Namespace, old.Metadata.Name!, new DeleteRequest(PreconditionUid: old.Metadata.Uid), cancellationToken);
        }
    }

    private static List<ControllerRevision> Sort(IEnumerable<ControllerRevision> revisions) =>
        [.. revisions.OrderBy(r => r.Revision).ThenBy(r => r.Metadata.CreationTimestamp).ThenBy(r => r.Metadata.Name, StringComparer.Ordinal)];

    private ControllerRevision Make(IKubernetesObject owner, PodTemplateSpec template, long number, int? collisionCount)
    {
        var hash = SafeNames.Encode(CanonicalJson.Hash(CanonicalJson.Of(template), collisionCount));
        var prefix = owner.Metadata.Name!;
        return new ControllerRevision
        {
            Metadata = new ObjectMeta
            {
                Namespace = owner.Metadata.Namespace,
                Name = $"{(prefix.Length > MaxPrefix ? prefix[..MaxPrefix] : prefix)}-{hash}",
                Labels = new Dictionary<string, string>(template.Metadata?.Labels ?? []) { [_hashLabel] = hash },

                // Among them the cause of the change, which the history shows.
                Annotations = owner.Metadata.Annotations,
                OwnerReferences = [OwnerReferences.ToController(owner)],
            },
            Data = TemplatePatch.Of(template),
            Revision = number,
        };
    }
}
