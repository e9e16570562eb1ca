using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Cluster.Tests.Membership;
using Trireme.Cluster.Turns;
using Trireme.Storage;
using Trireme.Storage.InMemory;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Turns;

/// <summary>
/// Two servers, a witness (server-3) and a worker, with the real API, gate, conductors and followers. They run in
/// rounds on a fake clock. Power and etcd membership are modelled.
/// </summary>
internal sealed class SteppedCluster : IAsyncDisposable
{
    public const string Witness = "server-3";

    private readonly TempDirectory _temporary = new();
    private readonly InMemoryStore _etcd = new();
    private readonly Dictionary<string, Machine> _machines;

    public SteppedCluster()
    {
        Api = new TestApi(Time);
        string[] names = ["server-1", "server-2", Witness, "worker-1"];
        _machines = names.ToDictionary(name => name, name => new Machine(this, name));
    }

    /// <summary>Starts on a Saturday at noon.</summary>
    public FakeTimeProvider Time { get; } = new(new DateTimeOffset(2026, 1, 3, 12, 0, 0, TimeSpan.Zero));

    public TestApi Api { get; }

    public FakeEtcdMembers Etcd { get; } =
        new(FakeEtcdMembers.Member(1, leads: true), FakeEtcdMembers.Member(2), FakeEtcdMembers.Member(3));

    public DisruptionBoard Board => new(_etcd, Time);

    public IRevisionedStore Notes => _etcd;

    public RolloutStore Store => new(Api);

    /// <summary>Each reboot as NAME, and each change of settings as NAME=ARGUMENT.</summary>
    public List<string> Actions { get; } = [];

    public string? Window { get; set; }

    public IEnumerable<string> Cordoned =>
        Api.PeekAll<Node>().Where(node => node.Spec?.Unschedulable == true).Select(node => node.Metadata.Name!);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public Machine this[string name] => _machines[name];

    public async Task<Rollout?> RunAsync(int rounds)
    {
        for (var round = 0; round < rounds; round++)
        {
            foreach (var machine in _machines.Values)
            {
                await machine.FollowAsync();
            }

            await this[Etcd.Members.Single(member => member.Status!.IsLeader).Describe()].Conductor.StepAsync(Token);
            Time.Advance(TimeSpan.FromSeconds(6));
        }

        return await Store.ReadAsync(Token);
    }

    public async Task<Rollout> RunUntilAsync(Func<Rollout, bool> condition)
    {
        for (var round = 0; round < 100; round++)
        {
            if (await RunAsync(1) is { } rollout && condition(rollout))
            {
                return rollout;
            }
        }

        throw new InvalidOperationException($"Stuck at {(await Store.PeekAsync(Token)).ToJson()}");
    }

    public Task<Rollout> RunToEndAsync() => RunUntilAsync(rollout => !rollout.IsActive);

    public void ChangeNode(string name, Action<Node> change)
    {
        var node = Api.Peek<Node>(null, name)!;
        change(node);
        Api.Seed(node);
    }

    public async ValueTask DisposeAsync()
    {
        await Api.DisposeAsync();
        await _etcd.DisposeAsync();
        _temporary.Dispose();
    }

    internal sealed class Machine : ITurnAction
    {
        private readonly SteppedCluster _cluster;
        private readonly string _name;
        private TurnFollower? _follower;
        private int _boots;
        private int _roundsOff;

        public Machine(SteppedCluster cluster, string name)
        {
            (_cluster, _name) = (cluster, name);
            Data = new MachineDirectory(Directory.CreateDirectory(cluster._temporary[name]).FullName);
            Conductor = CreateConductor();
            if (name != Witness)
            {
                var role = name == "worker-1" ? "worker" : WellKnownLabels.ControlPlane;
                cluster.Api.Seed(
                    new Node
                    {
                        Metadata = new()
                        {
                            Name = name,
                            Labels = new() { [role] = "" },
                        },
                        Status = new() { Addresses = [new() { Type = "InternalIP", Address = "192.0.2.1" }] },
                    }
                );
            }

            SetHealth(true);
        }

        public MachineDirectory Data { get; }

        public RolloutConductor Conductor { get; private set; }

        public string RequiredFile => Path.Combine(Data.Root, "reboot-required");

        public bool StaysOff { get; set; }

        public bool IgnoresReboot { get; set; }

        public string? RejectedSetting { get; set; }

        public string Kind => Rollout.Settings;

        public Task<TurnOutcome> RunAsync(TurnContext turn, CancellationToken cancellationToken)
        {
            _cluster.Actions.Add($"{_name}={turn.Argument}");
            return Task.FromResult(
                turn.Argument == RejectedSetting ? TurnOutcome.Failed("it broke") : TurnOutcome.Done
            );
        }

        public void PowerOff()
        {
            (_follower, _roundsOff, Conductor) = (null, 2, CreateConductor());
            _boots++;
            SetHealth(false);
        }

        public async Task FollowAsync()
        {
            if (_roundsOff > 0 && (StaysOff || --_roundsOff > 0))
            {
                return;
            }

            try
            {
                if (_follower is null)
                {
                    SetHealth(true);
                    _follower = CreateFollower();
                    await _follower.ResumeAsync(Token);
                }

                await _follower.StepAsync(Token);
            }
            catch (OperationCanceledException) when (!Token.IsCancellationRequested)
            {
                _follower = null;
            }
        }

        private async Task RebootAsync(CancellationToken cancellationToken)
        {
            Assert.True(_name == Witness || _cluster.Cordoned.Contains(_name));
            Assert.True(_name == "worker-1" || _cluster.Etcd.Members.TrueForAll(member => member.IsHealthy));
            Assert.Equal(_name, (await _cluster.Board.ReadAsync(cancellationToken)).Turn?.Machine);
            _cluster.Actions.Add(_name);
            if (!IgnoresReboot)
            {
                PowerOff();
            }

            throw new OperationCanceledException("the supervisor has ended");
        }

        private void SetHealth(bool isHealthy)
        {
            var members = _cluster.Etcd.Members;
            if (members.FindIndex(member => member.Describe() == _name) is >= 0 and var index)
            {
                members[index] = members[index] with { IsHealthy = isHealthy };
            }

            if (_name != Witness)
            {
                var ready = new NodeCondition { Type = "Ready", Status = isHealthy ? "True" : "Unknown" };
                _cluster.ChangeNode(_name, node => node.Status!.Conditions = [ready]);
            }
        }

        private DisruptionGate CreateGate() =>
            new(
                _name,
                () => new GateConnection(_cluster.Etcd, new SharedStore(_cluster._etcd), _cluster.Time),
                _cluster.Time,
                NullLogger.Instance
            );

        private RolloutConductor CreateConductor() =>
            new(_name, _cluster.Api, new NotedEvents(), _cluster.Time, NullLogger.Instance)
            {
                ListMembersAsync = _cluster.Etcd.ListAsync,
                IsApiReady = _ => true,
                Pki = new PkiDirectory(Data.Pki, _cluster.Time, NullLogger.Instance),
                OpenGate = () => new TurnGate(_name, new SharedStore(_cluster._etcd), CreateGate, _cluster.Time),
            };

        private TurnFollower CreateFollower()
        {
            var reboot = new RebootAction(Data, new(RequiredFile, RebootAsync), $"boot-{_boots}", _cluster.Time)
            {
                Window = () => _cluster.Window,
                WithoutRolesAsync = (action, _) => action(),
                ProveHealthAsync = _ => Task.FromResult(TurnOutcome.Done),
            };
            RolloutChannel channel =
                _name == Witness
                    ? new WitnessChannel(RolloutTopic.Turns, _name, _cluster._etcd, _cluster.Time)
                    : new NodeChannel(RolloutTopic.Turns, _name, _cluster.Api, _cluster.Time);
            return new TurnFollower(_name, Data, channel, [reboot, this], _cluster.Time, NullLogger.Instance)
            {
                Describe = reboot.Describe,
                ConfirmAsync = (rollout, stop) =>
                    _cluster.Etcd.Members.Find(member => member.Describe() == _name) is { } own
                        ? TurnGate.ConfirmAsync(CreateGate(), MachineRecord.Leaving(own), rollout, stop)
                        : Task.FromResult(TurnGate.Harmless),
            };
        }
    }

    /// <summary>A connection whose disposal leaves the store open.</summary>
    private sealed class SharedStore(IRevisionedStore inner) : IRevisionedStore
    {
        public ValueTask<GetResult> GetAsync(string key, Revision? at, CancellationToken cancellationToken) =>
            inner.GetAsync(key, at, cancellationToken);

        public ValueTask<ListResult> ListAsync(ListRequest request, CancellationToken cancellationToken) =>
            inner.ListAsync(request, cancellationToken);

        public ValueTask<CommitResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken) =>
            inner.CommitAsync(transaction, cancellationToken);

        public IAsyncEnumerable<WatchBatch> WatchAsync(
            string prefix,
            Revision after,
            CancellationToken cancellationToken
        ) => inner.WatchAsync(prefix, after, cancellationToken);

        public ValueTask CompactAsync(Revision revision, CancellationToken cancellationToken) =>
            inner.CompactAsync(revision, cancellationToken);

        public ValueTask<Revision> CurrentRevisionAsync(CancellationToken cancellationToken) =>
            inner.CurrentRevisionAsync(cancellationToken);

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
