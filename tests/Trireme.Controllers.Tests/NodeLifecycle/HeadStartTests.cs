using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.NodeLifecycle;

namespace Trireme.Controllers.Tests.NodeLifecycle;

public sealed class HeadStartTests
{
    [Theory]
    [InlineData(19, 1000, "ReplicaSet", 2)]
    [InlineData(18, 1000, "ReplicaSet", 0)]
    [InlineData(30, 0, "ReplicaSet", 0)]
    [InlineData(30, 1000, "DaemonSet", 0)]
    [InlineData(30, 2_000_000_000, "ReplicaSet", 0)]
    public void Pods_of_a_full_node_wait_only_for_a_more_important_application(
        int count,
        int priority,
        string owner,
        int seconds
    )
    {
        var special = PodOf(owner, priority);
        List<Pod> pods = [.. Enumerable.Repeat(PodOf("ReplicaSet", 0), count), special];

        Assert.Equal(TimeSpan.FromSeconds(seconds), HeadStart.Remaining(pods[0], pods, TimeSpan.FromSeconds(1)));
        Assert.Equal(TimeSpan.Zero, HeadStart.Remaining(special, pods, TimeSpan.FromSeconds(1)));
    }

    private static Pod PodOf(string owner, int priority) =>
        new()
        {
            Metadata = new() { OwnerReferences = [new() { Kind = owner }] },
            Spec = new() { Priority = priority },
        };
}
