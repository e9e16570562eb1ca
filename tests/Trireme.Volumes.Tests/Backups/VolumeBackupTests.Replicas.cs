using Trireme.Api.Models.Core.V1;
using Trireme.Ceph;
using Trireme.Cluster.Backups;

namespace Trireme.Volumes.Tests.Backups;

public sealed partial class VolumeBackupTests
{
    [Fact]
    public async Task Replicas_are_taken_at_one_instant_and_one_that_fails_does_not_stop_the_others()
    {
        var standby = new VolumeHandle(VolumeKind.Rbd, TestCeph.UniqueName("standby"));
        await CreateImageAsync(4096);
        Seed(standby, null, "-1");
        SeedReplica("data");
        SeedReplica("data-1");
        using var nodes = new NodeClient(_api, _context.Machine, _context.Time);
        var context = new BackupContext(_context.Machine, _context.Storage, _context.Time, _context.Logger)
        {
            Nodes = nodes,
        };
        var scheduler = new BackupScheduler(_api, context, this);

        Assert.Equal(1, await TakeDueAsync());
        var alone = Assert.Single(await _repository.ListAsync(null, Token));
        Assert.Contains("same instant", alone.Manifest!.Warning, StringComparison.Ordinal);

        // Only the standby is due now.
        await _ceph.RunAsync(
            "rbd",
            "import",
            $"--image-feature={CephNames.ImageFeatures}",
            _directory["image"],
            standby.ImageSpec
        );
        Assert.Equal(0, await TakeDueAsync());
        var together = await _repository.ListAsync(null, Token);
        Assert.Equal(2, together.Count);
        Assert.All(together, backup =>
            Assert.DoesNotContain("same instant", backup.Manifest!.Warning, StringComparison.Ordinal)
        );

        async Task<int> TakeDueAsync()
        {
            var due = (await scheduler.PlanAsync(s_policy, Token)).Claims.Where(one =>
                one.Schedule.Due <= context.Time.GetUtcNow()
            );
            var results = await scheduler.TakeAsync(
                _repository,
                [.. due.Select(one => one.Claimed)],
                false,
                s_policy,
                Token,
                completesWorkloads: true
            );
            return results.Count(result => result.Error is not null);
        }

        void SeedReplica(string claim) =>
            _api.Seed(
                new Pod
                {
                    Metadata = new()
                    {
                        Namespace = "default",
                        Name = claim,
                        OwnerReferences =
                        [
                            new()
                            {
                                ApiVersion = "apps/v1",
                                Kind = "StatefulSet",
                                Name = "db",
                                Uid = "db",
                                Controller = true,
                            },
                        ],
                    },
                    Spec = new()
                    {
                        NodeName = "node",
                        Containers = [new() { Name = "db", Image = "db" }],
                        Volumes =
                        [
                            new()
                            {
                                Name = "data",
                                PersistentVolumeClaim = new() { ClaimName = claim },
                            },
                        ],
                    },
                    Status = new() { Phase = "Running" },
                }
            );
    }
}
