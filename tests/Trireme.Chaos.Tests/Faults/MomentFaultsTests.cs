using Microsoft.Extensions.Time.Testing;
using Trireme.Chaos.Faults;
using Trireme.Cluster.Reporting;
using Trireme.Lab;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Chaos.Tests.Faults;

public sealed class MomentFaultsTests : IDisposable
{
    private readonly TempDirectory _folder = new();
    private readonly FakeTimeProvider _time = new();
    private readonly Strike _strike = new(["one"], new ClusterStatus(), new Random(1));
    private readonly LabHost _lab;

    public MomentFaultsTests()
    {
        _lab = new LabHost(new LabStore(_folder.Path, _time), new LabSpec("test", 1, false, false, [new LabMachine("one", true, "a", "10.99.1.1")]), "trireme");
        Switchboard.Create(Path.Combine(Directory.CreateDirectory(_lab.Store.HostSideOf("test", "one")).FullName, "switchboard"));
    }

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public void Every_moment_has_a_fault_and_no_two_have_one_name()
    {
        Assert.Empty(Enum.GetValues<Moment>().Except(MomentFaults.Points(_lab, "chaos", new Provocations(_lab, "chaos", _time)).Select(p => p.Moment)));
        Assert.Distinct(MomentFaults.Of(_lab, "chaos", _time).Select(f => f.Name));
    }

    [Fact]
    public async Task A_moment_that_does_not_come_is_missed()
    {
        var injecting = MomentFaults.Of(_lab, "chaos", _time).Single(f => f.Name == "apiserver-killed-before-cache").InjectAsync(_strike, Stop);

        _time.Advance(TimeSpan.FromMinutes(2));

        await Assert.ThrowsAsync<FaultMissedException>(() => injecting);
    }

    [Theory]
    [InlineData("clock-jumped-forward", 1)]
    [InlineData("clock-jumped-back", -1)]
    [InlineData("clock-drifting", null)]
    public async Task A_clock_is_wrong_until_the_fault_is_undone(string name, int? sign)
    {
        using var board = _lab.Machine("one").Switches.Open();
        var clock = new SkewedClock(board, _time);

        await ClockFaults.Of(_lab, _time).Single(f => f.Name == name).InjectAsync(_strike, Stop);
        Assert.Equal(sign ?? 0, clock.GetUtcNow().CompareTo(_time.GetUtcNow()));
        _time.Advance(TimeSpan.FromSeconds(10));
        Assert.NotEqual(_time.GetUtcNow(), clock.GetUtcNow());

        await _strike.UndoAsync();
        _time.Advance(TimeSpan.FromSeconds(10));
        Assert.Equal(_time.GetUtcNow(), clock.GetUtcNow());
    }

    public void Dispose() => _folder.Dispose();
}
