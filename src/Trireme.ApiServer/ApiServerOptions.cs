using System.Net;
using Trireme.Api;
using Trireme.ApiServer.Audit;
using Trireme.ApiServer.Authn;

namespace Trireme.ApiServer;

/// <summary>What one API server needs to know; every property is a flag of <c>trireme apiserver</c> of the same meaning.</summary>
public sealed record ApiServerOptions
{
    /// <summary>Addresses to listen on.</summary>
    public IReadOnlyList<IPAddress> BindAddresses { get; init; } = [IPAddress.Any];

    /// <summary>Port to listen on; 0 picks a free one.</summary>
    public int SecurePort { get; init; } = Ports.ApiServer;

    /// <summary>Address under which the rest of the cluster reaches this server; null when it must not be announced.</summary>
    public IPAddress? AdvertiseAddress { get; init; }

    /// <summary>Serving certificate and its chain (PEM); reloaded when replaced.</summary>
    public required string TlsCertificateFile { get; init; }

    public required string TlsPrivateKeyFile { get; init; }

    /// <summary>Authorities of client certificates (PEM); null accepts none.</summary>
    public string? ClientCaFile { get; init; }

    /// <inheritdoc cref="Authn.ClientCertificateAuthenticator.NodeOffSince"/>
    public Func<string, DateTimeOffset?> NodeOffSince { get; init; } = _ => null;

    /// <summary>Lines of <c>token,user,uid,"groups"</c>; null for none.</summary>
    public string? TokenAuthFile { get; init; }

    /// <summary>Kubernetes' <c>AuthenticationConfiguration</c>; followed while the server runs, and need not be there.</summary>
    public string? AuthenticationConfigFile { get; init; }

    /// <summary>Who is asked about tokens of no kind that this server knows; null for nobody.</summary>
    public TokenWebhookOptions? TokenWebhook { get; init; }

    /// <summary>Kubernetes' <c>AuthorizationConfiguration</c>; followed while the server runs. While it is not there, Node and RBAC decide.</summary>
    public string? AuthorizationConfigFile { get; init; }

    /// <summary>Who is sent audit events; null for nobody.</summary>
    public AuditWebhookOptions? AuditWebhook { get; init; }

    /// <summary>Kubernetes' <c>TracingConfiguration</c>; followed while the server runs, and need not be there.</summary>
    public string? TracingConfigFile { get; init; }

    /// <summary>What <c>/flagz</c> shows: the flags that these options were made of, by their names without dashes.</summary>
    public IReadOnlyDictionary<string, string> Flags { get; init; } = new Dictionary<string, string>();

    /// <summary>A <c>Policy</c> of audit.k8s.io; followed while the server runs, and need not be there.</summary>
    public string? AuditPolicyFile { get; init; }

    /// <summary>Keys that service-account tokens are verified with.</summary>
    public IReadOnlyList<string> ServiceAccountKeyFiles { get; init; } = [];

    /// <summary>Key that they are signed with; null issues none.</summary>
    public string? ServiceAccountSigningKeyFile { get; init; }

    /// <summary>Issuers whose tokens are good; the first is the one of new tokens.</summary>
    public IReadOnlyList<string> ServiceAccountIssuers { get; init; } = ["https://kubernetes.default.svc.cluster.local"];

    /// <summary>Audiences of this API; empty: the issuers.</summary>
    public IReadOnlyList<string> ApiAudiences { get; init; } = [];

    /// <summary>Longest life of a token that is asked for.</summary>
    public TimeSpan ServiceAccountMaxTokenExpiration { get; init; } = TimeSpan.FromDays(365);

    /// <summary>Whether a pod's default token is accepted for a year, for programs that read it only once.</summary>
    public bool ServiceAccountExtendTokenExpiration { get; init; } = true;

    /// <summary>Whether requests without credentials go on as <c>system:anonymous</c>.</summary>
    public bool AnonymousAuth { get; init; } = true;

    public string ServiceClusterIPRange { get; init; } = ClusterDefaults.ServiceRange;

    public string ServiceNodePortRange { get; init; } = "30000-32767";

    /// <summary>Admission plugins that run besides those that always do.</summary>
    public IReadOnlyList<string> EnabledAdmissionPlugins { get; init; } = [];

    /// <summary>Which beta kinds are served besides the others, as <c>GROUP/VERSION=true</c>.</summary>
    public IReadOnlyList<string> RuntimeConfig { get; init; } = [];

    /// <summary>What is done besides that which Kubernetes does by default.</summary>
    public FeatureGates FeatureGates { get; init; }

    /// <summary>The version of Kubernetes that the server behaves as. Only <c>trireme server</c> has a flag for it.</summary>
    public EmulatedVersion EmulatedVersion { get; init; }

    /// <summary>Bytes that all objects of one namespace may take together, but for the cluster's own namespaces; 0 for no bound.</summary>
    public long NamespaceBytesMax { get; init; } = Registry.ResourceRegistryOptions.DefaultNamespaceBytesMax;

    /// <inheritdoc cref="Registry.ResourceRegistryOptions.TrashRetention"/>
    public TimeSpan TrashRetention { get; init; } = Api.ClusterDefaults.TrashRetention;

    /// <summary>Such as <c>enforce=baseline</c>: see <see cref="Api.Pods.PodSecurityDefaults"/>.</summary>
    public string PodSecurityDefaults { get; init; } = "";

    /// <summary>How long Events are kept after their last change.</summary>
    public TimeSpan EventTtl { get; init; } = TimeSpan.FromHours(1);

    /// <summary>Client certificate for kubelets; null: kubelets are not reached (no logs, exec, port-forward).</summary>
    public string? KubeletClientCertificateFile { get; init; }

    public string? KubeletClientKeyFile { get; init; }

    /// <summary>Authorities of the kubelets' serving certificates; null does not verify them, as Kubernetes.</summary>
    public string? KubeletCertificateAuthorityFile { get; init; }

    /// <summary>Node address types in the order in which they are tried; of each only what is an IP address.</summary>
    public IReadOnlyList<string> KubeletPreferredAddressTypes { get; init; } = ["InternalIP", "Hostname", "ExternalIP"];

    /// <summary>How long, once told to stop, the server goes on serving while <c>/readyz</c> fails, so that balancers leave first.</summary>
    public TimeSpan ShutdownDelay { get; init; } = TimeSpan.Zero;

    /// <summary>How long requests that run may take to finish after that.</summary>
    public TimeSpan ShutdownGrace { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Chance per request that an HTTP/2 client is asked to reconnect, so that it may find another server; 0 to 0.02.</summary>
    public double GoawayChance { get; init; }

    /// <summary>Requests that run at once, all priority levels together (reads and writes of Kubernetes' two flags added up).</summary>
    public int MaxRequestsInflight { get; init; } = 600;

    /// <summary>Files of JSON audit lines; null audits nothing.</summary>
    public AuditLogOptions? AuditLog { get; init; }

    /// <summary>Names for the proxying of extension servers (<c>--requestheader-*</c>), published for them to read.</summary>
    public RequestHeaderOptions? RequestHeader { get; init; }

    /// <summary>Certificate by which extension servers know this one (<c>--proxy-client-cert-file</c>).</summary>
    public string? ProxyClientCertificateFile { get; init; }

    /// <summary>Its key (<c>--proxy-client-key-file</c>).</summary>
    public string? ProxyClientKeyFile { get; init; }

    /// <summary>Port of kubelets whose Node object names none.</summary>
    public int KubeletPort { get; init; } = Ports.Kubelet;
}

/// <summary>How an extension server recognizes requests that this one passes on.</summary>
public sealed record RequestHeaderOptions
{
    public required string ClientCaFile { get; init; }

    public IReadOnlyList<string> AllowedNames { get; init; } = ["front-proxy-client"];

    public IReadOnlyList<string> UsernameHeaders { get; init; } = ["X-Remote-User"];

    public IReadOnlyList<string> GroupHeaders { get; init; } = ["X-Remote-Group"];

    public IReadOnlyList<string> ExtraHeadersPrefix { get; init; } = ["X-Remote-Extra-"];
}
