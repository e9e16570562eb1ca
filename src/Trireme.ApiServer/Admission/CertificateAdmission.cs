using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.ApiServer.Admission;

/// <summary>
/// Certificate requests are approved by who may <c>approve</c> for their signer and signed by who may <c>sign</c>, whatever else one may write; and nobody
/// asks for a client certificate of <c>system:masters</c>, nor a node for that of another. A signer's trust bundles are written by who may <c>attest</c> for it.
/// </summary>
/// <remarks>https://kubernetes.io/docs/reference/access-authn-authz/certificate-signing-requests/#authorization</remarks>
internal sealed class CertificateAdmission : IAdmissionPlugin
{
    private const string Group = "certificates.k8s.io";

    private static readonly string[] s_nodeSigners = [WellKnownSigners.KubeletClient, WellKnownSigners.KubeletServing];

    /// <inheritdoc/>
    public string Name => "CertificateApproval,CertificateSigning,CertificateSubjectRestriction,ClusterTrustBundleAttest";

    /// <inheritdoc/>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request is { Resource: { Group: Group, Plural: "clustertrustbundles" }, Object: { } bundle } && bundle.Spec?.GetString("signerName") is { Length: > 0 } attested
            && !IsCollected(bundle, request.OldObject) && !await MayAsync(request, "attest", attested, cancellationToken))
        {
            throw request.Forbidden($"user not permitted to attest for signerName \"{attested}\"");
        }

        if (request.Resource is not { Group: Group, Plural: "certificatesigningrequests" or "podcertificaterequests" } || request.Object is not { } obj)
        {
            return;
        }

        switch (request.Operation, request.Subresource)
        {
            case (AdmissionOperation.Create, "") when request.Resource.Plural == "certificatesigningrequests":
                CheckSubject(request, obj.Spec);
                break;
            case (AdmissionOperation.Update, "approval"):
                await DemandAsync(request, "approve", cancellationToken);
                break;
            case (AdmissionOperation.Update, "status") when !ApiNode.DeepEquals(obj.Status, request.OldObject?.Status):
                await DemandAsync(request, "sign", cancellationToken);
                break;
        }
    }

    private static void CheckSubject(AdmissionRequest request, ApiObject? spec)
    {
        var signer = spec?.GetString("signerName");
        var isOwn = request.User.NodeName is not null && s_nodeSigners.Contains(signer);
        if (signer != WellKnownSigners.Client && !isOwn)
        {
            return;
        }

        try
        {
            var pem = Encoding.ASCII.GetString(Base64Text.Decode(spec!.GetString("request") ?? ""));
            var asked = CertificateRequest.LoadSigningRequestPem(pem, HashAlgorithmName.SHA256, CertificateRequestLoadOptions.SkipSignatureValidation);
            if (!CertificateSubject.TryRead(asked.SubjectName, out var subject, out var problem))
            {
                throw new FormatException(problem);
            }

            if (isOwn && subject.CommonName != request.User.Name)
            {
                throw request.Forbidden($"can only create a node CSR with CN={request.User.Name}");
            }

            if (signer == WellKnownSigners.Client && subject.Organizations.Contains(UserInfo.SystemMasters))
            {
                throw request.Forbidden($"use of {WellKnownSigners.Client} signer with {UserInfo.SystemMasters} group is not allowed");
            }
        }
        catch (Exception e) when (e is FormatException or ArgumentException or CryptographicException or AsnContentException)
        {
            throw request.Forbidden($"failed to parse CSR: {e.Message}");
        }
    }

    /// <summary>Whether nothing changes but what the garbage collector changes. Labels count: bundles are chosen by them.</summary>
    private static bool IsCollected(ApiDocument bundle, ApiDocument? old) => old is not null && ApiNode.DeepEquals(bundle.Spec, old.Spec)
        && ApiNode.DeepEquals(bundle.Metadata.Labels, old.Metadata.Labels) && ApiNode.DeepEquals(bundle.Metadata.Annotations, old.Metadata.Annotations);

    private static async ValueTask DemandAsync(AdmissionRequest request, string verb, CancellationToken cancellationToken)
    {
        var signer = request.OldObject?.Spec?.GetString("signerName") ?? "";
        if (!await MayAsync(request, verb, signer, cancellationToken))
        {
            throw request.Forbidden($"user not permitted to {verb} requests with signerName \"{signer}\"");
        }
    }

    /// <summary>Asks for the right to a verb on the signer, by its name or by that of all signers of its domain.</summary>
    private static async ValueTask<bool> MayAsync(AdmissionRequest request, string verb, string signer, CancellationToken cancellationToken) =>
        request.Authorizer is not { } authorizer || (await authorizer.AuthorizeAsync(Question(request.User, verb, signer), cancellationToken)).IsAllowed
        || (signer.IndexOf('/', StringComparison.Ordinal) is > 0 and var slash
            && (await authorizer.AuthorizeAsync(Question(request.User, verb, signer[..slash] + "/*"), cancellationToken)).IsAllowed);

    private static AuthorizationAttributes Question(UserInfo user, string verb, string signer) => new()
    {
        User = user,
        Verb = verb,
        IsResourceRequest = true,
        Group = Group,
        Version = "*",
        Resource = "signers",
        Name = signer,
    };
}
