using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Tests.Membership;

namespace Trireme.Cluster.Tests.Disruptions;

/// <summary>Members are written as letters, the target first: Up, Down, Behind, Learner, No leader, Full.</summary>
public sealed class DisruptionPolicyTests
{
    [Theory]
    [InlineData("Restart", "UUU", "Allow QuorumSafe")]
    [InlineData("Restart", "UUD", "Wait QuorumAtRisk")]
    [InlineData("Restart", "UUB", "Wait QuorumAtRisk")]
    [InlineData("Restart", "DUU", "Allow QuorumSafe")]
    [InlineData("Restart", "UUUUD", "Allow QuorumSafe")]
    [InlineData("Restart", "U", "Allow NoRedundancy")]
    [InlineData("Restart", "NDD", "Allow NoQuorum without lock")]
    [InlineData("Restart", "DDD", "Wait NoQuorum")]
    [InlineData("Restart", "FFF", "Wait WritesRejected")]
    [InlineData("Remove", "DFF", "Allow QuorumSafe without lock")]
    [InlineData("Rotate", "UU", "Allow NoRedundancy")]
    [InlineData("Rotate", "UUL", "Wait MemberJoining")]
    [InlineData("Rotate", "UUUUD", "Wait MemberUnavailable")]
    [InlineData("Rotate", "NDD", "Wait NoQuorum")]
    [InlineData("Upgrade", "UUD", "Wait MemberUnavailable")]
    [InlineData("Upgrade", "FFF", "Wait WritesRejected")]
    [InlineData("Defragment", "UUD", "Wait MemberUnavailable")]
    [InlineData("Defragment", "BUU", "Wait MemberUnavailable")]
    [InlineData("Defragment", "FFD", "Allow WritesRejected without lock")]
    [InlineData("Rejoin", "DUU", "Allow QuorumSafe")]
    [InlineData("Rejoin", "UUD", "Wait QuorumAtRisk")]
    [InlineData("Rejoin", "UU", "Refuse NoRedundancy")]
    [InlineData("Remove", "DUU", "Allow QuorumSafe")]
    [InlineData("Remove", "UU", "Allow QuorumSafe")]
    [InlineData("Remove", "UUD", "Wait QuorumAtRisk")]
    [InlineData("Remove", "U", "Refuse LastVoter")]
    [InlineData("Remove", "LU", "Allow QuorumSafe")]
    [InlineData("MoveLeader", "UUD", "Allow QuorumSafe")]
    [InlineData("MoveLeader", "BUU", "Wait MemberUnavailable")]
    [InlineData("Turn", "UUUUD", "Wait MemberUnavailable")]
    [InlineData("Reboot", "DUU", "Allow QuorumSafe")]
    [InlineData("Reboot", "NDD", "Wait NoQuorum")]
    [InlineData("Storage", "UUD", "Allow QuorumSafe")]
    [InlineData("Storage", "NDD", "Wait NoQuorum")]
    [InlineData("Storage", "FFF", "Wait WritesRejected")]
    public void Each_situation_has_its_verdict(string kind, string members, string expected)
    {
        var verdict = DisruptionPolicy.Decide(Request(Enum.Parse<DisruptionKind>(kind)), true, View(members));

        var suffix = verdict is { IsAllowed: true, NeedsLock: false } ? " without lock" : "";
        Assert.Equal(expected, $"{verdict.Decision} {verdict.Reason}{suffix}");
    }

    [Theory]
    [InlineData("Upgrade", "UUU", "server-2", "Wait Reserved")]
    [InlineData("Rotate", "UUU", "worker-1", "Wait Reserved")]
    [InlineData("Defragment", "UUU", "server-2", "Wait Reserved")]
    [InlineData("Defragment", "FFF", "server-2", "Allow WritesRejected")]
    [InlineData("Remove", "DUUUU", "server-1", "Wait Reserved")]
    [InlineData("MoveLeader", "UUU", "server-1", "Wait Reserved")]
    [InlineData("Restart", "UUU", "server-2", "Wait QuorumAtRisk")]
    [InlineData("Restart", "UUU", "server-1", "Allow QuorumSafe")]
    [InlineData("Restart", "UUU", "worker-1", "Allow QuorumSafe")]
    [InlineData("Rejoin", "DUU", "server-2", "Allow QuorumSafe")]
    [InlineData("Rejoin", "DUU", "server-1", "Allow QuorumSafe")]
    public void A_turn_holds_back_maintenance_but_no_safe_repair(
        string kind,
        string members,
        string machine,
        string expected
    )
    {
        var view = View(members) with { Turn = new TurnReservation(machine, "reboot", "server-3", MayBeDown: true) };

        var verdict = DisruptionPolicy.Decide(Request(Enum.Parse<DisruptionKind>(kind)), true, view);

        Assert.Equal(expected, $"{verdict.Decision} {verdict.Reason}");
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public void No_allowed_action_leaves_a_redundant_cluster_without_a_majority(int size)
    {
        IEnumerable<string> clusters = [""];
        for (var i = 0; i < size; i++)
        {
            clusters = clusters.SelectMany(cluster => "UDB".Select(state => cluster + state));
        }

        var allowed = (
            from cluster in clusters
            from kind in Enum.GetValues<DisruptionKind>().Except([DisruptionKind.MoveLeader, DisruptionKind.Storage])
            where DisruptionPolicy.Decide(Request(kind), true, View(cluster)).IsAllowed
            select (Others: cluster[1..], Voters: kind == DisruptionKind.Remove ? size - 1 : size)
        ).ToList();

        Assert.NotEmpty(allowed);
        Assert.All(allowed, after => Assert.True(after.Others.Count(state => state == 'U') * 2 > after.Voters));
    }

    [Fact]
    public void A_member_that_came_back_is_not_removed_for_having_been_down()
    {
        var request = Request(DisruptionKind.Remove) with { OnlyIfDown = true };

        Assert.Equal(VerdictReason.MemberRecovered, DisruptionPolicy.Decide(request, true, View("UUU")).Reason);
    }

    private static DisruptionRequest Request(DisruptionKind kind) =>
        new(kind, MachineRecord.Leaving(FakeEtcdMembers.Member(1)), "test");

    private static ClusterView View(string states)
    {
        var members = states.Select(Member).ToList();
        return new ClusterView(members) { RequiredIndex = 10, IsReadable = Quorum.Of(members).IsHeld };
    }

    private static EtcdMember Member(char state, int index)
    {
        var member = FakeEtcdMembers.Member(index + 1);
        var status = member.Status! with { AppliedIndex = state == 'B' ? 9 : 10, IsFull = state == 'F' };
        return member with
        {
            IsHealthy = state is not ('D' or 'N'),
            IsLearner = state == 'L',
            Status = state == 'D' ? null : status,
        };
    }
}
