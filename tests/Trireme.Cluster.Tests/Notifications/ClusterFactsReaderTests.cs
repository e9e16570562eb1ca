using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Notifications;
using Trireme.Cluster.Tests.Diagnostics;
using Trireme.Cluster.Tests.Upgrades;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Notifications;

public sealed class ClusterFactsReaderTests
{
    [Fact]
    public async Task Outages_count_only_from_a_leader_that_renews_its_lease()
    {
        var token = TestContext.Current.CancellationToken;
        await using var api = new TestApi();
        await using var machine = new ServedMachine(ServedMachine.Server);
        using var machines = new MachineClient(machine.Data, machine.Time);
        var reader = new ClusterFactsReader(machine.Data, api.Confirmed(), machines, machine.Time, NullLogger.Instance);
        api.Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = OutageReport.Namespace, Name = OutageReport.Name },
                Data = new() { [OutageReport.Key] = new OutageReport("a", []).ToJson() },
            }
        );
        var order = new UpgradeOrder
        {
            Id = "1",
            Program = TestPrograms.Program(31),
            State = UpgradeState.Failed,
            Reason = "no space",
        };
        await new UpgradeOrders(api).TryWriteAsync(new(null, null), order, token);

        var facts = await UntilAsync("a", read => read.Outages is not null);
        Assert.Null(facts.ObserverProblem);
        Assert.StartsWith("no space", facts.UpgradeProblem, StringComparison.Ordinal);
        facts = await UntilAsync(null, read => read.Outages is null);
        Assert.StartsWith("no controller manager leads", facts.ObserverProblem, StringComparison.Ordinal);
        facts = await UntilAsync("b", read =>
            read.ObserverProblem?.Contains("does not report", StringComparison.Ordinal) == true
        );
        Assert.Null(facts.Outages);

        async Task<ClusterFacts> UntilAsync(string? leader, Func<ClusterFacts, bool> holds)
        {
            var read = new ClusterFacts();
            await Eventually.HoldsAsync(
                async () =>
                {
                    machine.Time.Advance(Notifier.Interval);
                    if (leader is not null)
                    {
                        api.Seed(
                            new Lease
                            {
                                Metadata = new() { Namespace = "kube-system", Name = "kube-controller-manager" },
                                Spec = new() { HolderIdentity = leader, RenewTime = machine.Time.GetUtcNow() },
                            }
                        );
                    }

                    return holds(read = await reader.ReadAsync(machine.Config, [], token));
                },
                "the facts follow the Lease"
            );
            return read;
        }
    }
}
