using Trireme.Cluster.Apply;
using Trireme.Cluster.Recovery;

namespace Trireme.Cluster.Tests.Apply;

public partial class ApplyPlannerTests
{
    private static readonly RecoverySource s_source = new("/backups", "key", "latest");
    private static readonly VolumeFacts s_saved = new(
        "shop/data",
        IsReplicated: false,
        IsWanted: true,
        DateTimeOffset.UnixEpoch,
        null
    );

    [Fact]
    public void A_restore_takes_the_place_of_the_creation_and_continues_where_it_was_killed()
    {
        var begun = Changed(Member("b"), m => m with { CreatedCluster = true, IsIncomplete = true, Restoring = "x" });
        var joined = Running("a", Member("a"), Blank("b"));
        var filling = joined with { Cluster = joined.Cluster! with { Recovery = RecoveryStage.Filling } };

        AssertSteps(
            Restoring(Facts(Blank("a"), Blank("b")) with { KnownClusterId = "id" }),
            "Restore a",
            "Join b",
            "Refill "
        );
        AssertSteps(Restoring(Facts(Blank("a"), begun)), "Restore b", "Join a", "Refill ");
        AssertSteps(Restoring(filling), "Join b", "Refill ");
        AssertSteps(
            Restoring(filling with { Cluster = filling.Cluster with { Recovery = RecoveryStage.Finished } }),
            "Join b"
        );
        Assert.Contains(ApplyPlanner.Plan(filling).Warnings, warning =>
            warning.Message.Contains("--restore-from", StringComparison.Ordinal)
        );

        // Either would leave an empty cluster where the user expects the old one.
        AssertRefused(Facts(Blank("a"), begun), "restore is unfinished");
        AssertRefused(Restoring(Facts(Changed(begun, m => m with { Restoring = null }))), "begun to create");
        AssertRefused(Restoring(joined), "needs bare machines");
        AssertRefused(
            Restoring(Facts(begun)) with
            {
                Options = joined.Options with { Restore = s_source with { Backup = "earlier" } },
            },
            "restored from x"
        );
    }

    [Fact]
    public void A_restore_that_cannot_end_with_all_data_is_refused_before_it_begins()
    {
        var (bare, unsaved) = (Facts(Blank("a")), s_saved with { Taken = null });
        var allowed = Restoring(bare, unsaved) with
        {
            Options = bare.Options with { Restore = s_source with { AllowEmptyVolumes = true } },
        };
        var otherRange = bare with
        {
            File = bare.File with { Settings = new Dictionary<string, string> { ["podCIDR"] = "10.7.0.0/16" } },
        };

        AssertRefused(Restoring(bare, unsaved), "shop/data: it has no backup");
        AssertRefused(Restoring(bare, s_saved with { IsReplicated = true }), "needs replicated storage");
        AssertRefused(Restoring(bare with { KnownClusterId = "other" }), "another cluster");
        Assert.Contains(ApplyPlanner.Plan(Restoring(otherRange)).Problems, problem =>
            problem.Message.StartsWith("podCIDR is", StringComparison.Ordinal)
        );
        foreach (var facts in new[] { allowed, Restoring(bare, unsaved with { IsWanted = false }) })
        {
            AssertSteps(facts, "Restore a", "Refill ");
            Assert.Contains(ApplyPlanner.Plan(facts).Warnings, warning =>
                warning.Message.Contains("empty volume", StringComparison.Ordinal)
            );
        }
    }

    private static ApplyFacts Restoring(ApplyFacts facts, VolumeFacts? volume = null) =>
        facts with
        {
            Options = facts.Options with { Restore = s_source },
            Backup = facts.Cluster is null
                ? new(
                    "x",
                    DateTimeOffset.UnixEpoch,
                    "id",
                    [volume ?? s_saved],
                    new MachineConfig { Name = "old", AdvertiseAddress = System.Net.IPAddress.Loopback }.ToClusterYaml()
                )
                : null,
        };
}
