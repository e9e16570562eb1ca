using System.Net;
using System.Net.Sockets;
using System.Text;
using Trireme.Api.Volumes;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Cluster.Sides;
using Trireme.Storage.InMemory;
using Trireme.TestKit.Client;
using Trireme.Volumes.Tests.Members;

namespace Trireme.Volumes.Tests.Sides;

public sealed class WitnessTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_witness_gets_its_assignment_encrypted_also_after_a_restart_and_is_forgotten_when_it_leaves()
    {
        const string MonitorKey = "the-key-of-the-monitors";
        await using var api = new TestApi(TimeProvider.System);
        await using var etcd = new InMemoryStore();
        using var machine = new TestMachine("w");
        var notes = new WitnessNotes(etcd);
        List<IPAddress> members = [machine.Address];
        var relay = new WitnessRelay(api, notes, () => members, IPAddress.Loopback, TimeProvider.System);
        using (var first = NewAgent())
        {
            await first.RoundAsync(notes, Token);
        }

        await relay.RoundAsync(Token);
        var witness = Assert.Single(await WitnessRecords.ReadAsync(api, [], Token));
        var cluster = new CephCluster(Guid.NewGuid(), 1, []) { MonitorKey = MonitorKey };
        var assignment = new Assignment(witness.Report!.Token, cluster, [], [], [])
        {
            HasQuorum = true,
            Sides = new([7], []),
        };
        var secret = $"{ReplicatedStorage.NodeSecretPrefix}w";
        await StorageSecrets.WriteAsync(api, secret, null, assignment, MembersJson.Default.Assignment, Token);
        await relay.RoundAsync(Token);
        using var second = NewAgent();
        await second.RoundAsync(notes, Token);
        await relay.RoundAsync(Token);
        await second.RoundAsync(notes, Token);
        await relay.RoundAsync(Token);
        var stored = await etcd.ListAsync(new("trireme/"), Token);

        Assert.Equal(MonitorKey, NodeState.LoadCluster(machine.Ceph)?.MonitorKey);
        Assert.Equal([7], SidePlan.Load(machine.Ceph)!.Key);
        Assert.DoesNotContain(stored.Entries, entry =>
            entry.Value.Span.IndexOf(Encoding.UTF8.GetBytes(MonitorKey)) >= 0
        );
        await second.RoundAsync(notes, Token);
        await relay.RoundAsync(Token);
        Assert.Equal(stored.Revision, await etcd.CurrentRevisionAsync(Token));
        Assert.False(Assert.Single(await WitnessRecords.ReadAsync(api, [], Token)).Arbitrates);
        members.Clear();
        Assert.False(await relay.RoundAsync(Token));
        Assert.Empty(await WitnessRecords.ReadAsync(api, [], Token));

        WitnessAgent NewAgent() => new(new(machine.Ceph, "w", machine.Address, "boot"), machine);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public async Task The_witness_hears_only_a_node_with_the_key(byte nodeKey, bool isHeard)
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        var (node, witness) = (TestMachine.NewAddress(), (IPEndPoint)listener.LocalEndPoint!);
        var time = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        List<(IPAddress, SplitReport)> heard = [];

        var asking = SideExchange.AskAsync(node, witness, [nodeKey], SplitReport.CutOff, time);
        await SideExchange.AnswerAsync(await listener.AcceptAsync(Token), [1], Answer, time);

        Assert.Equal(isHeard ? SplitVerdict.Lost : null, await asking);
        Assert.Equal(isHeard ? [(node, SplitReport.CutOff)] : [], heard);

        SplitVerdict Answer(IPAddress sender, SplitReport report)
        {
            heard.Add((sender, report));
            return SplitVerdict.Lost;
        }
    }
}
