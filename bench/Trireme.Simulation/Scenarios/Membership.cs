using Trireme.Cluster.Membership;
using Trireme.Simulation.Engine;
using Trireme.Simulation.Wires;

namespace Trireme.Simulation.Scenarios;

/// <summary>Four servers join a first one at once, by the real planner and executor over a model of etcd (<see cref="Members"/>); now and then one loses its disk.</summary>
/// <remarks>Holds: no join gives up, no member that has its data is removed, and in the end each server has exactly one member, which votes.</remarks>
internal sealed class Membership
{
    private const int Servers = 5;

    private readonly World _world;
    private readonly Network _network;
    private readonly Nemesis _nemesis;
    private readonly Members _members;
    private readonly List<Daemon> _servers;

    // By the name of a server: the member whose data it has.
    private readonly Dictionary<string, ulong> _disks = [];

    public Membership(Process director)
    {
        _world = director.World;
        _network = new Network(_world);
        (_nemesis, _members) = (new Nemesis(director, _network), new Members(_world, Answers));
        _nemesis.Add(new Daemon(_world, Store.Machine, process =>
        {
            _network.Listening[process.Name] = process;
            return Task.Delay(Timeout.InfiniteTimeSpan, process.Clock, process.Stopping);
        }));
        _servers = _nemesis.Start("server", Servers, ServeAsync);
    }

    public async Task RunAsync()
    {
        var first = _servers[0].Name;
        _disks[first] = _members.Found(MemberNameOf(first), RecordOf(first).PeerUrl);
        _members.Removing += member => _world.Demand(!_disks.ContainsValue(member.Id), $"{member.Describe()} is removed though it has its data");
        _nemesis.Add("a disk may be lost", LoseDisk);

        await _nemesis.RageAsync(TimeSpan.FromSeconds(60));
        await _nemesis.AwaitAsync(
            TimeSpan.FromSeconds(60),
            () => _members.List() is var list && list.Count == Servers && Quorum.Of(list).Healthy == Servers ? null : $"{Quorum.Of(list).Healthy} of {list.Count} members vote and answer");
    }

    private static MachineRecord RecordOf(string server) => new(new string(server[^1], 32), new Uri($"https://{server}"));

    private static string MemberNameOf(string server) => MemberName.For(server, RecordOf(server).MachineId);

    private bool Answers(EtcdMember member) =>
        _servers.Exists(s => _disks.GetValueOrDefault(s.Name) == member.Id && s.Process is { IsHalted: false } && !_network.IsCutBetween(s.Name, Store.Machine));

    /// <summary>Only one that the store can spare: more is a matter for a person and a snapshot.</summary>
    private void LoseDisk()
    {
        var server = _world.OneOf(_servers);
        var others = _members.List().Select(m => m with { IsHealthy = _disks.Any(disk => disk.Value == m.Id && disk.Key != server.Name) });
        if (Quorum.Of(others).IsHeld && _disks.Remove(server.Name))
        {
            _world.Tell($"{server.Name} has lost its disk");
            server.Process?.Kill();
            server.Start();
        }
    }

    /// <summary>The calls that <c>EtcdJoinPhase</c> makes of the executor.</summary>
    private async Task ServeAsync(Process process)
    {
        var machine = RecordOf(process.Name);
        var executor = new MembershipExecutor(_members.ClientOf(_network, process), process.Clock, process.Logs.CreateLogger("")) { Progress = what => _world.Tell($"waits: {what}") };
        if (!_disks.ContainsKey(process.Name))
        {
            await process.SleepAsync(0, 10);
            var id = (await executor.EnterAsync(machine, process.Stopping)).Single(m => m.HasPeerUrl(machine.PeerUrl)).Id;
            await process.SleepAsync(0, 2);
            _members.Started(_disks[process.Name] = id, MemberNameOf(process.Name));
        }

        await executor.PromoteAsync(machine, process.Stopping);
        await Task.Delay(Timeout.InfiniteTimeSpan, process.Clock, process.Stopping);
    }
}
