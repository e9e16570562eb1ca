using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Cluster;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Primitives;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Volumes.Tests.Members;

/// <summary>
/// Agents and a leader over a real API and real daemons. They only work while a test waits for something.
/// </summary>
internal sealed class TestStorageCluster : IAsyncDisposable
{
    private readonly List<Socket> _blockers = [];
    private readonly LogLines _log = new();
    private readonly IReadOnlyList<string> _types;
    private MembershipLeader _leader = null!;

    /// <summary>The server a, and the workers b and c, each in a zone of the same name.</summary>
    public TestStorageCluster(IReadOnlyList<string> types)
    {
        _types = types;
        Join("a");
        Join("b");
        Join("c");
    }

    public TestApi Api { get; } = new(TimeProvider.System);

    public CephClient Ceph { get; private set; } = null!;

    public Dictionary<string, TestMachine> Machines { get; } = [];

    public List<string> Restarts { get; } = [];

    public StorageSettings Settings { get; private set; } = StorageSettings.Empty;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public MembershipLeader NewLeader(TimeProvider? time = null) =>
        new(Api, Ceph, AllowAsync, time ?? TimeProvider.System, _log);

    /// <summary>Adds an empty machine, in place of any of the same name.</summary>
    public TestMachine Join(string name)
    {
        Machines.GetValueOrDefault(name)?.Dispose();
        var machine = Machines[name] = new(name)
        {
            IsServer = name == "a",
            Types = _types,
            Restarts = Restarts,
        };
        Register(machine, isReady: true);
        machine.PowerOn(Api, _log);
        if (machine.IsServer)
        {
            Ceph?.Dispose();
            Ceph = new(new(machine.Ceph.Config, CephDirectory.AdminEntity, machine.Ceph.AdminKeyring));
            _leader = NewLeader();
        }

        return machine;
    }

    public void Lose(string name)
    {
        Machines[name].PowerOff();
        Register(Machines[name], isReady: false);
    }

    public void Reboot(TestMachine machine, bool changesAddress)
    {
        machine.PowerOff();
        if (changesAddress)
        {
            // A loopback address cannot be taken away, so its port is.
            var blocker = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            _blockers.Add(blocker);
            blocker.Bind(new IPEndPoint(machine.Address, Ports.CephMonitor));
            blocker.Listen();
            machine.Address = TestMachine.NewAddress();
        }

        machine.PowerOn(Api, _log);
    }

    public NodeReport? ReportOf(string name) =>
        StorageRecords.ReportOf(Api.PeekAll<Node>().Single(n => n.Metadata.Name == name));

    public async Task RequestAsync(Func<StorageSettings, StorageSettings> change) =>
        Settings = await StorageRecords.UpdateAsync(Api, change, Token);

    /// <summary>Leaves the API as a snapshot from before storage was enabled would.</summary>
    public async Task ForgetStorageAsync()
    {
        await Api.DeleteAsync<ConfigMap>(StorageRecords.Namespace, ReplicatedStorage.SettingsConfigMap, null, Token);
        foreach (var name in (await StorageSecrets.ListAsync(Api, Token)).Keys)
        {
            await Api.DeleteAsync<Secret>(StorageRecords.Namespace, name, null, Token);
        }

        foreach (var name in Machines.Keys)
        {
            await StorageRecords.SetAgentAsync(Api, name, runs: false, Token);
        }
    }

    public Task UntilAsync(string what, Func<bool> condition) => UntilAsync(what, () => Task.FromResult(condition()));

    public async Task UntilAsync(string what, Func<Task<bool>> condition)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(5));
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        TestContext.Current.TestOutputHelper?.WriteLine($"Waiting until {what}");
        do
        {
            try
            {
                await Task.WhenAll(Machines.Values.Where(m => m.Agent is not null).Select(RoundAsync));
                await _leader.RoundAsync(Token);
                Settings = await StorageRecords.ReadAsync(Api, Token) ?? StorageSettings.Empty;
                if (await condition())
                {
                    return;
                }
            }
            catch (ExpectedException e)
            {
                _log.All.Enqueue(e.Message);
            }
        } while (!deadline.IsCancellationRequested && await poll.WaitForNextTickAsync(Token));

        var removals = Settings.Removals.Select(removal => removal.ToString());
        Assert.Fail($"Timed out until {what}:\n{string.Join('\n', _log.All.TakeLast(30).Concat(removals))}");
    }

    public ValueTask DisposeAsync()
    {
        Ceph.Dispose();
        _blockers.ForEach(socket => socket.Dispose());
        Machines.Values.ToList().ForEach(machine => machine.Dispose());
        return Api.DisposeAsync();
    }

    private static async Task RoundAsync(TestMachine machine)
    {
        await machine.SyncAsync(Token);
        await machine.Agent!.RoundAsync(Token);
    }

    // An action may wait for a node, so the node keeps working meanwhile.
    private async Task<string?> AllowAsync(
        string node,
        string cause,
        bool isAutomatic,
        Func<CancellationToken, Task> action,
        CancellationToken cancellationToken
    )
    {
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        var running = action(cancellationToken);
        while (
            await poll.WaitForNextTickAsync(cancellationToken)
            && !running.IsCompleted
            && Machines[node].Agent is not null
        )
        {
            await RoundAsync(Machines[node]);
        }

        await running;
        return null;
    }

    private void Register(TestMachine machine, bool isReady)
    {
        var node = Api.PeekAll<Node>().FirstOrDefault(n => n.Metadata.Name == machine.Name)
            ?? new Node { Metadata = new() { Name = machine.Name } };
        node.Metadata.Labels = new() { [WellKnownLabels.Zone] = machine.Name };
        (node.Metadata.Annotations ??= [])[MachineIdentity.IdAnnotation] = machine.Id;
        node.Status = new() { Conditions = [new() { Type = "Ready", Status = isReady ? "True" : "Unknown" }] };
        Api.Seed(node);
    }
}
