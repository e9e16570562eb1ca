namespace Trireme.Api;

/// <summary>Who is asked to sign a CertificateSigningRequest.</summary>
/// <remarks>https://kubernetes.io/docs/reference/access-authn-authz/certificate-signing-requests/#kubernetes-signers</remarks>
public static class WellKnownSigners
{
    /// <summary>Certificates by which people and programs prove themselves to API servers.</summary>
    public const string Client = "kubernetes.io/kube-apiserver-client";

    /// <summary>Certificates by which a node proves itself to API servers.</summary>
    public const string KubeletClient = "kubernetes.io/kube-apiserver-client-kubelet";

    /// <summary>Certificates with which a kubelet serves.</summary>
    public const string KubeletServing = "kubernetes.io/kubelet-serving";

    /// <summary>The API servers' serving certificates. It only names a trust bundle, and signs no requests.</summary>
    public const string ApiServerServing = "kubernetes.io/kube-apiserver-serving";
}
