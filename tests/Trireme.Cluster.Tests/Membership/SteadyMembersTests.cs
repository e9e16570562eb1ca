using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Tests.Membership;

public sealed class SteadyMembersTests
{
    private static readonly EtcdMember s_first = FakeEtcdMembers.Member(1, leads: true);
    private static readonly EtcdMember s_second = FakeEtcdMembers.Member(2);
    private static readonly EtcdMemberStatus s_status = s_second.Status!;

    [Fact]
    public void Any_change_of_the_members_needs_the_full_survey()
    {
        Assert.True(IsSteady(s_second with { Status = s_status with { Revision = 7 } }));
        Assert.False(IsSteady());
        Assert.False(IsSteady(FakeEtcdMembers.Member(3)));
        Assert.False(IsSteady(s_second with { IsHealthy = false }));
        Assert.False(IsSteady(s_second with { IsLearner = true }));
        Assert.False(IsSteady(s_second with { ClientUrls = [new Uri("https://192.0.2.1:2379")] }));
        Assert.False(IsSteady(s_second with { Status = s_status with { Revision = StoreSuccession.Margin } }));

        static bool IsSteady(params EtcdMember[] others) =>
            EtcdMemberWatch.IsSteady([s_first, s_second], [s_first, .. others]);
    }

    [Fact]
    public void Defragmentation_asks_etcd_only_if_a_member_is_unknown_or_short_of_room()
    {
        var room = new StoreRoom(100, () => throw new NotSupportedException(), TimeProvider.System, NullLogger.Instance)
        {
            ReadDisk = (_, _) => throw new NotSupportedException(),
        };
        var own = new Uri("https://192.0.2.1:2379");

        Assert.True(HasRoom(s_status with { DatabaseBytes = 79 }));
        Assert.False(HasRoom(s_status with { DatabaseBytes = 81 }));
        Assert.False(HasRoom(s_status with { IsFull = true }));
        Assert.False(HasRoom(null));
        Assert.False(room.HasRoom(null, own));

        bool HasRoom(EtcdMemberStatus? status) => room.HasRoom([s_first, s_second with { Status = status }], own);
    }
}
