using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Trash;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Recovery;

/// <summary>Removes from a restored etcd what describes the lost machines, before any controller or kubelet runs.</summary>
internal sealed class FormerSite(IApiClient client, MachineDirectory directory)
{
    private const int Parallelism = 8;

    // Ceph is created again, and no rollout or backup is under way.
    private static readonly string[] s_recordPrefixes =
    [
        ReplicatedStorage.SettingsConfigMap,
        JoinRoles.RolloutName,
        JoinMaterial.UpgradeName,
        "trireme-volume-",
    ];

    public static async Task<List<FormerWorkload>> ListWorkloadsAsync(IApiClient client, CancellationToken stop) =>
        [
            .. (await client.ListAsync<Deployment>(null, null, stop)).Items.Select(one =>
                Of(one, one.Status?.ReadyReplicas, one.Spec?.Replicas)
            ),
            .. (await client.ListAsync<StatefulSet>(null, null, stop)).Items.Select(one =>
                Of(one, one.Status?.ReadyReplicas, one.Spec?.Replicas)
            ),
        ];

    public async Task RemoveAsync(string snapshot, DateTimeOffset? asOf, Action<string> warn, CancellationToken stop)
    {
        var nodes = (await client.ListAsync<Node>(null, null, stop)).Items;
        var record = await RecoveryRecord.ReadAsync(client, directory, stop)
            ?? await new RecoveryRecord(
                BackupSite.Of(directory).Id,
                snapshot,
                asOf,
                (await ListWorkloadsAsync(client, stop)).FindAll(workload =>
                    workload is { Ready: > 0, Namespace: not JoinMaterial.System }
                ),
                nodes.ConvertAll(Describe)
            ).WriteAsync(client, stop);
        if (record.Stage != RecoveryStage.Cleaning)
        {
            return;
        }

        await RemoveAsync<Secret>(JoinMaterial.System, IsRecord, stop);
        await RemoveAsync<ConfigMap>(JoinMaterial.System, IsRecord, stop);
        await RemoveAsync<Lease>(JoinMaterial.System, IsRecord, stop);
        await RemoveAsync<Lease>("kube-node-lease", _ => true, stop);

        // Each returns when it is filled. Until then its pods are not scheduled, and no node is blamed for failed mounts.
        await RemoveAsync<PersistentVolume>(null, BackupCoverage.IsBuiltIn, stop);
        await RemoveAsync<VolumeAttachment>(null, _ => true, stop);
        await RemoveAsync<CSINode>(null, _ => true, stop);
        await RemoveAsync<Node>(null, _ => true, stop);
        foreach (var node in record.Nodes)
        {
            await new NodeNames(client).ReleaseAsync(NodeNames.RecordOf(node.Name), stop);
        }

        var bound = (await client.ListAsync<Pod>(null, null, stop)).Items.Where(pod => pod.Spec?.NodeName is [_, ..]);
        await Parallel.ForEachAsync(
            bound,
            new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = stop },
            MoveAsync
        );

        // The data of deleted volumes was on the lost disks.
        var trash = new TrashClient(client);
        foreach (var volume in await trash.ListVolumesAsync(stop))
        {
            await trash.TryTakeVolumeAsync(volume, stop);
        }

        await (record with { Stage = RecoveryStage.Filling }).WriteAsync(client, stop);

        async ValueTask MoveAsync(Pod pod, CancellationToken token)
        {
            try
            {
                await RecreateAsync(pod, token);
            }
            catch (ApiException error)
            {
                warn($"pod {NamespacedName.Of(pod)} is not restored; see 'trireme undelete pod': {error.Message}");
            }
        }
    }

    private static FormerWorkload Of(IKubernetesObject workload, int? ready, int? wanted) =>
        new(workload.Kind!, workload.Metadata.Namespace!, workload.Metadata.Name!, Math.Min(ready ?? 0, wanted ?? 1));

    private static bool IsRecord(IKubernetesObject found) =>
        s_recordPrefixes.Any(prefix => found.Metadata.Name!.StartsWith(prefix, StringComparison.Ordinal));

    private static FormerNode Describe(Node node) =>
        new(
            node.Metadata.Name!,
            (node.Metadata.Labels ?? []).Where(label => IsSetByUser(label.Key)).ToDictionary(),
            [
                .. from taint in node.Spec?.Taints ?? []
                where IsSetByUser(taint.Key!)
                select new[] { taint.Key!, taint.Value ?? "", taint.Effect! },
            ]
        );

    private static bool IsSetByUser(string key) =>
        !key.Contains("kubernetes.io/", StringComparison.Ordinal)
        && !key.Contains("trireme.dev/", StringComparison.Ordinal);

    /// <summary>Replaces a pod that is bound to a node. Unless it has a controller, its copy is created here.</summary>
    private async Task RecreateAsync(Pod pod, CancellationToken stop)
    {
        var metadata = pod.Metadata;
        var isOwned = metadata.OwnerReferences?.Exists(owner => owner.Controller == true) == true;
        await client.DeleteAsync<Pod>(metadata.Namespace, metadata.Name!, new(GracePeriodSeconds: 0), stop);
        if (
            !isOwned
            && pod
                is {
                    Metadata: { DeletionTimestamp: null, Finalizers: null or [] },
                    Status.Phase: "Running" or "Pending"
                }
        )
        {
            pod.Metadata = new()
            {
                Namespace = metadata.Namespace,
                Name = metadata.Name,
                Labels = metadata.Labels,
                Annotations = metadata.Annotations,
                OwnerReferences = metadata.OwnerReferences,
            };
            (pod.Spec!.NodeName, pod.Spec.EphemeralContainers, pod.Status) = (null, null, null);
            await client.CreateAsync(pod, stop);
        }
    }

    private async Task RemoveAsync<T>(string? space, Func<T, bool> isFormer, CancellationToken stop)
        where T : class, IKubernetesObject<T>
    {
        foreach (
            var metadata in (await client.ListAsync<T>(space, null, stop))
                .Items.Where(isFormer)
                .Select(one => one.Metadata)
        )
        {
            await client.DeleteAsync<T>(metadata.Namespace, metadata.Name!, null, stop);
            if (metadata.Finalizers is [_, ..])
            {
                await client.PatchAsync<T>(
                    metadata.Namespace,
                    metadata.Name!,
                    Patch.Merge("""{"metadata":{"finalizers":null}}"""u8.ToArray()),
                    null,
                    stop
                );
            }
        }
    }
}
