using System.Globalization;
using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;
using Trireme.Component.Logging;
using Trireme.Primitives;

namespace Trireme.Cluster.Clocks;

/// <summary>Makes this machine's daemons fetch the current service keys while they refuse clients' tickets.</summary>
/// <remarks>
/// A daemon fetches keys when its own clock says that they have expired. If that is later than the monitors replace
/// them, it stays up but refuses every new connection.
/// </remarks>
internal sealed class ServiceKeyWatch(CephDirectory directory, TimeProvider time, ILogger logger)
{
    private const string Refusal = "could not get service secret";
    private const string TicketLifetime = "auth_service_ticket_ttl";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_quietPeriod = TimeSpan.FromSeconds(5);

    // Ceph's timestamps overflow in 2106.
    private static readonly DateTimeOffset s_afterAnyExpiry = new(2100, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private Dictionary<CephDaemon, Watched> _watched = [];

    public Task RoundAsync(CancellationToken cancellationToken)
    {
        _watched = CephDaemon
            .Enabled(directory)
            .Where(daemon => daemon.Type != CephDaemon.Monitor)
            .ToDictionary(daemon => daemon, daemon => _watched.GetValueOrDefault(daemon) ?? new(daemon, directory));
        return Task.WhenAll(_watched.Values.Select(watched => CheckAsync(watched, cancellationToken)));
    }

    private async Task CheckAsync(Watched watched, CancellationToken cancellationToken)
    {
        try
        {
            if (watched.ReadRefusals() > 0)
            {
                await BeginRenewalAsync(watched, cancellationToken);
            }
            else if (watched.MayBeRenewing && IsQuiet(watched))
            {
                await watched.RunAsync(new("config unset") { ["var"] = TicketLifetime }, cancellationToken);
                (watched.MayBeRenewing, watched.RefusedAt) = (false, null);
            }
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            // The daemon is stopped or hung, which the supervisor reports already.
            logger.LogDebug("Failed to check the keys of {Daemon}: {Error}", watched.Daemon.Entity, error.Message);
        }
    }

    private bool IsQuiet(Watched watched) =>
        watched.RefusedAt is not { } refusedAt || time.GetElapsedTime(refusedAt) > s_quietPeriod;

    private async Task BeginRenewalAsync(Watched watched, CancellationToken cancellationToken)
    {
        if (await IsStartingAsync(watched, cancellationToken))
        {
            return;
        }

        if (watched.RefusedAt is null)
        {
            logger.LogWarning(
                "Renewing the service keys of {Daemon}, which refused a ticket. If this recurs, check the clocks",
                watched.Daemon.Entity
            );
        }

        // Ceph has no command for this, and a restart would interrupt working clients. A daemon keeps using a key for
        // up to a quarter of the ticket lifetime after its expiry, so a negative lifetime makes it renew that early.
        var seconds = -4 * (long)(s_afterAnyExpiry - time.GetUtcNow()).TotalSeconds;
        var value = CephCommand.List(seconds.ToString(CultureInfo.InvariantCulture));
        (watched.MayBeRenewing, watched.RefusedAt) = (true, time.GetTimestamp());
        await watched.RunAsync(new("config set") { ["var"] = TicketLifetime, ["val"] = value }, cancellationToken);
    }

    // An OSD or MDS starts by waiting for keys that it does not consider expired, and only then offers this command.
    private static async Task<bool> IsStartingAsync(Watched watched, CancellationToken cancellationToken) =>
        watched.Daemon.Type != CephDaemon.Manager
        && !(await watched.RunAsync(new("status"), cancellationToken)).Contains("whoami", StringComparison.Ordinal);

    private sealed class Watched(CephDaemon daemon, CephDirectory directory)
    {
        private readonly LogFileReader _log = new(directory.Machine.LogOf(daemon.Component), tail: 0, follow: true);

        public CephDaemon Daemon => daemon;

        /// <summary>True at first, because the previous supervisor may have ended during a renewal.</summary>
        public bool MayBeRenewing { get; set; } = true;

        public long? RefusedAt { get; set; }

        public int ReadRefusals() =>
            _log.ReadNew().Count(entry => entry.Line.Contains(Refusal, StringComparison.Ordinal));

        public Task<string> RunAsync(CephCommand command, CancellationToken cancellationToken) =>
            AdminSocket.RunAsync(directory.SocketOf(daemon.Component), command, s_timeout, cancellationToken);
    }
}
