using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.CertificateSigning;

/// <summary>Deletes old PodCertificateRequests. A kubelet that is still waiting makes a new one.</summary>
internal sealed class PodCertificateRequestCleaner : Controller
{
    private static readonly TimeSpan s_lifetime = TimeSpan.FromMinutes(15);
    private readonly ISharedInformer<PodCertificateRequest> _requests;

    public PodCertificateRequestCleaner(ControllerContext context)
        : base("podcertificaterequest-cleaner-controller", context, 1)
    {
        _requests = context.Informers.For<PodCertificateRequest>();
        _requests.AddEventHandler(new(Enqueue, (_, now) => Enqueue(now)));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        if (
            _requests.Indexer.Get(key.Namespace, key.Name)?.Metadata
            is not { CreationTimestamp: { } created, DeletionTimestamp: null } metadata
        )
        {
            return ReconcileResult.Done;
        }

        var left = created + s_lifetime - Time.GetUtcNow();
        if (left > TimeSpan.Zero)
        {
            return ReconcileResult.After(left);
        }

        await Client.DeleteAsync<PodCertificateRequest>(
            key.Namespace,
            key.Name,
            new(PreconditionUid: metadata.Uid),
            cancellationToken
        );
        return ReconcileResult.Done;
    }
}
