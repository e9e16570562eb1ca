using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.ApiServer;
using Trireme.Client;
using Trireme.Cluster.Pki;
using Trireme.Component.Flags;
using Trireme.Component.Lifetime;
using Trireme.Controllers;
using Trireme.Output;
using Trireme.Primitives;
using Trireme.Scheduler;
using Trireme.Storage;
using Trireme.Storage.Encryption;
using Trireme.Storage.Sqlite;

namespace Trireme.Commands.Components;

/// <summary>
/// <c>trireme server</c>: API server, controller manager and scheduler in one process over the embedded store; no root, no dependency. It makes its own
/// certificates on first use and writes <c>DIR/admin.conf</c>.
/// </summary>
internal static class ServerCommand
{
    private static readonly Option<string> s_dataDirectory = new("--data-dir")
    {
        Description = "Data directory; created on first use",
        HelpName = "DIR",
        Required = true,
    };

    private static readonly Option<string> s_store = new("--store") { Description = "Datastore: embedded (SQLite in the data directory)", DefaultValueFactory = _ => "embedded" };

    private static readonly Option<string[]> s_bindAddresses = ComponentFlags.List("--bind-address", "Address to listen on; may be repeated; 127.0.0.1 by default");

    private static readonly Option<int> s_securePort =
        MachineOptions.Port(new Option<int>("--secure-port") { Description = "Port to listen on; 0 picks a free one", DefaultValueFactory = _ => Ports.ApiServer });

    private static readonly Option<string> s_serviceRange = new("--service-cluster-ip-range") { Description = "Service CIDR", DefaultValueFactory = _ => ClusterDefaults.ServiceRange };

    private static readonly Option<string> s_clusterRange = new("--cluster-cidr") { Description = "Pod CIDR of the cluster", DefaultValueFactory = _ => ClusterDefaults.PodRange };

    private static readonly Option<string?> s_encryptionConfig = new("--encryption-provider-config")
    {
        Description = "EncryptionConfiguration file; without it, Secrets are encrypted",
        HelpName = "FILE",
    };

    private static readonly Option<bool> s_rotateEncryptionKey = new("--rotate-encryption-key") { Description = "Re-encrypt the datastore with new keys before starting" };

    private static readonly Option<string[]> s_runtimeConfig = ApiServerProcess.RuntimeConfigFlag();

    private static readonly Option<string[]> s_featureGates = ApiServerProcess.FeatureGatesFlag();

    private static readonly Option<string> s_emulatedVersion = new("--emulated-version")
    {
        Description = $"Kubernetes API version to emulate: {string.Join(", ", EmulatedVersion.All)}",
        HelpName = "VERSION",
        DefaultValueFactory = _ => ProductVersion.KubernetesMinor,
    };

    private static readonly Option<TimeSpan> s_nodeGrace = ControllerManagerCommand.NodeGraceFlag();

    private static readonly Option<bool> s_apiOnly = new("--api-only") { Description = "Run the API server alone, without controllers and scheduler" };

    private static readonly Option<int> s_verbosity = ComponentFlags.Verbosity();

    public static Command Create()
    {
        var command = new Command(
            "server",
            "Run a single-process control plane on SQLite. Exit codes: 0 stopped, 1 failed, 2 usage error, 3 address unavailable, 4 data directory unusable")
        {
            s_dataDirectory, s_store, s_bindAddresses, s_securePort, s_serviceRange, s_clusterRange, s_encryptionConfig, s_rotateEncryptionKey, s_runtimeConfig, s_featureGates,
            s_emulatedVersion, s_nodeGrace, s_apiOnly, s_verbosity,
        };
        return command.Runs(RunAsync);
    }

    /// <summary>Where in a data directory the embedded store is.</summary>
    public static string StoreIn(string directory) => Path.Combine(directory, "store");

    private static async Task<ExitCode> RunAsync(ParseResult result, CancellationToken cancellationToken)
    {
        if (result.GetValue(s_store) is not ("embedded" or "sqlite"))
        {
            throw new UsageException($"--store {result.GetValue(s_store)} is not supported: use embedded, or 'trireme init' or 'trireme apiserver' for etcd");
        }

        var time = MachineClock.Time;
        using var loggers = ComponentFlags.CreateLoggers(result, s_verbosity, time);
        var directory = Path.GetFullPath(result.GetValue(s_dataDirectory)!);
        var addresses = Addresses(result);
        _ = Emulated(result); // a wrong one makes no directory
        CreatePrivate(directory);

        // The store is opened first: its lock keeps a second server from touching the certificates of this one.
        await using var sqlite = SqliteStore.Open(new SqliteStoreOptions { Directory = StoreIn(directory) }, time);
        var pki = EnsurePki(directory, addresses, result.GetValue(s_serviceRange)!, time, loggers);
        await using var store = await EncryptAsync(sqlite, pki, result, loggers, time, cancellationToken);
        var host = ApiServerProcess.CreateHost(Options(result, pki, addresses), store, loggers, time);
        using var apiStop = new CancellationTokenSource();
        var api = host.RunAsync(apiStop.Token);
        try
        {
            await Loops.RunTogetherAsync(cancellationToken, api.WaitAsync, stop => ComponentsAsync(result, host, pki, directory, addresses, loggers, time, stop));
        }
        finally
        {
            // The API goes last, so that leases are released and the last events written.
            await apiStop.CancelAsync();
            await api;
        }

        return ExitCode.Done;
    }

    private static async Task<EncryptingStore> EncryptAsync(
        SqliteStore sqlite, PkiDirectory pki, ParseResult result, ILoggerFactory loggers, TimeProvider time, CancellationToken stopping)
    {
        var store = EncryptingStore.Open(
            sqlite,
            new EncryptionOptions
            {
                Roots = new EncryptionKeyFile(pki.PathOf(PkiDirectory.EncryptionKey)),
                Creation = KeyRingCreation.Always,
                ConfigurationFile = result.GetValue(s_encryptionConfig),
            },
            time,
            loggers);

        // What an earlier version has left in plain text, or a rotation that was killed.
        var rotation = store.Rotation(Console.WriteLine);
        await (result.GetValue(s_rotateEncryptionKey) ? rotation.RunAsync([new EncryptionOptions().Machine], stopping) : rotation.FinishAsync(stopping));
        return store;
    }

    private static async Task ComponentsAsync(
        ParseResult result, ApiServerHost host, PkiDirectory pki, string directory, IReadOnlyList<IPAddress> addresses, ILoggerFactory loggers, TimeProvider time, CancellationToken stopping)
    {
        int port;
        try
        {
            port = await host.Listening.WaitAsync(stopping);
            var kubeconfig = WriteKubeconfig(directory, pki, addresses, port);
            await host.Ready.WaitAsync(stopping);
            await Console.Out.WriteLineAsync($"Ready. Use it with: export KUBECONFIG={kubeconfig}", CancellationToken.None);
        }
        catch (OperationCanceledException)
        {
            return;
        }

        if (result.GetValue(s_apiOnly))
        {
            return;
        }

        using var controllersClient = CreateClient(pki, ServerCertificates.ControllerManager, addresses, port, loggers, time);
        using var schedulerClient = CreateClient(pki, ServerCertificates.Scheduler, addresses, port, loggers, time);
        var controllers = new ControllerManagerOptions
        {
            LeaderElect = false,
            HealthPort = null,
            RecordsOutages = true,
            EmulatedVersion = Emulated(result),
            ClusterCidr = result.GetValue(s_clusterRange)!,
            ServiceClusterIpRange = result.GetValue(s_serviceRange)!,
            NodeMonitorGracePeriod = result.GetValue(s_nodeGrace),
            FeatureGates = ApiServerProcess.FeatureGatesOf(result.GetValue(s_featureGates)),
            RootCaFile = pki.PathOf("ca.crt"),
            ClusterSigningCertFile = pki.PathOf("ca.crt"),
            ClusterSigningKeyFile = pki.PathOf("ca.key"),
            ApiServerCertFile = pki.PathOf(ServerCertificates.ApiServer + ".crt"),
        };
        await Loops.RunTogetherAsync(
            stopping,
            stop => ControllerManager.RunAsync(controllers, controllersClient, loggers, time, stop),
            stop => SchedulerHost.RunAsync(new SchedulerOptions { LeaderElect = false, SecurePort = null }, schedulerClient, loggers, time, stop));
    }

    private static ApiServerOptions Options(ParseResult result, PkiDirectory pki, IReadOnlyList<IPAddress> addresses) => new()
    {
        BindAddresses = addresses,
        SecurePort = result.GetValue(s_securePort),

        // An address of this machine only must not become an endpoint: pods have a loopback of their own.
        AdvertiseAddress = addresses.SelectMany(Reachable).FirstOrDefault(a => !IPAddress.IsLoopback(a)),
        TlsCertificateFile = pki.PathOf(ServerCertificates.ApiServer + ".crt"),
        TlsPrivateKeyFile = pki.PathOf(ServerCertificates.ApiServer + ".key"),
        ClientCaFile = pki.PathOf("ca.crt"),
        ServiceAccountKeyFiles = [pki.PathOf("sa.pub")],
        ServiceAccountSigningKeyFile = pki.PathOf("sa.key"),
        ServiceClusterIPRange = result.GetValue(s_serviceRange)!,
        RuntimeConfig = result.GetValue(s_runtimeConfig)!,
        FeatureGates = ApiServerProcess.FeatureGatesOf(result.GetValue(s_featureGates)),
        EmulatedVersion = Emulated(result),
        KubeletClientCertificateFile = pki.PathOf(ServerCertificates.ApiServerKubeletClient + ".crt"),
        KubeletClientKeyFile = pki.PathOf(ServerCertificates.ApiServerKubeletClient + ".key"),
        KubeletCertificateAuthorityFile = pki.PathOf("ca.crt"),
        ProxyClientCertificateFile = pki.PathOf(ServerCertificates.FrontProxyClient + ".crt"),
        ProxyClientKeyFile = pki.PathOf(ServerCertificates.FrontProxyClient + ".key"),
        RequestHeader = new RequestHeaderOptions { ClientCaFile = pki.PathOf(PkiDirectory.FrontProxyCa + ".crt") },
        ShutdownGrace = TimeSpan.FromSeconds(5),
        Flags = FlagValues.Of(result),
    };

    private static EmulatedVersion Emulated(ParseResult result) => ApiServerProcess.EmulatedVersionOf(result.GetValue(s_emulatedVersion)!);

    private static PkiDirectory EnsurePki(string directory, IReadOnlyList<IPAddress> addresses, string serviceRange, TimeProvider time, ILoggerFactory loggers)
    {
        var pki = new PkiDirectory(Path.Combine(directory, "pki"), time, loggers.CreateLogger<PkiDirectory>());
        pki.EnsureAuthorities();
        var services = IPNetwork.TryParse(serviceRange.Split(',')[0], out var range) ? range : IPNetwork.Parse(ClusterDefaults.ServiceRange);
        var names = new MachineNames(Environment.MachineName.ToLowerInvariant(), [.. addresses.SelectMany(Reachable).Distinct()]) { ApiServiceAddress = ClusterDefaults.ApiAddressIn(services) };
        pki.EnsureLeaves(ServerCertificates.For(names, withEtcd: false));
        return pki;
    }

    private static string WriteKubeconfig(string directory, PkiDirectory pki, IReadOnlyList<IPAddress> addresses, int port)
    {
        var path = Path.Combine(directory, "admin.conf");
        var admin = PemKeyPair.TryLoad(pki.PathOf(ServerCertificates.Admin)) ?? throw new ConfigurationException($"Certificate {pki.PathOf(ServerCertificates.Admin)}.crt is missing");
        KubeconfigWriter.Write(path, "kubernetes-admin", ServerUri(addresses, port), File.ReadAllText(pki.PathOf("ca.crt")), admin);
        return path;
    }

    private static ApiClient CreateClient(PkiDirectory pki, string certificate, IReadOnlyList<IPAddress> addresses, int port, ILoggerFactory loggers, TimeProvider time) =>
        CertificateClient.Create(pki, certificate, [ServerUri(addresses, port)], certificate, loggers, time);

    private static Uri ServerUri(IReadOnlyList<IPAddress> addresses, int port)
    {
        var address = addresses.Contains(IPAddress.Any) ? IPAddress.Loopback : addresses.FirstOrDefault(IPAddress.IsLoopback) ?? addresses[0];
        return new Uri(string.Create(CultureInfo.InvariantCulture, $"https://{new IPEndPoint(address, port)}"));
    }

    private static List<IPAddress> Addresses(ParseResult result)
    {
        List<IPAddress> given =
            [.. result.GetValue(s_bindAddresses)!.Select(a => IPAddress.TryParse(a, out var address) ? address : throw new UsageException($"--bind-address {a} is not an IP address"))];
        return given.Count > 0 ? given : [IPAddress.Loopback];
    }

    /// <summary>The addresses that listening on one means.</summary>
    private static IEnumerable<IPAddress> Reachable(IPAddress address) => !address.Equals(IPAddress.Any) && !address.Equals(IPAddress.IPv6Any)
        ? [address]
        : NetworkDevice.All()
            .Where(i => i.IsUp)
            .SelectMany(i => i.Addresses)
            .Select(a => a.Address)
            .Where(a => a.AddressFamily == AddressFamily.InterNetwork);

    /// <summary>The directory holds keys: nobody else may look.</summary>
    private static void CreatePrivate(string directory)
    {
        try
        {
            Directory.CreateDirectory(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var cause = File.Exists(directory) ? "it is a file" : e.Message.TrimEnd('.');
            throw new StoreUnavailableException($"Data directory {directory} cannot be created ({cause}): choose a writable location", mayHaveApplied: false, e);
        }
    }
}
