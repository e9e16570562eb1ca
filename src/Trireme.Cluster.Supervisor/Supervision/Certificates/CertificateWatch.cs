using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Certificates;

/// <summary>Tells the cluster when this machine's certificates end, and raises the alarm when one should have been renewed and was not.</summary>
internal sealed class CertificateWatch(MachineDirectory directory, Func<MachineConfig> config, NodeFacts facts, IEventRecorder events, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);

    // Events are gone after an hour, and this one is to be seen for as long as it is true.
    private static readonly TimeSpan s_repeat = TimeSpan.FromMinutes(50);

    private readonly Dictionary<string, DateTimeOffset> _said = [];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await LookAsync(cancellationToken);
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException)
            {
                logger.LogDebug("Failed to report certificate expiry dates to the cluster: {Reason}", e.Message);
            }

            await Polling.NextAsync(s_interval, time, cancellationToken);
        }
    }

    internal async Task LookAsync(CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();
        var found = CertificateFacts.Of(CertificateInventory.Read(directory, config(), now));
        Say("CertificateEndsSoon", found.LeafWarning(now), now);
        Say("AuthorityEndsSoon", found.AuthorityWarning(now), now);
        await facts.SayAsync(found.ToAnnotations(), cancellationToken);
    }

    private void Say(string reason, string? warning, DateTimeOffset now)
    {
        if (warning is null || (_said.TryGetValue(reason, out var last) && now - last < s_repeat))
        {
            return;
        }

        _said[reason] = now;
        logger.LogWarning("On this machine {Warning}", warning);
        events.OfNode(config().Name, "Warning", reason, char.ToUpperInvariant(warning[0]) + warning[1..]);
    }
}
