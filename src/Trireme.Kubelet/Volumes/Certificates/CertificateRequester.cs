using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Kubelet.Volumes.Certificates;

/// <summary>Creates one PodCertificateRequest with a new key, and waits for the signer.</summary>
internal sealed class CertificateRequester(IApiClient client, TimeProvider time)
{
    private static readonly TimeSpan s_reconnectDelay = TimeSpan.FromSeconds(2);

    /// <summary>Null if the request was deleted unanswered.</summary>
    /// <exception cref="VolumeException">The signer denied or failed the request.</exception>
    public async Task<PodCredential?> RequestAsync(
        Pod pod,
        PodCertificateProjection source,
        CancellationToken cancellationToken
    )
    {
        var account = await client.GetAsync<ServiceAccount>(
            pod.Namespace(),
            pod.Spec!.ServiceAccountName ?? "default",
            cancellationToken
        );
        var node = await client.GetAsync<Node>(null, pod.Spec.NodeName!, cancellationToken);
        var key = PodKey.Generate(source.KeyType);
        var request = new PodCertificateRequest
        {
            Metadata = new()
            {
                Namespace = pod.Namespace(),
                GenerateName = "req-",
                OwnerReferences =
                [
                    new()
                    {
                        ApiVersion = "v1",
                        Kind = "Pod",
                        Name = pod.Name(),
                        Uid = pod.Uid(),
                    },
                ],
            },
            Spec = new()
            {
                SignerName = source.SignerName,
                PodName = pod.Name(),
                PodUID = pod.Uid(),
                ServiceAccountName = account.Metadata.Name,
                ServiceAccountUID = account.Metadata.Uid,
                NodeName = node.Metadata.Name,
                NodeUID = node.Metadata.Uid,
                MaxExpirationSeconds = source.MaxExpirationSeconds,
                StubPKCS10Request = key.Request,
                UnverifiedUserAnnotations = source.UserAnnotations,
            },
        };
        request = await client.CreateAsync(request, cancellationToken);
        return await WaitForAnswerAsync(request, cancellationToken) switch
        {
            { Conditions: [{ Type: "Issued" }], BeginRefreshAt: { } refresh, NotAfter: { } end } issued => new(
                key.Pem,
                string.Concat(PemBlocks.Of(issued.CertificateChain)),
                refresh,
                end
            ),
            { Conditions: [var refusal, ..] } => throw new VolumeException(
                $"PodCertificateRequest {request.Metadata.Name} is {refusal.Type} ({refusal.Reason}): {refusal.Message}"
            ),
            _ => null,
        };
    }

    private async Task<PodCertificateRequestStatus?> WaitForAnswerAsync(
        PodCertificateRequest request,
        CancellationToken cancellationToken
    )
    {
        var metadata = request.Metadata;
        var options = new ListOptions
        {
            FieldSelector = $"metadata.name={metadata.Name},spec.nodeName={request.Spec!.NodeName}",
        };
        while (true)
        {
            try
            {
                var list = await client.ListAsync<PodCertificateRequest>(
                    metadata.Namespace,
                    options,
                    cancellationToken
                );
                var current = list.Items.FirstOrDefault(item => item.Metadata.Uid == metadata.Uid);
                if (current is null or { Status.Conditions.Count: > 0 })
                {
                    return current?.Status;
                }

                var since = options with { ResourceVersion = list.Metadata.ResourceVersion };
                await foreach (
                    var change in client.WatchAsync<PodCertificateRequest>(metadata.Namespace, since, cancellationToken)
                )
                {
                    if (change is { Type: WatchEventType.Deleted } or { Object.Status.Conditions.Count: > 0 })
                    {
                        return change.Object.Status;
                    }
                }
            }
            catch (Exception e) when (e is ApiUnavailableException or ApiException { IsExpired: true })
            {
                // The request outlives an API server, so keep its key and look again.
            }

            await Task.Delay(s_reconnectDelay, time, cancellationToken);
        }
    }
}
