using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>A volume as a node has mounted it for an idle pod.</summary>
internal sealed record ScratchMount(NodeEndpoint Node, string Volume, string PodUid)
{
    /// <summary>What follows a verb of the node's endpoint.</summary>
    public string Path => $"{Volume}?pod={PodUid}";
}

/// <summary>Lets a restore read or write the files of a volume of any class, through a claim and a pod of its own.</summary>
/// <remarks>The caller holds <see cref="BackupLock.Restores"/>, so whatever exists of them is a killed restore's.</remarks>
internal sealed class ScratchClaims(IApiClient client, BackupContext context)
{
    private const string Namespace = "kube-system";

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(500);

    public static NamespacedName Source { get; } = new(Namespace, "trireme-restore-source");

    public static NamespacedName Target { get; } = new(Namespace, "trireme-restore-target");

    /// <summary>Creates a claim, which is <see cref="Source"/> or <see cref="Target"/>, and has it mounted.</summary>
    public async Task<ScratchMount> MountAsync(PersistentVolumeClaim claim, CancellationToken cancellationToken)
    {
        var name = claim.Metadata.Name!;
        (claim.Metadata.Labels, claim.Metadata.Annotations) = (null, new() { [BackupAnnotations.Interval] = "0" });
        await client.CreateAsync(claim, cancellationToken);
        await client.CreateAsync(PodFor(name), cancellationToken);
        var pod = await WaitAsync(name, found => found?.Status?.Phase == "Running", "did not start", cancellationToken);
        var bound = await client.GetAsync<PersistentVolumeClaim>(Namespace, name, cancellationToken);
        var node = await context.Nodes.FindAsync(pod!.Spec!.NodeName!, cancellationToken);
        return new(node, bound.Spec!.VolumeName!, pod.Metadata.Uid!);
    }

    public async Task UnmountAsync(NamespacedName claim, CancellationToken cancellationToken)
    {
        await client.DeleteAsync<Pod>(Namespace, claim.Name, null, cancellationToken);
        await WaitAsync(claim.Name, found => found is null, "did not stop", cancellationToken);
    }

    /// <summary>Deletes both claims, and the volumes that they have not handed over.</summary>
    public async Task RemoveAsync(CancellationToken cancellationToken)
    {
        foreach (var claim in new[] { Source, Target })
        {
            await UnmountAsync(claim, cancellationToken);
            await client.DeleteAsync<PersistentVolumeClaim>(Namespace, claim.Name, null, cancellationToken);
            var start = context.Time.GetTimestamp();
            while (
                await client.FindAsync<PersistentVolumeClaim>(Namespace, claim.Name, cancellationToken) is not null
                && context.Time.GetElapsedTime(start) < s_timeout
            )
            {
                await Task.Delay(s_pollInterval, context.Time, cancellationToken);
            }
        }
    }

    private static Pod PodFor(string name) =>
        new()
        {
            Metadata = new() { Namespace = Namespace, Name = name },
            Spec = new()
            {
                AutomountServiceAccountToken = false,
                TerminationGracePeriodSeconds = 1,
                Volumes =
                [
                    new()
                    {
                        Name = "data",
                        PersistentVolumeClaim = new() { ClaimName = name },
                    },
                ],
                Containers =
                [
                    new()
                    {
                        Name = "idle",
                        Image = Images.TriremeImages.PauseReference,
                        ImagePullPolicy = PullPolicy.Never,
                        VolumeMounts = [new() { Name = "data", MountPath = "/data" }],
                    },
                ],
            },
        };

    private async Task<Pod?> WaitAsync(
        string name,
        Func<Pod?, bool> isDone,
        string failure,
        CancellationToken cancellationToken
    )
    {
        var start = context.Time.GetTimestamp();
        while (true)
        {
            var pod = await client.FindAsync<Pod>(Namespace, name, cancellationToken);
            if (isDone(pod))
            {
                return pod;
            }

            if (context.Time.GetElapsedTime(start) > s_timeout)
            {
                throw new BackupException($"The pod {name} {failure}: see 'kubectl get events -n {Namespace}'");
            }

            await Task.Delay(s_pollInterval, context.Time, cancellationToken);
        }
    }
}
