using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Monitoring;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Diagnostics;

/// <summary>A data directory with certificates, and its diagnostics port. Its clock stands still.</summary>
internal sealed class ServedMachine : IAsyncDisposable
{
    private readonly TempDirectory _root = new();
    private DiagnosticsServer? _server;

    public ServedMachine(MachineConfig config)
    {
        Config = config;
        Data = new MachineDirectory(_root.Path);
        Pki = new PkiDirectory(Data.Pki, Time, NullLogger.Instance);
        Pki.EnsureAuthorities();
        Pki.EnsureLeaves(ServerCertificates.For(config.CertificateNames()));
        File.WriteAllText(Data.Config, config.ToYaml());
        Directory.CreateDirectory(Data.Logs);
    }

    public static MachineConfig Server { get; } = new() { Name = "one", AdvertiseAddress = IPAddress.Loopback };

    public FakeTimeProvider Time { get; } = new(DateTimeOffset.UtcNow);

    public MachineConfig Config { get; }

    public MachineDirectory Data { get; }

    public PkiDirectory Pki { get; }

    public async Task<MachineClient> ServeAsync(ScrapeAccess? scrapers = null)
    {
        _server = new DiagnosticsServer(Data, Config, NullLoggerFactory.Instance, Time)
        {
            Logs = new MachineLogs(Data, Config.Name, null, Time),
            Metrics = new MetricsRelay(_ => null, () => [], new MachineClient(Data, Time), Time),
            Scrapers = scrapers,
            Report = (request, stop) => LocalDiagnostics.ReportAsync(Data, Config.Name, request, Time, stop),
            Alerts = () => "",
        };
        return new MachineClient(Data, Time)
        {
            ConnectTimeout = Eventually.Limit,
            Port = await _server.StartAsync(0, CancellationToken.None),
        };
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
        {
            await _server.DisposeAsync();
            _server.Metrics.Dispose();
        }

        _root.Dispose();
    }
}
