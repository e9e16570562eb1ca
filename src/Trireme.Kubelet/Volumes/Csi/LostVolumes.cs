using System.Collections.Concurrent;
using Trireme.Api.Volumes;
using Trireme.Component.Lifetime;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>Finds replicated volumes that their driver unmounted because the Ceph client died or was fenced.</summary>
/// <remarks>Running containers keep the dead mount, so they must stop before the volume is mounted again.</remarks>
internal sealed class LostVolumes(Publications publications, TimeProvider time)
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(2);
    private readonly ConcurrentDictionary<(string PodUid, string Name), bool> _recovering = new();

    /// <summary>The number of replicated volumes of each pod, by UID.</summary>
    public IEnumerable<KeyValuePair<string, int>> Users() =>
        publications.All.Where(p => p.Driver == ReplicatedStorage.Driver).CountBy(p => p.PodUid);

    public bool IsLost(Publication publication) =>
        publication.Driver == ReplicatedStorage.Driver && publications.HasLostMount(publication);

    public IEnumerable<LostVolume> Of(string podUid) =>
        publications
            .All.Where(p => p.PodUid == podUid && IsLost(p))
            .Select(p => new LostVolume(p.Name, "failed or was fenced", _ => BeginRecoveryAsync(p))
            {
                MayBeFenced = true,
            });

    public bool HasAny(string podUid)
    {
        try
        {
            return Of(podUid).Any();
        }
        catch (IOException)
        {
            // A volume was torn down while its state was read.
            return false;
        }
    }

    /// <summary>Allows a new mount, once the pod's containers have stopped.</summary>
    private Task BeginRecoveryAsync(Publication publication)
    {
        _recovering[(publication.PodUid, publication.Name)] = true;
        publications.SetUnready(publication);
        return Task.CompletedTask;
    }

    /// <summary>A recovery needs no API, because the driver confirms the attachment in Ceph.</summary>
    public bool IsRecovering(Publication publication) =>
        _recovering.ContainsKey((publication.PodUid, publication.Name));

    public void EndRecovery(Publication publication) =>
        _recovering.TryRemove((publication.PodUid, publication.Name), out _);

    /// <summary>Wakes the pods of lost volumes until cancelled.</summary>
    public Task RunAsync(Action<string> wake, CancellationToken cancellationToken) =>
        Loops.EveryAsync(
            s_period,
            time,
            _ =>
            {
                try
                {
                    publications.All.Where(IsLost).ToList().ForEach(publication => wake(publication.PodUid));
                }
                catch (IOException)
                {
                    // A volume was torn down while its state was read.
                }

                return Task.CompletedTask;
            },
            cancellationToken
        );
}
