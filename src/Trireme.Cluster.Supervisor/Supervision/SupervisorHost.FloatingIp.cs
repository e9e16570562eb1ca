using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Lifetime;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision;

/// <content>Runs <c>virtualIPProgram</c>.</content>
public sealed partial class SupervisorHost
{
    private volatile FloatingAddress? _floating;

    private async Task FloatAsync(
        IPAddress address,
        IngressOutage outage,
        IEventRecorder events,
        CancellationToken cancellationToken
    )
    {
        using var client = CreateClient(ServerCertificates.Admin);
        var config = _config;
        try
        {
            var floating = _floating = new FloatingAddress(config, client, _time, _logger)
            {
                MoveAsync = stop => RunVirtualIpProgramAsync(config.VirtualIPProgram!, address, stop),
                IsReady = server =>
                    _pool.Backends.Any(b => b.Health == BackendHealth.Ready && b.Address.Address.Equals(server)),
                Attempted = Record,
            };
            await Loops.RunTogetherAsync(cancellationToken, floating.RunAsync, stop =>
                floating.YieldWhileAsync(() => outage.NeedsSlowMove, stop)
            );
        }
        finally
        {
            _floating = null;
        }

        void Record(string? error)
        {
            var outcome = error is null ? $"{address} is routed to {config.Name}" : $"virtualIPProgram failed: {error}";
            var (type, reason) = error is null ? ("Normal", "VirtualIPMoved") : ("Warning", "VirtualIPNotMoved");
            _logger.Log(error is null ? LogLevel.Information : LogLevel.Warning, "{Outcome}", outcome);
            events.OfNode(config.Name, type, reason, outcome);
            RecordRepair("MoveVirtualIP", "this server was elected to hold it", outcome);
        }
    }

    private Task<ProcessResult> RunVirtualIpProgramAsync(
        string program,
        IPAddress address,
        CancellationToken cancellationToken
    )
    {
        var child = new ChildProcess(program, [$"{address}", _config.Name], FloatingAddress.ProgramTimeout);
        foreach (var (name, value) in _config.OutboundProxy().Variables())
        {
            child.Environment[name] = child.Environment[name.ToLowerInvariant()] = value;
        }

        return child.RunAsync(cancellationToken);
    }

    private async Task LeaveFloatingIpAtShutdownAsync()
    {
        if (_floating is { } floating && await new SystemService(_directory).IsShuttingDownAsync())
        {
            // Requests hang if all servers shut down at once.
            using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(20), _time);
            await floating
                .LeaveAsync(TimeSpan.Zero, timeout.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private Task WithoutFloatingIpAsync(Func<Task> action, CancellationToken cancellationToken) =>
        _floating?.WithoutAddressAsync(action, cancellationToken) ?? action();
}
