using Trireme.Cluster.Membership;
using Trireme.Storage.Etcd;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Cluster.Tests.Membership;

public sealed class QuorumSurveyTests
{
    [Fact]
    public async Task A_majority_that_answers_late_is_a_quorum_and_a_frozen_one_is_not()
    {
        var (time, stop) = (TimeProvider.System, TestContext.Current.CancellationToken);
        await using var cluster = await EtcdCluster.StartAsync(3);
        var options = new EtcdOptions { Endpoints = cluster.Endpoints };
        cluster.Members[1].Pause();
        cluster.Members[2].Pause();

        var waiting = QuorumSurvey.ListAsync(options, Eventually.Limit, time, stop);
        var frozen = await QuorumSurvey.ListAsync(options, 2 * options.AttemptTimeout, time, stop);
        cluster.Members[1].Resume();
        var late = (await waiting)!;

        Assert.False(Quorum.Of(frozen ?? []).IsHeld);
        Assert.Equal(new Quorum(3, 2), Quorum.Of(late));
        Assert.True(late.Single(member => member.Name == cluster.Members[1].Name).IsSlow);
    }
}
