using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.ClusterDns;

namespace Trireme.Controllers.Tests.ClusterDns;

public sealed class DnsSpreadControllerTests
{
    [Theory]
    [InlineData("a1 a2 a3", "b1", true, true)]
    [InlineData("a1 a2 b1", "c1", true, true)]
    [InlineData("a1 a2 b1", "b2", true, false)] // it would be no better
    [InlineData("a1 a2 a3", "b1!", true, false)] // it could not run there
    [InlineData("a1 a2 a3", "b1", false, false)] // one is missing already
    public async Task A_replica_leaves_a_crowded_zone_once_when_another_can_take_it(string running, string free, bool ready, bool moved)
    {
        await using var harness = new ControllerHarness();
        var controller = harness.Add(c => new DnsSpreadController(c));
        foreach (var name in running.Split(' ').Append(free))
        {
            harness.Api.Seed(new Node
            {
                Metadata = new() { Name = name.TrimEnd('!'), Labels = new() { [WellKnownLabels.Zone] = name[..1] } },
                Spec = new() { Taints = name.EndsWith('!') ? [new Taint { Key = "special", Effect = TaintEffect.NoSchedule }] : null },
                Status = new() { Conditions = [new() { Type = "Ready", Status = "True" }] },
            });
        }

        foreach (var node in running.Split(' '))
        {
            harness.Api.Seed(new Pod
            {
                Metadata = new() { Namespace = "kube-system", Name = $"dns-{node}", Labels = new() { ["k8s-app"] = "kube-dns" } },
                Spec = new() { NodeName = node, Containers = [new() { Name = "dns", Image = "dns" }] },
                Status = new() { Phase = PodPhase.Running, Conditions = [new() { Type = "Ready", Status = ready || node != "a1" ? "True" : "False" }] },
            });
        }

        await harness.StartAsync();
        await controller.ReconcileAsync(new("kube-system", "coredns"), harness.Token);
        await controller.ReconcileAsync(new("kube-system", "coredns"), harness.Token);

        Assert.Equal(moved ? "dns-a" : "", string.Concat(harness.Api.Writes.Where(w => w.Verb == "delete").Select(w => w.Key.Name[..^1])));
    }
}
