using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Health;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Turns;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Upgrades;

/// <summary>Machines that follow an order, and servers that carry it on, over a real API.</summary>
public sealed class ClusterUpgradeTests : IAsyncDisposable
{
    private static readonly string[] s_machines = ["server-1", "server-2", "server-3", "worker-1"];

    private readonly TempDirectory _temporary = new();
    private readonly TestApi _api = new();
    private readonly Dictionary<string, StandIn> _cluster = [];

    public ClusterUpgradeTests()
    {
        foreach (var (i, name) in s_machines.Index())
        {
            var labels = name.StartsWith("server", StringComparison.Ordinal) ? new Dictionary<string, string> { ["node-role.kubernetes.io/control-plane"] = "" } : null;
            _api.Seed(new Node
            {
                Metadata = new ObjectMeta { Name = name, Labels = labels },
                Status = new NodeStatus { Addresses = [new NodeAddress { Type = "InternalIP", Address = $"192.0.2.{i + 1}" }], Conditions = [new NodeCondition { Type = "Ready", Status = "True" }] },
            });
            _cluster[name] = new StandIn(this, name, labels is not null);
        }
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private ProgramShelf Release => new(new MachineDirectory(_temporary["release"]));

    private UpgradeOrder Order => new UpgradeOrders(_api).ReadAsync(Token).GetAwaiter().GetResult().Order!;

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _temporary.Dispose();
    }

    [Fact]
    public async Task All_machines_change_one_after_the_other_and_back_again()
    {
        var before = _cluster["server-1"].Programs.This;
        var order = await GiveAsync("exit 0 # new");
        await RunAsync();
        Assert.Equal(UpgradeState.Done, Order.State);
        Assert.All(_cluster.Values, m => Assert.Equal(new ProgramPair(order.Program, order.Program), m.Programs.Choice.Chosen));
        Assert.Equal(before, order.Former);

        await new UpgradeOrders(_api).GiveAsync(order.FormerTarget()!, Survey(), replace: false, Token);
        await RunAsync();
        Assert.All(_cluster.Values, m => Assert.Equal(new ProgramPair(before, before), m.Programs.Choice.Chosen));
    }

    [Fact]
    public async Task A_machine_that_is_not_well_afterwards_goes_back_and_nobody_goes_on()
    {
        _cluster["server-2"].Trouble = "the API server is not ready";
        var before = _cluster["server-2"].Programs.Choice.Chosen;
        await GiveAsync("exit 0 # new");
        await RunAsync();
        Assert.Equal((UpgradeState.Failed, "server-2: the API server is not ready"), (Order.State, Order.Reason));
        Assert.Equal(before, _cluster["server-2"].Programs.Choice.Chosen);
        Assert.Equal(before, _cluster["worker-1"].Programs.Choice.Chosen);
        await StepAsync();
        var shown = Assert.Single((await new RolloutAdmin(_api, TimeProvider.System).ReadAsync(Token)).Rollouts);
        Assert.Equal((RolloutState.Failed, "server-2"), (shown.State, shown.Turns.Single(turn => turn.Phase == TurnPhase.Failed).Machine));

        // What stood in the way was mended: the same order again goes on from there.
        _cluster["server-2"].Trouble = null;
        var again = await GiveAsync("exit 0 # new");
        await RunAsync();
        Assert.Equal(UpgradeState.Done, Order.State);
        Assert.All(_cluster.Values, m => Assert.Equal(again.Program, m.Programs.Choice.Chosen.Node));
    }

    [Fact]
    public async Task A_program_that_does_not_run_changes_no_machine()
    {
        var before = _cluster["server-1"].Programs.Choice.Chosen;
        await GiveAsync("exit 1");
        await RunAsync();
        Assert.Equal(UpgradeState.Failed, Order.State);
        Assert.All(_cluster.Values, m => Assert.Equal(before, m.Programs.Choice.Chosen));
    }

    [Fact]
    public async Task A_machine_below_its_eviction_threshold_stops_an_upgrade_but_not_a_downgrade()
    {
        var worker = _cluster["worker-1"];
        var before = worker.Programs.Choice.Chosen;
        worker.HasRoomFor = _ => false;
        await GiveAsync("exit 0 # new");
        await RunAsync();
        Assert.StartsWith("worker-1: this machine has 9216 MiB", Order.Reason, StringComparison.Ordinal);
        Assert.All(_cluster.Values, m => Assert.Equal(before, m.Programs.Choice.Chosen));

        worker.HasRoomFor = _ => true;
        await GiveAsync("exit 0 # new");
        await RunAsync();
        worker.HasRoomFor = _ => false;
        var older = new ProgramId(await Release.AddAsync(TestPrograms.Write(_temporary["older"], "exit 0 # older"), Token), TestPrograms.Version(39));
        await new UpgradeOrders(_api).GiveAsync(new(older), Survey(), replace: false, Token);
        await RunAsync();
        Assert.Equal((UpgradeState.Done, older), (Order.State, worker.Programs.Choice.Chosen.Node));
    }

    [Fact]
    public async Task A_server_without_room_for_another_architecture_still_upgrades()
    {
        var target = await GiveReleaseAsync("amd64", "arm64");
        var (server, other) = (_cluster["server-2"], target.For("arm64")!.Hash);
        server.HasRoomFor = file => file != other;
        await RunAsync();

        Assert.Equal(UpgradeState.Done, Order.State);
        Assert.False(server.Programs.Shelf.Has(other));
    }

    [Fact]
    public async Task With_storage_on_one_machine_none_switches_to_a_version_without_it()
    {
        var ceph = new CephDirectory(new MachineDirectory(_temporary["worker-1"]));
        Directory.CreateDirectory(ceph.Root);
        File.WriteAllText(ceph.Cluster, "{}");
        var before = _cluster["server-1"].Programs.Choice.Chosen;
        await GiveAsync("echo kubelet");
        await RunAsync();
        Assert.Contains("uses replicated storage", Order.Reason, StringComparison.Ordinal);
        Assert.All(_cluster.Values, m => Assert.Equal(before, m.Programs.Choice.Chosen));

        await GiveAsync("echo kubelet storage-agent");
        await RunAsync();
        Assert.Equal(UpgradeState.Done, Order.State);
    }

    [Fact]
    public async Task Another_order_is_refused_while_one_is_under_way_unless_it_is_to_replace_it()
    {
        var first = await GiveAsync("exit 0 # new");
        Assert.Equal(first.Id, (await GiveAsync("exit 0 # new")).Id);
        await Assert.ThrowsAsync<PhaseException>(() => GiveAsync("exit 0 # newer"));
        Assert.NotEqual(first.Id, (await GiveAsync("exit 0 # newer", replace: true)).Id);
    }

    [Theory]
    [InlineData("server-2")]
    [InlineData("worker-1")]
    public async Task Each_architecture_gets_its_own_binary_and_engines_and_rolls_back(string arm)
    {
        _cluster[arm] = new StandIn(this, arm, isServer: arm == "server-2", "arm64");
        var before = _cluster.Values.Select(m => m.Programs.Choice.Chosen).ToList();
        var target = await GiveReleaseAsync("amd64", "arm64");
        await RunAsync();

        Assert.Equal(UpgradeState.Done, Order.State);
        Assert.All(_cluster.Values, m => Assert.Equal(target.For(m.Architecture), m.Programs.Choice.Chosen.Node));
        Assert.All(_cluster.Values, m => Assert.Equal(target.Engines[m.Architecture], m.Engines));
        Assert.All(target.Files, file => Assert.True(_cluster["server-3"].Programs.Shelf.Has(file)));

        await new UpgradeOrders(_api).GiveAsync(Order.TargetWith(before[0].Main)!, Survey(), replace: false, Token);
        await RunAsync();
        Assert.Equal(before, _cluster.Values.Select(m => m.Programs.Choice.Chosen));
    }

    [Fact]
    public async Task Without_a_binary_for_one_architecture_no_machine_changes()
    {
        _cluster["worker-1"] = new StandIn(this, "worker-1", isServer: false, "arm64");
        var before = _cluster.Values.Select(m => m.Programs.Choice.Chosen).ToList();
        await GiveReleaseAsync("amd64");
        await RunAsync();

        Assert.StartsWith("worker-1 needs a binary for arm64", Order.Reason, StringComparison.Ordinal);
        Assert.Equal(before, _cluster.Values.Select(m => m.Programs.Choice.Chosen));
    }

    [Fact]
    public async Task A_machine_that_joins_later_catches_up_and_a_rollback_still_serves_all()
    {
        var before = _cluster["server-1"].Programs.This;
        var target = await GiveReleaseAsync("amd64", "arm64");
        await RunAsync();
        Directory.Delete(_temporary["worker-1"], recursive: true);
        var worker = _cluster["worker-1"] = new StandIn(this, "worker-1", isServer: false, "arm64");
        var installed = worker.Programs.This;
        await StepAsync();

        await new UpgradeOrders(_api).GiveAsync(Order.TargetWith(target.Program)!, Survey(), replace: false, Token);
        await RunAsync();

        Assert.Equal((target.For("arm64"), target.Engines["arm64"]), (worker.Programs.Choice.Chosen.Node, worker.Engines));
        Assert.Equal((before, installed), (Order.FormerBuilds!["amd64"], Order.FormerBuilds["arm64"]));
    }

    [Fact]
    public async Task Engines_arrive_after_an_older_supervisor_has_downloaded_only_the_binary()
    {
        var target = await GiveReleaseAsync("amd64");
        var server = _cluster["server-2"];
        await server.FetchAsync(target.Program.Hash, DownloadPurpose.Upgrade, Token);
        server.Programs.Save(server.Programs.Choice.Try(new(target.Program, target.Program), Order.Id));

        await server.StepAsync();

        Assert.Equal(target.Engines["amd64"], server.Engines);
    }

    private async Task<UpgradeTarget> GiveReleaseAsync(params string[] architectures)
    {
        await StepAsync();
        var (builds, engines) = (new Dictionary<string, ProgramId>(), new Dictionary<string, ProgramHash>());
        foreach (var architecture in architectures)
        {
            var binary = await Release.AddAsync(TestPrograms.Write(_temporary["new"], $"exit 0 # new {architecture}"), Token);
            builds[architecture] = new(binary, TestPrograms.Version(40));
            engines[architecture] = await Release.AddAsync(TestPrograms.Write(_temporary["engines"], architecture), Token);
        }

        var target = new UpgradeTarget(builds[architectures[0]]) { Builds = builds, Engines = engines };
        await new UpgradeOrders(_api).GiveAsync(target, Survey(), replace: false, Token);
        return target;
    }

    private async Task<UpgradeOrder> GiveAsync(string lines, bool replace = false)
    {
        await StepAsync(); // so that all have said what they run
        var program = new ProgramId(await new ProgramShelf(new MachineDirectory(_temporary["release"])).AddAsync(TestPrograms.Write(_temporary["new"], lines), Token), TestPrograms.Version(40));
        return await new UpgradeOrders(_api).GiveAsync(new(program), Survey(), replace, Token);
    }

    private async Task RunAsync()
    {
        for (var i = 0; Order.State == UpgradeState.Rolling; i++)
        {
            Assert.True(i < 100, $"it does not end: {Order}");
            await StepAsync();
        }
    }

    // The servers and the machines take turns here, so that every run is the same.
    private async Task StepAsync()
    {
        foreach (var machine in _cluster.Values)
        {
            await machine.StepAsync();
        }

        foreach (var name in _cluster.Keys.Where(n => n.StartsWith("server", StringComparison.Ordinal)))
        {
            await new RolloutConductor(name, _api, new NotedEvents(), TimeProvider.System, NullLogger.Instance)
            {
                ListMembersAsync = _ => Task.FromResult(Members),
                IsApiReady = _ => true,
                OpenGate = () => null,
                Pki = new PkiDirectory(_temporary["pki"], TimeProvider.System, NullLogger.Instance),
            }.StepAsync(Token);
        }
    }

    private IReadOnlyList<UpgradeMachine> Survey() => UpgradeSurvey.Of(s_machines.Select(n => _api.Peek<Node>(null, n)!), Members, _ => true);

    private static IReadOnlyList<EtcdMember> Members { get; } =
    [
        .. Enumerable.Range(1, 3).Select(i => new EtcdMember((ulong)i, MemberName.For($"server-{i}", $"{i:x12}"), [], false, true) { Status = new EtcdMemberStatus(i == 1, "3.6.0", 1, 1) }),
    ];

    /// <summary>A machine whose supervisor becomes another program by being made anew.</summary>
    private sealed class StandIn : IUpgradeHands
    {
        private readonly ClusterUpgradeTests _tests;
        private readonly MachineDirectory _directory;
        private readonly string _name;
        private readonly bool _isServer;
        private CancellationTokenSource _process = new();
        private string _program;

        public StandIn(ClusterUpgradeTests tests, string name, bool isServer, string architecture = "amd64")
        {
            Architecture = architecture;
            (_tests, _name, _isServer) = (tests, name, isServer);
            _directory = new MachineDirectory(tests._temporary[name]);
            _program = TestPrograms.Write(tests._temporary[name + "-installed"], $"exit 0 # {architecture}");
            Programs = new MachinePrograms(_directory, _program);
        }

        public string Architecture { get; }

        /// <summary>The last engines archive that it installed.</summary>
        public ProgramHash? Engines { get; private set; }

        public MachinePrograms Programs { get; private set; }

        /// <summary>What is wrong with the machine after a change.</summary>
        public string? Trouble { get; set; }

        public Func<ProgramHash, bool> HasRoomFor { get; set; } = _ => true;

        public Task GuardAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken) => change(cancellationToken);

        public Task ResumeAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken) => change(cancellationToken);

        public void RecordRollback(string reason) => Assert.Equal(Trouble, reason);

        public async Task StepAsync()
        {
            try
            {
                var channel = new NodeChannel(RolloutTopic.Upgrade, _name, _tests._api, TimeProvider.System);
                var follower = new UpgradeFollower(_name, _isServer, Programs, channel, this, TimeProvider.System, NullLogger.Instance)
                {
                    Architecture = Architecture,
                    CheckBinary = (binary, stop) => StorageDowngrade.WhyNotAsync(_directory, binary, stop),
                };
                await follower.BeginAsync(_process.Token);
                await follower.LookAsync(_process.Token);
            }
            catch (OperationCanceledException) when (_process.IsCancellationRequested)
            {
                _process.Dispose();
                _process = new CancellationTokenSource();
                Programs = new MachinePrograms(_directory, _program);
                Assert.Null(Programs.Begin());
            }
        }

        public async Task<string?> FetchAsync(ProgramHash program, DownloadPurpose purpose, CancellationToken cancellationToken)
        {
            var source = _tests.Release;
            if (!source.Has(program))
            {
                return "no server has it";
            }

            var disk = new DataDisk(100L << 30, HasRoomFor(program) ? 50L << 30 : 9L << 30, 10L << 30);
            UpgradeSpace.Require(disk, new FileInfo(source.PathOf(program)).Length, purpose);
            await Programs.Shelf.AddAsync(source.PathOf(program), cancellationToken);
            return null;
        }

        public void Become(string path)
        {
            _program = path;
            _process.Cancel();
        }

        public Task RenewAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task<string?> RenewEnginesAsync(string? archive, CancellationToken cancellationToken)
        {
            Engines = archive is null ? Engines : ProgramHash.Of(archive);
            return Task.FromResult<string?>(null);
        }

        public Task RevertEnginesAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public void KeepEngines()
        {
        }

        public Task RenewImagesAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task<string?> ProveAsync(CancellationToken cancellationToken) => Task.FromResult(Trouble);
    }
}
