using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Primitives;

namespace Trireme.Volumes.Controllers;

/// <summary>What the volume controllers share.</summary>
internal sealed class VolumeContext(
    VolumeControllerOptions options,
    IInformerFactory informers,
    IEventRecorder events,
    ILogger logger
)
{
    /// <summary>Its reads fail without a quorum, so they are never stale.</summary>
    public IApiClient Client { get; } = options.Client.Confirmed();

    public TimeProvider Time { get; } = options.Time;

    public VolumeAccess Access { get; } = new(options.Ceph) { SkipBlocklist = IsBugPlanted };

    public RbdImages Images { get; } = new(options.Ceph);

    public Subvolumes Subvolumes { get; } = new(options.Ceph);

    public IInformerFactory Informers => informers;

    public IEventRecorder Events => events;

    public ILogger Logger => logger;

    /// <summary>Null for another driver's volume, or an invalid handle.</summary>
    public static VolumeHandle? HandleOf(PersistentVolume? volume) =>
        volume?.Spec?.Csi is { Driver: ReplicatedStorage.Driver } csi ? VolumeHandle.Parse(csi.VolumeHandle) : null;

    public IVolumeStore StoreOf(VolumeKind kind) => kind == VolumeKind.Rbd ? Images : Subvolumes;

    /// <summary>The volume of a claim, if each names the other. A claim alone may name anybody's volume.</summary>
    public async Task<PersistentVolume?> BoundVolumeAsync(
        PersistentVolumeClaim? claim,
        CancellationToken cancellationToken
    )
    {
        if (claim?.Spec?.VolumeName is not { Length: > 0 } name)
        {
            return null;
        }

        var volume = await Client.FindAsync<PersistentVolume>(null, name, cancellationToken);
        return volume?.Spec?.ClaimRef?.Uid == claim.Metadata.Uid ? volume : null;
    }

    /// <summary>Runs an action now and after each interval, and logs its expected failures.</summary>
    public async Task RepeatAsync(
        string description,
        TimeSpan interval,
        Func<Task> action,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            try
            {
                await action();
            }
            catch (CephException e) when (e.IsNotFound)
            {
                // Storage was just enabled, and the pool does not exist yet.
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                logger.LogWarning("Failed to {Action}: {Error}", description, e.Message);
            }

            await Polling.NextAsync(interval, Time, cancellationToken);
        }
    }

#if DEBUG
    // Only a lab's machines have a switchboard.
    private static bool IsBugPlanted() =>
        Environment.GetEnvironmentVariable(Switchboard.Variable) is { Length: > 0 } path
        && File.Exists(path + ".skip-blocklist");
#else
    // No file or variable may turn off fencing in a release.
    private static bool IsBugPlanted() => false;
#endif
}
