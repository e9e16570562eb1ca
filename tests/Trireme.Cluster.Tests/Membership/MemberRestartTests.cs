using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Tests.Membership;

public sealed class MemberRestartTests
{
    private static readonly MachineRecord s_own = new("000000000001", new Uri("https://10.0.0.1:2380"));

    [Fact]
    public async Task A_member_gives_up_the_lead_before_it_goes_and_counts_as_back_when_it_answers()
    {
        var members = new FakeEtcdMembers(Member(1, leads: true), Member(2), Member(3));
        var restarted = 0;
        Assert.Null(await MemberRestart.RunAsync(
            members,
            s_own,
            _ =>
            {
                restarted++;
                Assert.False(members.Members[0].Status!.IsLeader);
                Assert.Single(members.Members, m => m.Status!.IsLeader);
                return Task.CompletedTask;
            },
            new FakeTimeProvider(),
            TestContext.Current.CancellationToken));
        Assert.Equal(1, restarted);
    }

    [Fact]
    public async Task While_another_member_is_away_it_stays()
    {
        var members = new FakeEtcdMembers(Member(1, leads: true), Member(2), Member(3) with { IsHealthy = false });
        var obstacle = await MemberRestart.RunAsync(
            members, s_own, _ => throw new InvalidOperationException("Two would be away"), new FakeTimeProvider(), TestContext.Current.CancellationToken);
        Assert.Equal("store member server-3 does not answer", obstacle);
    }

    internal static EtcdMember Member(int number, bool leads = false) =>
        new((ulong)number, MemberName.For($"server-{number}", $"00000000000{number}"), [new Uri($"https://10.0.0.{number}:2380")], IsLearner: false, IsHealthy: true)
        {
            Status = new EtcdMemberStatus(leads, "3.5.30", 0, 0),
        };
}
