using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Health;
using Trireme.Cluster.Membership;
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

        await new UpgradeOrders(_api).GiveAsync(order.Former!, Survey(), replace: false, Token);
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

    private async Task<UpgradeOrder> GiveAsync(string lines, bool replace = false)
    {
        await StepAsync(); // so that all have said what they run
        var program = new ProgramId(await new ProgramShelf(new MachineDirectory(_temporary["release"])).AddAsync(TestPrograms.Write(_temporary["new"], lines), Token), TestPrograms.Version(40));
        return await new UpgradeOrders(_api).GiveAsync(program, Survey(), replace, Token);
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
            await new UpgradeConductor(name, _api, _ => Task.FromResult(Members), _ => true, new NotedEvents(), TimeProvider.System, NullLogger.Instance).LookAsync(Token);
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

        public StandIn(ClusterUpgradeTests tests, string name, bool isServer)
        {
            (_tests, _name, _isServer) = (tests, name, isServer);
            _directory = new MachineDirectory(tests._temporary[name]);
            _program = TestPrograms.Write(tests._temporary[name + "-installed"]);
            Programs = new MachinePrograms(_directory, _program);
        }

        public MachinePrograms Programs { get; private set; }

        /// <summary>What is wrong with the machine after a change.</summary>
        public string? Trouble { get; set; }

        public Task GuardAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken) => change(cancellationToken);

        public Task ResumeAsync(string cause, Func<CancellationToken, Task> change, CancellationToken cancellationToken) => change(cancellationToken);

        public void RecordRollback(string reason) => Assert.Equal(Trouble, reason);

        public async Task StepAsync()
        {
            try
            {
                var channel = new NodeUpgradeChannel(_name, _tests._api, new NotedEvents(), TimeProvider.System);
                var follower = new UpgradeFollower(_name, _isServer, Programs, channel, this, TimeProvider.System, NullLogger.Instance)
                {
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

        public async Task<string?> FetchAsync(ProgramHash program, CancellationToken cancellationToken)
        {
            await Programs.Shelf.AddAsync(new ProgramShelf(new MachineDirectory(_tests._temporary["release"])).PathOf(program), cancellationToken);
            return null;
        }

        public void Become(string path)
        {
            _program = path;
            _process.Cancel();
        }

        public Task RenewAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task<string?> RenewEnginesAsync(CancellationToken cancellationToken) => Task.FromResult<string?>(null);

        public Task RevertEnginesAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public void KeepEngines()
        {
        }

        public Task RenewImagesAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task<string?> ProveAsync(CancellationToken cancellationToken) => Task.FromResult(Trouble);
    }
}
