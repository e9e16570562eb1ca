using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision;

namespace Trireme.Cluster.Phases;

/// <summary>What phases know and share: the machine, what the user asked for, and ways to reach the cluster.</summary>
public sealed class PhaseContext : IDisposable
{
    /// <summary>How long a phase waits for a component. On a slow machine, all of them start at once.</summary>
    internal static readonly TimeSpan StartupTimeout = TimeSpan.FromMinutes(4);

    private readonly Lock _lock = new(); // guards Config between phases that run side by side
    private readonly List<IDisposable> _kept = [];
    private ApiClient? _admin;
    private MachineConfig _config;
    private MachineConfig? _saved; // what the disk held when this command last read or wrote it

    public PhaseContext(MachineDirectory directory, MachineConfig config, ILoggerFactory loggerFactory, TimeProvider time)
    {
        Directory = directory;
        _config = config;
        _saved = MachineConfig.TryLoad(directory);
        Loggers = loggerFactory;
        Logger = loggerFactory.CreateLogger("Phase");
        Time = time;
    }

    public MachineDirectory Directory { get; }

    public TimeProvider Time { get; }

    public ILogger Logger { get; }

    /// <summary>For the reads on which a command decides whether to start.</summary>
    public ReadinessWait Readiness => ReadinessWait.ForCommand(Time);

    /// <summary>Logs of the parts that phases use.</summary>
    public ILoggerFactory Loggers { get; }

    /// <summary>Tells the user what happens.</summary>
    public Action<string> Say { get; init; } = static _ => { };

    /// <summary>Token by which machines join; null when the user gave none and none was made yet.</summary>
    public BootstrapToken? Token { get; set; }

    /// <summary>Key that encrypts the certificate authorities while they wait in the cluster for a joining server.</summary>
    public CertificateKey? CertificateKey { get; set; }

    /// <summary>Token that was made for joining servers when the authorities were uploaded; null before.</summary>
    public BootstrapToken? ServerToken { get; set; }

    /// <summary>From where Services of type LoadBalancer get addresses, unless the cluster says so already.</summary>
    public AddressPool LoadBalancerAddresses { get; set; } = AddressPool.Machines;

    /// <summary>API servers that the user named to join through.</summary>
    public IReadOnlyList<Uri> Servers { get; init; } = [];

    /// <summary>Pins of the cluster's authority, one of which it must match.</summary>
    public IReadOnlyList<string> AuthorityPins { get; init; } = [];

    /// <summary>Image archive to import into containerd; null for none.</summary>
    public string? ImageArchive { get; init; }

    /// <summary>Store member or machine that the user gave up; null when none was named.</summary>
    public string? Member { get; init; }

    /// <summary>Whether engines may be installed that the machine lacks.</summary>
    public bool MayInstall { get; init; } = true;

    /// <summary>Whether a service may be installed that starts the machine after a reboot.</summary>
    public bool MayInstallService { get; init; } = true;

    /// <summary>Finds a program of the system; another one for tests.</summary>
    internal Func<string, string?> FindProgram { get; init; } = EngineChoice.FindOnPath;

    /// <summary>The engines that the machine uses.</summary>
    public EngineChoice Engines => new(Config.Engines, EngineFolder.Of(Config));

    /// <summary>How the machine comes to them.</summary>
    internal EngineProvision Provision() =>
        new(Config.Engines, EngineFolder.Of(Config), [.. Engine.All.Where(e => e == Engine.Etcd ? Config.HoldsStore : Config.IsNode)], MayInstall)
        {
            IsSetUp = Config.Components.Count > 0,
        };

    /// <summary>The machine's configuration as it is now.</summary>
    public MachineConfig Config
    {
        get
        {
            lock (_lock)
            {
                return _config;
            }
        }
    }

    public PkiDirectory Pki => new(Directory.Pki, Time, Logger);

    /// <summary>Changes the configuration and saves it. What others have changed since this command began is kept.</summary>
    public void Update(Func<MachineConfig, MachineConfig> change)
    {
        lock (_lock)
        {
            _config = _saved = MachineConfig.CreateOrUpdate(
                Directory,
                current => change(_saved is null || current is null ? _config : _config.WithChanges(_saved, current)));
        }
    }

    /// <summary>The API as administrator, by the certificate in <c>pki/</c>; any known server, this machine's own first.</summary>
    /// <exception cref="IOException">There is no such certificate: the machine is a worker, or the phase <c>certs</c> has not run.</exception>
    public IApiClient Admin()
    {
        lock (_lock)
        {
            return _admin ??= Keep(CreateClient(ServerUrls(), ServerCertificates.Admin));
        }
    }

    /// <summary>A client with one of this machine's certificates; the caller disposes it.</summary>
    public ApiClient CreateClient(IReadOnlyList<Uri> servers, string certificate) =>
        CertificateClient.Create(Pki, certificate, servers, "cluster", Loggers, Time);

    /// <summary>A client that proves itself with the bootstrap token; the caller disposes it.</summary>
    public ApiClient CreateTokenClient(BootstrapToken token) => ApiClient.Create(
        new ApiClientOptions
        {
            Servers = ServerUrls(),
            CertificateAuthority = PemSource.FromFile(Pki.PathOf("ca.crt")),
            Token = token.ToString(),
        },
        Loggers,
        Time,
        ProductVersion.UserAgent("cluster"));

    /// <summary>Every API server that is known, this machine's first once it has one.</summary>
    public IReadOnlyList<Uri> ServerUrls()
    {
        var known = KnownEndpoints.Load(Directory).ApiServerAddresses().Select(a => new Uri($"https://{a}"));
        var own = Config.Components.Contains(MachineComponents.ApiServer) ? new[] { MachineConfig.ApiServerUrl(Config.AdvertiseAddress) } : [];
        return [.. own.Concat(Servers).Concat(known).Distinct()];
    }

    /// <summary>Keeps something until all phases have run.</summary>
    internal T Keep<T>(T kept)
        where T : IDisposable
    {
        lock (_lock)
        {
            _kept.Add(kept);
            return kept;
        }
    }

    public void Dispose() => _kept.ForEach(kept => kept.Dispose());
}
