using Microsoft.Extensions.Logging;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Storage;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Cluster.Supervision.Datastore;

/// <summary>Keeps room in the store, see <see cref="StoreRoom"/>: each server looks whether its member leads, and that one's does the work and says what people must do.</summary>
internal sealed class StoreUpkeep(MachineDirectory directory, EndpointBook endpoints, Func<MachineConfig> config, StoreRoom room, IEventRecorder events, TimeProvider time, ILogger logger)
{
    // A store that is full stands still until the next look.
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(10);

    // The member watch's list is itself up to ten seconds old.
    private static readonly TimeSpan s_viewInterval = TimeSpan.FromSeconds(2);

    // Events are kept for an hour.
    private static readonly TimeSpan s_repetition = TimeSpan.FromMinutes(30);

    private string? _said;
    private long _saidAt;

    /// <summary>The members as last seen. etcd is asked only when they are unknown or short of room: listing its alarms is a write.</summary>
    public Func<IReadOnlyList<EtcdMember>?> Members { get; init; } = static () => null;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var quota = config().EtcdQuota;
        var hasRoom = false;
        while (true)
        {
            await Polling.NextAsync(hasRoom ? s_viewInterval : s_interval, time, cancellationToken);
            var current = config();
            if (current.EtcdQuota != quota)
            {
                (quota, room.QuotaBytes) = (current.EtcdQuota, current.EtcdQuotaBytes);
            }

            hasRoom = room.HasRoom(Members(), EtcdAddresses.ClientUrl(current.AdvertiseAddress));
            if (hasRoom)
            {
                Say(current, null);
                continue;
            }

            if (current.EtcdMember.Length == 0 || !Directory.Exists(directory.Etcd))
            {
                continue;
            }

            try
            {
                using var client = EtcdMembers.CreateClient(directory, endpoints.Known.Members(current.AdvertiseAddress), time);
                Say(current, await room.TendAsync(client, EtcdAddresses.ClientUrl(current.AdvertiseAddress), cancellationToken));
            }
            catch (Exception e) when (e is StoreUnavailableException or EtcdRefusedException or IOException or System.Security.Cryptography.CryptographicException)
            {
                logger.LogDebug("Failed to check the etcd database size: {Reason}", e.Message);
            }
        }
    }

    private void Say(MachineConfig current, string? warning)
    {
        if (warning is not null && (warning != _said || time.GetElapsedTime(_saidAt) > s_repetition))
        {
            _saidAt = time.GetTimestamp();
            logger.LogError("{Warning}", warning);
            events.OfNode(current.Name, "Warning", "StoreNearlyFull", warning);
        }

        _said = warning;
    }
}
