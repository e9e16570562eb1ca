using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Client.Events;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision.Backups;
using Trireme.Cluster.Supervision.Control;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Supervision;

/// <summary>Snapshot commands that hang or fail, and a supervisor that hangs.</summary>
public sealed class SupervisorDeadlineTests : IEventRecorder, IDisposable
{
    private readonly TempDirectory _temporary = new();
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _events = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private MachineDirectory Machine => new(_temporary.Path);

    [Fact]
    public async Task A_scheduled_snapshot_that_hangs_is_reported()
    {
        await using var api = new TestApi();
        var round = Keeper(api, "touch started; sleep 120").TendAsync(Token);
        await Eventually.HoldsAsync(() => File.Exists(_temporary["started"]), "the command runs");

        _time.Advance(SnapshotTimeouts.Scheduled(0));

        Assert.False(await round);
        Assert.Matches("^SnapshotFailed: .* timed out", Assert.Single(_events));
    }

    [Fact]
    public async Task After_a_fallback_the_target_is_retried_before_the_next_snapshot_is_due()
    {
        await using var api = new TestApi();
        var record = new SnapshotRecord
        {
            Name = "n",
            Taken = _time.GetUtcNow(),
            Machine = "m",
            Place = "p",
            DatabaseBytes = 0,
        };
        var keeper = Keeper(api, "echo $* >> calls");

        await record.WriteAsync(api, Token);
        await keeper.TendAsync(Token);
        await (record with { Warning = "only local" }).WriteAsync(api, Token);
        await keeper.TendAsync(Token);

        Assert.Contains("--to /backups", Assert.Single(File.ReadLines(_temporary["calls"])), StringComparison.Ordinal);
    }

    [Fact]
    public async Task No_backup_starts_until_the_machines_are_back_from_a_shutdown()
    {
        await using var api = new TestApi();
        var keeper = Keeper(api, "touch started");

        PauseMarker.Set(Machine, true, new("order", default, 60, 60, []) { Stage = ShutdownStage.Starting });
        await keeper.TendAsync(Token);
        Assert.False(File.Exists(_temporary["started"]));

        PauseMarker.Set(Machine, true);
        await keeper.TendAsync(Token);
        Assert.True(File.Exists(_temporary["started"]));
    }

    [Fact]
    public async Task A_safety_snapshot_that_hangs_is_reported_and_retried_locally()
    {
        var snapshot = new SafetySnapshot(Machine, Script("case $* in *--to*) ;; *) sleep 120;; esac"), _time);
        var first = snapshot.AttemptAsync(0, Token);
        _time.Advance(SnapshotTimeouts.BeforeRepair(0));

        Assert.Contains("timed out", await first, StringComparison.Ordinal);
        Assert.True(snapshot.IsPending);
        Assert.Null(await snapshot.AttemptAsync(0, Token));
        Assert.False(snapshot.IsPending);
    }

    [Theory]
    [InlineData("exit 1", 3, "removed without one")]
    [InlineData("mkdir snapshots; touch snapshots/a.snapshot; echo only local >&2; exit 1", 1, "only local")]
    public async Task A_failing_safety_snapshot_does_not_block_the_repair(
        string script,
        int attempts,
        string lastWarning
    )
    {
        var snapshot = new SafetySnapshot(Machine, Script(script), _time);
        string? warning = null;
        for (var i = 0; i < attempts; i++)
        {
            Assert.True(snapshot.IsPending);
            warning = await snapshot.AttemptAsync(0, Token);
        }

        Assert.False(snapshot.IsPending);
        Assert.Contains(lastWarning, warning, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_supervisor_that_accepts_and_never_answers_is_unavailable()
    {
        Directory.CreateDirectory(Machine.Run);
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(Machine.SupervisorSocket));
        listener.Listen();
        var client = new SupervisorClient(Machine) { ListTimeout = TimeSpan.FromMilliseconds(50) };

        await Assert.ThrowsAsync<SupervisorUnavailableException>(() =>
            client.SendAsync(new SupervisorRequest("list"), Token).WaitAsync(Eventually.Limit, Token)
        );
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _events.Add($"{reason}: {message}");

    public void Dispose() => _temporary.Dispose();

    private Func<IReadOnlyList<string>> Script(string script) =>
        () => ["sh", "-c", $"cd \"$0\"; {script}", Machine.Root];

    private SnapshotKeeper Keeper(TestApi api, string script)
    {
        var config = new MachineConfig
        {
            Name = "server",
            AdvertiseAddress = IPAddress.Loopback,
            SnapshotTarget = "/backups",
        };
        return new SnapshotKeeper(Machine, () => config, Script(script), api, this, _time, NullLogger.Instance);
    }
}
