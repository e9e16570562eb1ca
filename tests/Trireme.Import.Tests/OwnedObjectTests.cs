using Trireme.Client.Trash;
using Trireme.Import.Reading;
using Trireme.Import.Restoring;

namespace Trireme.Import.Tests;

/// <summary>What operators own, in the trash and on its way back. The tests play the operators.</summary>
public sealed class OwnedObjectTests : TwoClusters
{
    [Theory]
    [InlineData("volsync.backube/v1alpha1", "ReplicationSource", "volsync.backube/cleanup", false)]
    [InlineData("velero.io/v2alpha1", "DataUpload", "app", false)]
    [InlineData("volsync.backube/v1alpha1", "ReplicationDestination", "app", true)]
    [InlineData("postgresql.cnpg.io/v1", "Cluster", "volsync.backube/cleanup", true)]
    public async Task The_temporary_claim_of_a_backup_tool_takes_no_space_in_the_trash(
        string apiVersion,
        string kind,
        string label,
        bool isKept
    )
    {
        var claim = await Source.ApplyAsync(
            "PersistentVolumeClaim",
            "copy",
            $$"""
            metadata: {labels: { {{label}}: a1 },
              ownerReferences: [{apiVersion: {{apiVersion}}, kind: {{kind}}, name: nightly, uid: a1, controller: true}]},
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi} }, volumeName: pv,
              dataSource: {kind: PersistentVolumeClaim, name: data} }
            """
        );
        await Source.ApplyAsync(
            "PersistentVolume",
            "pv",
            $$"""
            spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, persistentVolumeReclaimPolicy: Delete,
              csi: {driver: {{Api.Volumes.ReplicatedStorage.Driver}}, volumeHandle: x},
              claimRef: {namespace: shop, name: copy, uid: {{claim.Metadata.Uid}} } }
            """
        );

        await Source.DeleteAsync("PersistentVolumeClaim", "copy");
        await Source.DeleteAsync("PersistentVolume", "pv");

        Assert.Equal(isKept, (await new TrashClient(Source.Client).ListVolumesAsync(Stop)).Contains("pv"));
    }

    [Fact]
    public async Task An_object_that_its_operator_replaces_during_a_restore_is_no_failure()
    {
        await Source.ApplyAsync("ConfigMap", "generated", "data: {by: former}");
        await Source.DeleteAsync("ConfigMap", "generated");
        var deletion = await new TrashSelection(Source.Client, TimeProvider.System).FindAsync(
            new("cm", "generated", null),
            _ => { },
            Stop
        );
        var plan = await new RestorePlanner(
            Source.Client,
            new KeptVolumes(Source.Client, TimeProvider.System),
            new() { IsUndoingDeletion = true }
        ).PlanAsync(deletion.Objects, Stop);

        // The first patch is the one that hands the restored object over.
        var patches = 0;
        Source.Server.Around = async (http, server) =>
        {
            if (http.Request.Method == "PATCH" && IsWrite(http.Request) && Interlocked.Increment(ref patches) == 1)
            {
                await Source.DeleteAsync("ConfigMap", "generated");
                await Source.ApplyAsync("ConfigMap", "generated", "data: {by: operator}");
            }

            await server(http);
        };
        var report = await plan.ApplyAsync(TimeProvider.System, _ => { }, Stop);

        Assert.Equal(ImportAction.Create, Entry(report, "generated").Action);
        Assert.Equal("operator", await Source.FieldAsync("ConfigMap", "generated", "data", "by"));
    }
}
