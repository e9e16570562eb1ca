using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Members;
using Trireme.Primitives;

namespace Trireme.Cluster.Clocks;

/// <summary>Compares the clock of a monitor's machine with those of the others. It needs no API and no quorum.</summary>
internal sealed class MonitorClockWatch(CephDirectory directory, string name, TimeProvider time, ILogger logger)
    : IDisposable
{
    // Within the range that firewalls already pass for Ceph.
    private const int Port = CephConfig.LastPort - 1;

    private readonly ClockExchange _exchange = new(stop => IsInQuorumAsync(directory, stop), time);
    private readonly ClockHold _hold = new();
    private string? _lastError;

    /// <inheritdoc cref="ClockHold.Cause"/>
    public string? HoldCause => _hold.Cause;

    public async Task RoundAsync()
    {
        List<CephMonitor> monitors = [];
        var error = Try(() => monitors = [.. NodeState.LoadCluster(directory)?.Monitors ?? []]);
        var own = monitors.Find(monitor => monitor.Name == name);
        error ??= Try(() => _exchange.Listen(own is null ? null : EndpointOf(own)));
        var peers = monitors.Where(monitor => own is not null && monitor != own);
        var clocks = await Task.WhenAll(
            peers.Select(peer => _exchange.AskAsync(EndpointOf(peer), ClockHold.Tolerance))
        );
        _hold.Observe(clocks, mayBegin: !PauseMarker.IsSet(directory.Machine));
        error = Try(Publish) ?? error;
        if (error is not null && error != _lastError)
        {
            logger.LogWarning("Failed to watch the clocks of Ceph's monitors: {Error}", error);
        }

        _lastError = error;
    }

    public void Dispose() => _exchange.Dispose();

    // No failure here may keep the supervisor from starting Ceph's daemons.
    private static string? Try(Action step)
    {
        try
        {
            step();
            return null;
        }
        catch (Exception error) when (ExpectedFailure.Is(error) || error is SocketException)
        {
            return error.Message;
        }
    }

    public static async Task<bool> IsInQuorumAsync(CephDirectory directory, CancellationToken cancellationToken)
    {
        try
        {
            var socket = directory.MonitorSocket;
            var output = await AdminSocket.RunAsync(
                socket,
                new("mon_status"),
                Timeout.InfiniteTimeSpan,
                cancellationToken
            );
            using var status = JsonDocument.Parse(output);
            return status.RootElement.GetProperty("state").GetString() is "leader" or "peon";
        }
        catch (Exception error) when (error is SocketException or IOException or JsonException)
        {
            return false;
        }
    }

    private static IPEndPoint EndpointOf(CephMonitor monitor) => new(IPAddress.Parse(monitor.Address), Port);

    private void Publish()
    {
        if (HoldCause is { } cause)
        {
            LocalDaemons.EnsureFile(directory.MonitorHold, cause);
        }
        else if (File.Exists(directory.MonitorHold))
        {
            File.Delete(directory.MonitorHold);
        }
    }
}
