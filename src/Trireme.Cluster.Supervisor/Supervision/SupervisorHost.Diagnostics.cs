using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Monitoring;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the TLS port for metrics, logs and support bundles.</content>
public sealed partial class SupervisorHost
{
    private static readonly TimeSpan s_diagnosticsRetry = TimeSpan.FromSeconds(2);

    private async Task ServeDiagnosticsAsync(CancellationToken cancellationToken)
    {
        for (var level = LogLevel.Warning; ; await Polling.NextAsync(s_diagnosticsRetry, _time, cancellationToken))
        {
            // A joining machine has no certificate yet, and on 127.0.0.1 the plain metrics server has the port.
            var first = _config.IsNode ? MachineComponents.Kubelet : MachineComponents.Etcd;
            if (!_config.Components.Contains(first) || _config.AdvertiseAddress.Equals(IPAddress.Loopback))
            {
                continue;
            }

            try
            {
                await ServeDiagnosticsAtAddressAsync(_config, cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                _logger.Log(level, "Cannot serve metrics and logs to other machines: {Error}", error.Message);
                level = LogLevel.Debug;
            }
        }
    }

    private async Task ServeDiagnosticsAtAddressAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        using var client = config.IsNode ? CreateClient(ServerCertificates.KubeletClient) : null;
        using var machines = new MachineClient(_directory, _time);
        var dns = new ListOptions
        {
            LabelSelector = "k8s-app=kube-dns",
            FieldSelector = $"spec.nodeName={config.Name},status.phase=Running",
            ResourceVersion = "0",
        };
        using var relay = new MetricsRelay(
            name => LocalDiagnostics.IsRunning(List(), name),
            KnownWitnesses,
            machines,
            _time
        )
        {
            ProxyPort = () => _config.ProxyHealthPort,
            DnsPods = client is null
                ? null
                : async stop =>
                    _config.Runs(BuiltIn.Dns) ? (await client.ListAsync<Pod>("kube-system", dns, stop)).Items : [],
        };
        await using var server = new DiagnosticsServer(_directory, config, _loggerFactory, _time)
        {
            Logs = LocalDiagnostics.Logs(_directory, config.Name, _time),
            Metrics = relay,
            Scrapers = client is null ? null : new ScrapeAccess(client, config.Name, _time),
            Report = (request, stop) => LocalDiagnostics.ReportAsync(_directory, config.Name, request, _time, stop),
            Alerts = () => _notifier?.Published ?? "",
        };
        await server.StartAsync(Ports.SupervisorMetrics, cancellationToken);
        while (_config.AdvertiseAddress.Equals(config.AdvertiseAddress))
        {
            await Polling.NextAsync(s_logInterval, _time, cancellationToken);
        }
    }

    // The voters that run no API server.
    private List<KnownMachine> KnownWitnesses()
    {
        var servers = _endpoints
            .Known.ApiServerAddresses()
            .Select(server => server.Address)
            .Append(_config.AdvertiseAddress);
        var voters = KnownMachine.Of(_members.Members?.Where(member => !member.IsLearner) ?? []);
        return _config.IsServer ? [.. voters.ExceptBy(servers.Select(a => a.ToString()), voter => voter.Address)] : [];
    }
}
