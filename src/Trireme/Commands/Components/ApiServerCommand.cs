using System.CommandLine;
using System.Net;
using Trireme.Api;
using Trireme.ApiServer;
using Trireme.ApiServer.Audit;
using Trireme.ApiServer.Registry;
using Trireme.Cluster.Pki;
using Trireme.Component.Flags;
using Trireme.Output;
using Trireme.Storage;
using Trireme.Storage.Encryption;
using Trireme.Storage.Etcd;
using Trireme.Storage.Sqlite;

namespace Trireme.Commands.Components;

/// <summary><c>trireme apiserver</c>: serves the Kubernetes API over etcd. Flags are kube-apiserver's where it has them.</summary>
internal static class ApiServerCommand
{
    private static readonly Option<string> s_store = new("--store")
    {
        Description = "Datastore: etcd or sqlite",
        DefaultValueFactory = _ => "etcd",
    };

    private static readonly Option<string?> s_dataDirectory = new("--data-dir") { Description = "Directory of the SQLite database", HelpName = "DIR" };

    private static readonly Option<string[]> s_etcdServers = ComponentFlags.List("--etcd-servers", "URLs of the etcd members, comma separated");

    private static readonly Option<string?> s_etcdCaFile = FilePath("--etcd-cafile", "CAs for the etcd members' certificates");

    private static readonly Option<string?> s_etcdCertFile = FilePath("--etcd-certfile", "Client certificate for etcd");

    private static readonly Option<bool> s_etcdFollowMembers = new("--etcd-follow-members") { Description = "Discover etcd endpoints from the member list" };
    private static readonly Option<string?> s_etcdKeyFile = FilePath("--etcd-keyfile", "Key of the client certificate for etcd");

    private static readonly Option<string?> s_encryptionKey = FilePath("--encryption-key-file", "Root key of the encrypted datastore; generated for an empty one");

    private static readonly Option<string?> s_encryptionConfig = FilePath(
        "--encryption-provider-config", "EncryptionConfiguration file, reloaded on change; without it, Secrets are encrypted");

    private static readonly Option<IPAddress> s_advertiseAddress = ComponentFlags.Address("--advertise-address", "IP address to advertise to the cluster");

    private static readonly Option<string[]> s_bindAddresses = ComponentFlags.List("--bind-address", "Address to listen on; may be repeated; all by default");

    private static readonly Option<int> s_securePort = MachineOptions.Port(new Option<int>("--secure-port") { Description = "Port to listen on", DefaultValueFactory = _ => Ports.ApiServer });

    private static readonly Option<string?> s_tlsCertFile = FilePath("--tls-cert-file", "Serving certificate and chain; reloaded when replaced");

    private static readonly Option<string?> s_tlsKeyFile = FilePath("--tls-private-key-file", "Key of the serving certificate");

    private static readonly Option<string?> s_clientCaFile = FilePath("--client-ca-file", "CAs for client certificates");

    private static readonly Option<string?> s_tokenAuthFile = FilePath("--token-auth-file", "Static tokens: lines of token,user,uid,\"group1,group2\"");

    private static readonly Option<string?> s_authenticationConfig = FilePath("--authentication-config", "AuthenticationConfiguration file (OIDC providers); applied whenever it exists");

    private static readonly Option<string?> s_auditPolicy = FilePath("--audit-policy-file", "Audit policy file; applied whenever it exists");

    private static readonly Option<string?> s_tracingConfig = FilePath("--tracing-config-file", "TracingConfiguration file; applied whenever it exists");

    private static readonly Option<bool> s_anonymousAuth = new("--anonymous-auth")
    {
        Description = "Treat requests without credentials as system:anonymous",
        DefaultValueFactory = _ => true,
    };

    private static readonly Option<string[]> s_serviceAccountKeyFiles = ComponentFlags.List("--service-account-key-file", "Keys that verify service-account tokens; may be repeated");

    private static readonly Option<string?> s_signingKeyFile = FilePath("--service-account-signing-key-file", "Key that signs service-account tokens");

    private static readonly Option<string[]> s_issuers = ComponentFlags.List("--service-account-issuer", "Accepted issuers of service-account tokens; new tokens use the first");

    private static readonly Option<string[]> s_audiences = ComponentFlags.List("--api-audiences", "Audiences of this API; the issuers by default");

    private static readonly Option<TimeSpan> s_maxTokenExpiration = ComponentFlags.Duration(
        "--service-account-max-token-expiration", TimeSpan.FromDays(365), "Maximum token lifetime");

    private static readonly Option<bool> s_extendTokens = new("--service-account-extend-token-expiration")
    {
        Description = "Accept a pod's default token for a year instead of an hour",
        DefaultValueFactory = _ => true,
    };

    private static readonly Option<string> s_serviceRange = new("--service-cluster-ip-range") { Description = "Service CIDR", DefaultValueFactory = _ => ClusterDefaults.ServiceRange };

    private static readonly Option<string> s_nodePortRange = new("--service-node-port-range") { Description = "Range of node ports", DefaultValueFactory = _ => "30000-32767" };

    private static readonly Option<string[]> s_runtimeConfig = ApiServerProcess.RuntimeConfigFlag();

    private static readonly Option<string[]> s_featureGates = ApiServerProcess.FeatureGatesFlag();

    private static readonly Option<string[]> s_admissionPlugins = ComponentFlags.List(
        "--enable-admission-plugins", "Additional admission plugins: DenyServiceExternalIPs");

    private static readonly Option<long> s_etcdBytes = new("--etcd-max-bytes")
    {
        Description = "etcd usage in bytes above which only deletes, Leases and system records are written; set it below the quota, or 0 for no limit",
    };

    private static readonly Option<long> s_namespaceBytes = new("--namespace-max-bytes")
    {
        Description = "Maximum total size in bytes of the objects in a non-system namespace; 0 for no limit",
        DefaultValueFactory = _ => ResourceRegistryOptions.DefaultNamespaceBytesMax,
    };

    private static readonly Option<string?> s_kubeletCert = FilePath("--kubelet-client-certificate", "Client certificate for kubelets");

    private static readonly Option<string?> s_kubeletKey = FilePath("--kubelet-client-key", "Key of the client certificate for kubelets");

    private static readonly Option<string?> s_kubeletCa = FilePath("--kubelet-certificate-authority", "CAs for the kubelets' certificates");

    private static readonly Option<string[]> s_kubeletAddressTypes = ComponentFlags.List("--kubelet-preferred-address-types", "Node address types, in order of preference");

    private static readonly Option<string?> s_proxyCert = FilePath("--proxy-client-cert-file", "Client certificate for extension servers");

    private static readonly Option<string?> s_proxyKey = FilePath("--proxy-client-key-file", "Key of the client certificate for extension servers");

    private static readonly Option<string?> s_requestHeaderCa = FilePath("--requestheader-client-ca-file", "CAs for authenticating proxies");

    private static readonly Option<string[]> s_requestHeaderNames = ComponentFlags.List("--requestheader-allowed-names", "Allowed common names of authenticating proxies");

    private static readonly Option<string[]> s_requestHeaderUsers = ComponentFlags.List("--requestheader-username-headers", "Headers that carry the user");

    private static readonly Option<string[]> s_requestHeaderGroups = ComponentFlags.List("--requestheader-group-headers", "Headers that carry the groups");

    private static readonly Option<string[]> s_requestHeaderExtra = ComponentFlags.List("--requestheader-extra-headers-prefix", "Prefixes of headers that carry extra user attributes");

    private static readonly Option<TimeSpan> s_shutdownDelay = ComponentFlags.Duration(
        "--shutdown-delay-duration", TimeSpan.Zero, "How long to keep serving after a stop signal, with /readyz failing");

    private static readonly Option<TimeSpan> s_eventTtl = ComponentFlags.Duration("--event-ttl", TimeSpan.FromHours(1), "How long to keep Events after their last change");

    private static readonly Option<TimeSpan> s_trashRetention = ComponentFlags.Duration(
        "--trash-retention", ClusterDefaults.TrashRetention, "How long to keep deleted objects and volumes; 0 turns the trash off");

    private static readonly Option<string?> s_podSecurity = new("--pod-security-defaults")
    {
        Description = "Pod Security levels of namespaces without the labels, such as enforce=baseline,warn=restricted",
    };

    private static readonly Option<double> s_goawayChance = new("--goaway-chance")
    {
        Description = "Chance per request that an HTTP/2 client is asked to reconnect, 0 to 0.02",
    };

    private static readonly Option<int> s_maxReads = new("--max-requests-inflight") { Description = "Maximum concurrent read requests", DefaultValueFactory = _ => 400 };

    private static readonly Option<int> s_maxWrites = new("--max-mutating-requests-inflight") { Description = "Maximum concurrent write requests", DefaultValueFactory = _ => 200 };

    private static readonly Option<string?> s_auditLogPath = FilePath("--audit-log-path", "Audit log file (JSON lines); none by default");

    private static readonly Option<int> s_auditLogMaxSize = new("--audit-log-maxsize") { Description = "Size in megabytes at which the audit log is rotated; 0 for no limit" };

    private static readonly Option<int> s_auditLogMaxBackup = new("--audit-log-maxbackup") { Description = "Number of rotated audit logs to keep" };

    private static readonly Option<int> s_verbosity = ComponentFlags.Verbosity();

    public static Command Create()
    {
        var command = new Command("apiserver", "Run the Kubernetes API server")
        {
            s_store, s_dataDirectory, s_etcdServers, s_etcdFollowMembers, s_etcdCaFile, s_etcdCertFile, s_etcdKeyFile, s_etcdBytes, s_encryptionKey,
            s_encryptionConfig, s_advertiseAddress, s_bindAddresses, s_securePort, s_tlsCertFile, s_tlsKeyFile,
            s_clientCaFile, s_tokenAuthFile, s_anonymousAuth, s_serviceAccountKeyFiles, s_signingKeyFile, s_issuers, s_audiences, s_maxTokenExpiration, s_extendTokens, s_serviceRange,
            s_nodePortRange, s_admissionPlugins, s_namespaceBytes, s_kubeletCert, s_kubeletKey, s_kubeletCa, s_kubeletAddressTypes, s_requestHeaderCa, s_requestHeaderNames, s_requestHeaderUsers,
            s_requestHeaderGroups, s_requestHeaderExtra, s_proxyCert, s_proxyKey, s_shutdownDelay, s_eventTtl, s_trashRetention, s_podSecurity, s_goawayChance, s_runtimeConfig, s_featureGates,
            s_maxReads, s_maxWrites, s_authenticationConfig, s_auditPolicy, s_auditLogPath, s_auditLogMaxSize, s_auditLogMaxBackup, s_tracingConfig, s_verbosity,
        };
        WebhookFlags.AddTo(command);
        return command.Runs(RunAsync);
    }

    private static async Task<ExitCode> RunAsync(ParseResult result, CancellationToken cancellationToken)
    {
        var time = MachineClock.Time;
        using var loggers = ComponentFlags.CreateLoggers(result, s_verbosity, time);
        var options = Options(result);
        var plain = OpenStore(result, time, loggers);
        await using var store = EncryptingStore.Open(
            plain,
            new EncryptionOptions
            {
                Roots = result.GetValue(s_encryptionKey) is { } keyFile ? new EncryptionKeyFile(Path.GetFullPath(keyFile)) : null,
                Machine = options.AdvertiseAddress?.ToString() ?? "local",
                Creation = KeyRingCreation.InEmptyStore,
                ConfigurationFile = result.GetValue(s_encryptionConfig),
            },
            time,
            loggers);
        var space = plain is EtcdStore etcd && result.GetValue(s_etcdBytes) is > 0 and var bytes ? new StoreSpace(bytes, etcd.BytesInUseAsync) : null;
        await ApiServerProcess.CreateHost(options, store, loggers, time, space).RunAsync(cancellationToken);
        return ExitCode.Done;
    }

    private static IRevisionedStore OpenStore(ParseResult result, TimeProvider time, Microsoft.Extensions.Logging.ILoggerFactory loggers)
    {
        switch (result.GetValue(s_store))
        {
            case "sqlite" or "embedded":
                var directory = result.GetValue(s_dataDirectory) ?? throw new UsageException("--store sqlite needs --data-dir");
                return SqliteStore.Open(new SqliteStoreOptions { Directory = directory }, time);

            case "etcd":
                var servers = result.GetValue(s_etcdServers)!;
                if (servers.Length == 0)
                {
                    throw new UsageException("--etcd-servers needs at least one URL");
                }

                Uri[] endpoints = [.. servers.Select(s => Uri.TryCreate(s, UriKind.Absolute, out var uri) ? uri : throw new UsageException($"--etcd-servers: {s} is not a valid URL"))];
                return new EtcdStore(
                    new EtcdOptions
                    {
                        Endpoints = endpoints,
                        ReturnsToFirst = endpoints[0].IsLoopback,
                        Tls = (result.GetValue(s_etcdCaFile), result.GetValue(s_etcdCertFile), result.GetValue(s_etcdKeyFile)) is ({ } ca, { } cert, { } key)
                            ? new EtcdTlsFiles(ca, cert, key)
                            : null,
                        FollowMembers = result.GetValue(s_etcdFollowMembers),
                    },
                    time,
                    loggers);

            case var other:
                throw new UsageException($"--store {other} is not supported: use etcd or sqlite");
        }
    }

    internal static ApiServerOptions Options(ParseResult result)
    {
        List<IPAddress> addresses =
            [.. result.GetValue(s_bindAddresses)!.Select(a => IPAddress.TryParse(a, out var address) ? address : throw new UsageException($"--bind-address {a} is not an IP address"))];
        var issuers = result.GetValue(s_issuers)!;
        var addressTypes = result.GetValue(s_kubeletAddressTypes)!;
        var defaults = new ApiServerOptions { TlsCertificateFile = "", TlsPrivateKeyFile = "" };
        return new ApiServerOptions
        {
            BindAddresses = addresses.Count > 0 ? addresses : defaults.BindAddresses,
            SecurePort = result.GetValue(s_securePort),
            AdvertiseAddress = result.GetValue(s_advertiseAddress),
            TlsCertificateFile = result.GetValue(s_tlsCertFile) ?? throw new UsageException("--tls-cert-file is missing"),
            TlsPrivateKeyFile = result.GetValue(s_tlsKeyFile) ?? throw new UsageException("--tls-private-key-file is missing"),
            ClientCaFile = result.GetValue(s_clientCaFile),
            NodeOffSince = node => Cluster.Disruptions.PauseMarker.ShutdownForComponent()?.OffSince(node),
            TokenAuthFile = result.GetValue(s_tokenAuthFile),
            AuthenticationConfigFile = result.GetValue(s_authenticationConfig),
            TokenWebhook = WebhookFlags.Tokens(result),
            AuthorizationConfigFile = WebhookFlags.Authorization(result),
            AuditWebhook = WebhookFlags.Audit(result),
            TracingConfigFile = result.GetValue(s_tracingConfig),
            Flags = FlagValues.Of(result),
            AuditPolicyFile = result.GetValue(s_auditPolicy),
            AnonymousAuth = result.GetValue(s_anonymousAuth),
            ServiceAccountKeyFiles = result.GetValue(s_serviceAccountKeyFiles)!,
            ServiceAccountSigningKeyFile = result.GetValue(s_signingKeyFile),
            ServiceAccountIssuers = issuers.Length > 0 ? issuers : defaults.ServiceAccountIssuers,
            ApiAudiences = result.GetValue(s_audiences)!,
            ServiceAccountMaxTokenExpiration = result.GetValue(s_maxTokenExpiration),
            ServiceAccountExtendTokenExpiration = result.GetValue(s_extendTokens),
            ServiceClusterIPRange = result.GetValue(s_serviceRange)!,
            ServiceNodePortRange = result.GetValue(s_nodePortRange)!,
            RuntimeConfig = result.GetValue(s_runtimeConfig)!,
            FeatureGates = ApiServerProcess.FeatureGatesOf(result.GetValue(s_featureGates)),
            EnabledAdmissionPlugins = result.GetValue(s_admissionPlugins)!,
            NamespaceBytesMax = result.GetValue(s_namespaceBytes) is >= 0 and var bytes ? bytes : throw new UsageException("--namespace-max-bytes must not be negative"),
            KubeletClientCertificateFile = result.GetValue(s_kubeletCert),
            KubeletClientKeyFile = result.GetValue(s_kubeletKey),
            KubeletCertificateAuthorityFile = result.GetValue(s_kubeletCa),
            KubeletPreferredAddressTypes = addressTypes.Length > 0 ? addressTypes : defaults.KubeletPreferredAddressTypes,
            ProxyClientCertificateFile = result.GetValue(s_proxyCert),
            ProxyClientKeyFile = result.GetValue(s_proxyKey),
            RequestHeader = RequestHeader(result),
            ShutdownDelay = result.GetValue(s_shutdownDelay),
            EventTtl = result.GetValue(s_eventTtl) is { Ticks: > 0 } ttl ? ttl : throw new UsageException("--event-ttl must be positive"),
            PodSecurityDefaults = result.GetValue(s_podSecurity) ?? "",
            TrashRetention = result.GetValue(s_trashRetention) is { Ticks: >= 0 } kept ? kept : throw new UsageException("--trash-retention must not be negative"),
            GoawayChance = result.GetValue(s_goawayChance) is >= 0 and <= 0.02 and var chance ? chance : throw new UsageException("--goaway-chance must be between 0 and 0.02"),
            MaxRequestsInflight = result.GetValue(s_maxReads) + result.GetValue(s_maxWrites),
            AuditLog = result.GetValue(s_auditLogPath) is { } audit
                ? new AuditLogOptions(audit, (long)result.GetValue(s_auditLogMaxSize) << 20, result.GetValue(s_auditLogMaxBackup))
                : null,
        };
    }

    private static RequestHeaderOptions? RequestHeader(ParseResult result)
    {
        if (result.GetValue(s_requestHeaderCa) is not { } ca)
        {
            return null;
        }

        var options = new RequestHeaderOptions { ClientCaFile = ca };
        return options with
        {
            AllowedNames = Or(result.GetValue(s_requestHeaderNames), options.AllowedNames),
            UsernameHeaders = Or(result.GetValue(s_requestHeaderUsers), options.UsernameHeaders),
            GroupHeaders = Or(result.GetValue(s_requestHeaderGroups), options.GroupHeaders),
            ExtraHeadersPrefix = Or(result.GetValue(s_requestHeaderExtra), options.ExtraHeadersPrefix),
        };
    }

    private static IReadOnlyList<string> Or(string[]? given, IReadOnlyList<string> fallback) => given is { Length: > 0 } ? given : fallback;

    private static Option<string?> FilePath(string name, string description) => new(name) { Description = description, HelpName = "FILE" };
}
