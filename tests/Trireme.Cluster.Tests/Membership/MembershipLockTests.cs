using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Membership;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Membership;

public sealed class MembershipLockTests : IDisposable
{
    private const string Standby = """
        apiVersion: trireme.dev/v1alpha1
        kind: MachineConfig
        name: server-6
        role: server
        advertiseAddress: 10.0.0.6
        standsBy: true
        """;

    private readonly TempDirectory _temporary = new();
    private readonly FakeTimeProvider _time = new();

    public MembershipLockTests()
    {
        Directory.CreateDirectory(Machine.Run);
        File.WriteAllText(Machine.Config, Standby);
    }

    private MachineDirectory Machine => new(_temporary.Path);

    [Fact]
    public async Task A_standby_does_not_join_during_or_after_its_demotion()
    {
        using (await LeaveAsync())
        {
            Assert.Null(MembershipLock.TryAcquireForJoin(Machine));
            MachineConfig.CreateOrUpdate(Machine, config => config! with { StandsBy = false });
        }

        Assert.Null(MembershipLock.TryAcquireForJoin(Machine));
    }

    [Fact]
    public async Task A_standby_may_join_after_a_refused_demotion()
    {
        (await LeaveAsync())!.Dispose();

        using var joining = MembershipLock.TryAcquireForJoin(Machine);
        Assert.NotNull(joining);
    }

    [Fact]
    public async Task Leaving_waits_for_a_running_join()
    {
        var joining = MembershipLock.TryAcquireForJoin(Machine)!;
        var leave = LeaveAsync();
        Assert.False(leave.IsCompleted);

        joining.Dispose();
        _time.Advance(TimeSpan.FromSeconds(1));

        using var leaving = await leave;
        Assert.NotNull(leaving);
    }

    [Fact]
    public async Task Leaving_gives_up_on_a_stuck_join()
    {
        using var joining = MembershipLock.TryAcquireForJoin(Machine);
        var leave = LeaveAsync();

        _time.Advance(TimeSpan.FromMinutes(2));

        Assert.Null(await leave);
    }

    public void Dispose() => _temporary.Dispose();

    private Task<IDisposable?> LeaveAsync() =>
        MembershipLock.AcquireForLeaveAsync(Machine, _time, TestContext.Current.CancellationToken);
}
