using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Authorization.V1;
using Trireme.Api.Models.Certificates.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.CertificateSigning;

/// <summary>Approves and signs the certificates by which machines join and nodes renew themselves; removes requests that are settled.</summary>
/// <remarks>
/// Client certificates are approved if the asker may create <c>certificatesigningrequests/nodeclient</c> (a bootstrap token) or
/// <c>/selfnodeclient</c> (the node itself), as upstream; a token for joining gets none of a node that another machine is, or may become
/// (<see cref="NodeNames"/>). Serving certificates are approved, which upstream leaves to an administrator, if a node asks for what is its own alone
/// (<see cref="ServingNames"/>).
/// What an administrator approved for these two is signed, and so are approved requests for other clients of the API (<see cref="ClientRequest"/>). Other
/// signers are left to others.
/// </remarks>
internal sealed class CertificateSigningController : Controller
{
    private const string NameTaken = "NameTaken";

    // The clock of the machine may be behind ours.
    private static readonly TimeSpan s_skew = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_keepIssued = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_keepPending = TimeSpan.FromHours(24);
    private static readonly TimeSpan s_cleanPeriod = TimeSpan.FromMinutes(10);

    // A Node may have been deleted right before its successor joins; its name is free a moment later.
    private static readonly TimeSpan s_releasePatience = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_releaseRetry = TimeSpan.FromMilliseconds(500);

    private readonly ISharedInformer<CertificateSigningRequest> _requests;
    private readonly ISharedInformer<Node> _nodes;
    private readonly ServingNames _servingNames;
    private readonly NodeNames _nodeNames;
    private readonly string _certificateFile;
    private readonly string _keyFile;

    public CertificateSigningController(ControllerContext context)
        : base("certificatesigningrequest-signing-controller", context, 2)
    {
        _certificateFile = context.Options.ClusterSigningCertFile ?? throw new ArgumentException("ClusterSigningCertFile is not set", nameof(context));
        _keyFile = context.Options.ClusterSigningKeyFile ?? throw new ArgumentException("ClusterSigningKeyFile is not set", nameof(context));
        _requests = context.Informers.For<CertificateSigningRequest>();
        _nodes = context.Informers.For<Node>();
        _servingNames = new ServingNames(_nodes, context.Informers.For<Api.Models.Core.V1.Endpoints>(), context.Informers.For<Api.Models.Networking.V1.ServiceCIDR>(), context.Options);
        _nodeNames = new NodeNames(Client);
        _requests.AddEventHandler(new ResourceEventHandler<CertificateSigningRequest>(Enqueue, (_, now) => Enqueue(now)));
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(
            null,
            OnNodeUpdated,
            node => Queue.Add(NodeNames.RecordOf(node.Metadata.Name!))));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        // Requests have no namespace; this is the name of a node that was deleted. Should its machine register again, the Node itself keeps others away.
        if (!string.IsNullOrEmpty(key.Namespace))
        {
            await _nodeNames.ReleaseAsync(key, cancellationToken);
            return ReconcileResult.Done;
        }

        if (_requests.Indexer.Get(null, key.Name) is not { } cached
            || cached.Spec?.SignerName is not (WellKnownSigners.KubeletClient or WellKnownSigners.KubeletServing or WellKnownSigners.Client)
            || cached.Status?.Certificate is { Length: > 0 }
            || Has(cached, "Denied") || Has(cached, "Failed"))
        {
            return ReconcileResult.Done;
        }

        if (cached.Spec.SignerName == WellKnownSigners.Client)
        {
            if (Has(cached, "Approved"))
            {
                var (asked, why) = ClientRequest.Read(cached.Spec);
                await SettleAsync(cached, asked, why, cancellationToken);
            }

            return ReconcileResult.Done;
        }

        var (request, refusal) = NodeRequest.Read(cached.Spec);
        if (!Has(cached, "Approved"))
        {
            if (request is not null && await JudgeAsync(cached, request, cancellationToken) is { } verdict)
            {
                if (verdict.Reason == NameTaken && Time.GetUtcNow() - cached.Metadata.CreationTimestamp < s_releasePatience)
                {
                    return new ReconcileResult(s_releaseRetry);
                }

                await ConcludeAsync(cached, verdict, cancellationToken);
            }

            // Otherwise a person may still approve it.
            return ReconcileResult.Done;
        }

        await SettleAsync(cached, request?.Request, refusal, cancellationToken);
        return ReconcileResult.Done;
    }

    protected override Task RunBackgroundAsync(CancellationToken cancellationToken) => EveryAsync(s_cleanPeriod, CleanAsync, cancellationToken);

    private void OnNodeUpdated(Node old, Node now)
    {
        if (!AddressesOf(old).SequenceEqual(AddressesOf(now)))
        {
            EnqueueServingRequests();
        }

        static IEnumerable<(string?, string?)> AddressesOf(Node node) =>
            (node.Status?.Addresses ?? []).Select(address => (address.Type, address.Address));
    }

    // A request can arrive before its node lists the address, or before another node has given it up.
    private void EnqueueServingRequests()
    {
        foreach (var request in _requests.Indexer.List())
        {
            if (request.Spec?.SignerName == WellKnownSigners.KubeletServing && !Has(request, "Approved"))
            {
                Enqueue(request);
            }
        }
    }

    /// <summary>Signs an approved request, or says why not.</summary>
    private async Task SettleAsync(CertificateSigningRequest approved, CertificateRequest? request, string? refusal, CancellationToken cancellationToken)
    {
        var changed = approved.Clone();
        if (request is null)
        {
            changed.Status!.Conditions!.Add(Condition("Failed", "SignerValidationFailure", refusal!));
        }
        else
        {
            changed.Status!.Certificate = Encoding.UTF8.GetBytes(await SignAsync(request, approved.Spec!.ExpirationSeconds, cancellationToken));
            Logger.LogInformation("Signed certificate of {Subject} for {Signer}", request.SubjectName.Name, approved.Spec.SignerName);
        }

        await Client.UpdateStatusAsync(changed, cancellationToken);
    }

    /// <summary>Approves or denies a request; null leaves it to a person.</summary>
    private async Task<CertificateSigningRequestCondition?> JudgeAsync(CertificateSigningRequest asked, NodeRequest request, CancellationToken cancellationToken)
    {
        var spec = asked.Spec!;
        if (spec.SignerName == WellKnownSigners.KubeletServing)
        {
            if (spec.Groups?.Contains(WellKnownUsers.Nodes) != true)
            {
                return null;
            }

            if (_servingNames.WhyNot(request) is { } reason)
            {
                Logger.LogWarning("The serving certificate request of {Node} needs manual approval: {Reason}", request.Node, reason);
                return null;
            }

            return Condition("Approved", "AutoApproved", "Auto approving kubelet serving certificate for the node's own names and addresses.");
        }

        var itself = spec.Username == WellKnownUsers.NodePrefix + request.Node;
        if (!(itself && await MayAsync(spec, "selfnodeclient", cancellationToken)) && !await MayAsync(spec, "nodeclient", cancellationToken))
        {
            return null;
        }

        if (NameRules.Dns1123Subdomain(NodeNames.RecordOf(request.Node).Name).Count > 0)
        {
            // No Node can be called so.
            return null;
        }

        // A token lets machines join, not take the place, the pods and the Secrets of one that has, or will.
        var node = _nodes.Indexer.Get(null, request.Node);
        itself = itself || (node is not null
            && await FormerCertificate.ProvesAsync(asked, request, node, await File.ReadAllTextAsync(_certificateFile, cancellationToken), _nodeNames, cancellationToken));
        if (!itself && node?.Status?.NodeInfo?.KubeletVersion is { Length: > 0 })
        {
            return Condition("Denied", "NodeExists", $"Another machine is registered as Node {request.Node}: run 'kubectl delete node {request.Node}' if it was permanently removed.");
        }

        if (!itself && !await _nodeNames.TryTakeAsync(request.Node, request.Request.PublicKey, cancellationToken))
        {
            return Condition("Denied", NameTaken, NodeNames.Complaint(request.Node) + ".");
        }

        return Condition("Approved", "AutoApproved", "Auto approving kubelet client certificate after SubjectAccessReview.");
    }

    private async Task<bool> MayAsync(CertificateSigningRequestSpec spec, string subresource, CancellationToken cancellationToken)
    {
        var review = await Client.CreateAsync(
            new SubjectAccessReview
            {
                Spec = new SubjectAccessReviewSpec
                {
                    User = spec.Username,
                    Uid = spec.Uid,
                    Groups = spec.Groups,
                    Extra = spec.Extra,
                    ResourceAttributes = new ResourceAttributes
                    {
                        Group = "certificates.k8s.io",
                        Version = "*",
                        Resource = "certificatesigningrequests",
                        Verb = "create",
                        Subresource = subresource,
                    },
                },
            },
            cancellationToken);
        return review.Status?.Allowed == true;
    }

    private async Task ConcludeAsync(CertificateSigningRequest request, CertificateSigningRequestCondition verdict, CancellationToken cancellationToken)
    {
        var changed = request.Clone();
        ((changed.Status ??= new CertificateSigningRequestStatus()).Conditions ??= []).Add(verdict);
        var path = CertificateSigningRequest.Resource.Path(null, request.Metadata.Name, "approval");
        using var response = await Client.SendAsync(HttpMethod.Put, path, ModelJson.ToUtf8(changed), "application/json", cancellationToken);
        if (!response.IsSuccessStatusCode)
        {
            throw ApiException.From(response.StatusCode, await response.Content.ReadAsByteArrayAsync(cancellationToken));
        }
    }

    private async Task<string> SignAsync(CertificateRequest request, int? expirationSeconds, CancellationToken cancellationToken)
    {
        // Read each time: a rotated CA signs from then on.
        var (certificatePem, keyPem) = (await File.ReadAllTextAsync(_certificateFile, cancellationToken), await File.ReadAllTextAsync(_keyFile, cancellationToken));
        using var authority = X509Certificate2.CreateFromPem(certificatePem, keyPem);
        var now = Time.GetUtcNow();
        if (now + s_skew < authority.NotBefore || now > authority.NotAfter)
        {
            // The request stays pending and is retried.
            throw new CryptographicException($"Cannot sign certificates: this machine's clock ({now:u}) is outside the validity period of the CA");
        }

        var asked = expirationSeconds is { } seconds ? TimeSpan.FromSeconds(seconds) : Context.Options.ClusterSigningDuration;
        var notAfter = now + (asked < Context.Options.ClusterSigningDuration ? asked : Context.Options.ClusterSigningDuration);
        if (notAfter > authority.NotAfter)
        {
            notAfter = authority.NotAfter;
        }

        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(authority, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        var serial = RandomNumberGenerator.GetBytes(16);
        serial[0] = (byte)((serial[0] & 0x7f) | 0x01); // positive, and without a leading zero byte: RFC 5280, 4.1.2.2
        var notBefore = now - s_skew > authority.NotBefore ? now - s_skew : authority.NotBefore;
        using var ecdsa = authority.GetECDsaPrivateKey();
        using var rsa = ecdsa is null ? authority.GetRSAPrivateKey() : null;
        var generator = ecdsa is not null
            ? X509SignatureGenerator.CreateForECDsa(ecdsa)
            : X509SignatureGenerator.CreateForRSA(rsa!, RSASignaturePadding.Pkcs1);
        using var signed = request.Create(authority.SubjectName, generator, notBefore, notAfter, serial);
        return signed.ExportCertificatePem() + "\n";
    }

    /// <summary>Removes requests that have served: issued, denied and failed ones after an hour, forgotten ones after a day.</summary>
    private async Task CleanAsync(CancellationToken cancellationToken)
    {
        var now = Time.GetUtcNow();
        foreach (var request in _requests.Indexer.List())
        {
            var settled = request.Status?.Certificate is { Length: > 0 } || Has(request, "Denied") || Has(request, "Failed");
            if (now - (request.Metadata.CreationTimestamp ?? now) > (settled ? s_keepIssued : s_keepPending))
            {
                await Client.DeleteAsync<CertificateSigningRequest>(null, request.Metadata.Name!, new DeleteRequest(PreconditionUid: request.Metadata.Uid), cancellationToken);
            }
        }
    }

    private CertificateSigningRequestCondition Condition(string type, string reason, string message) => new()
    {
        Type = type,
        Status = "True",
        Reason = reason,
        Message = message,
        LastUpdateTime = Time.GetUtcNow(),
        LastTransitionTime = Time.GetUtcNow(),
    };

    private static bool Has(CertificateSigningRequest request, string condition) => request.Status?.Conditions?.Exists(c => c.Type == condition && c.Status != "False") == true;
}
