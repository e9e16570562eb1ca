using Trireme.Cluster.Membership;
using Trireme.Storage.Etcd;
using Trireme.Storage.Etcd.Membership;
using Trireme.TestKit.Etcd;

namespace Trireme.Cluster.Tests.Membership;

/// <summary>Whether a store may be replaced does not hang on what one machine has noted of its members.</summary>
public sealed class StoreSurveyTests
{
    [Fact]
    public async Task Members_that_joined_a_moment_ago_count_although_the_machine_has_not_noted_them()
    {
        var stop = TestContext.Current.CancellationToken;
        await using var cluster = await EtcdCluster.StartAsync(3);
        Uri[] noted = [cluster.Endpoints[0]];
        using var client = new EtcdClusterClient(new EtcdOptions { Endpoints = noted }, TimeProvider.System);
        Assert.True((await StoreSurvey.AskAsync(client, noted, TimeProvider.System, stop)).IsAlive);

        cluster.Members[1].Pause();
        cluster.Members[2].Pause();
        var survey = await StoreSurvey.AskAsync(client, noted, TimeProvider.System, stop);

        Assert.Equal((3, false, true), (survey.Members.Count, survey.IsAlive, survey.MayLive));
    }
}
