using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;

namespace Trireme.Volumes.Controllers;

/// <summary>Delays the deletion of a claim until its clones are bound or deleted.</summary>
internal sealed class CloneProtector : Reconciler<PersistentVolumeClaim>
{
    public const string Finalizer = $"{ReplicatedStorage.Driver}/clone-source";

    private const string BySource = "clone-source";

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(15);

    private readonly IIndexer<PersistentVolumeClaim> _claims;

    public CloneProtector(VolumeContext context)
        : base(context, context.Informers)
    {
        _claims = context.Informers.For<PersistentVolumeClaim>().Indexer;
        _claims.AddIndex(BySource, static claim => AwaitedSource(claim) is { } source ? [source] : []);
        Watch<PersistentVolumeClaim>(context.Informers, EnqueueSource);
    }

    protected override string FailureReason => "CloneProtectionFailed";

    internal override async Task<TimeSpan?> ReconcileAsync(
        PersistentVolumeClaim cached,
        CancellationToken cancellationToken
    )
    {
        var key = $"{cached.Metadata.Namespace}/{cached.Metadata.Name}";
        if (cached.Metadata.DeletionTimestamp is null)
        {
            await Client.SetFinalizerAsync(
                cached,
                Finalizer,
                _claims.ByIndex(BySource, key).Count > 0,
                cancellationToken
            );
            return null;
        }

        if (!cached.HasFinalizer(Finalizer))
        {
            return null;
        }

        // The finalizer cannot be added again, so the cache is not enough.
        var claims = await Client.ListAsync<PersistentVolumeClaim>(cached.Metadata.Namespace, null, cancellationToken);
        if (claims.Items.FirstOrDefault(claim => AwaitedSource(claim) == key) is { } clone)
        {
            var message = $"Waiting until claim {clone.Metadata.Name} is cloned from this one, or deleted";
            Context.Events.Event(cached, "Normal", "ClaimDeletePending", message);
            return s_pollInterval;
        }

        await Client.SetFinalizerAsync(cached, Finalizer, false, cancellationToken);
        return null;
    }

    private static string? AwaitedSource(PersistentVolumeClaim claim) =>
        Provisioner.IsWanted(claim) && DataSource.ClaimOf(claim) is { } name
            ? $"{claim.Metadata.Namespace}/{name}"
            : null;

    private void EnqueueSource(PersistentVolumeClaim claim)
    {
        if (DataSource.ClaimOf(claim) is { } source)
        {
            Enqueue(claim.Metadata.Namespace, source);
        }
    }
}
