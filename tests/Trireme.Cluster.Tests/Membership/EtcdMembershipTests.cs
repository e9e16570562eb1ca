using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Processes;
using Trireme.TestKit;
using Trireme.TestKit.Engines;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.Membership;

/// <summary>The planner and its executor on real etcd members with real certificates.</summary>
public sealed class EtcdMembershipTests : IAsyncLifetime
{
    private readonly TempDirectory _temporary = new();
    private readonly List<Member> _members = [];

    private string _etcd = "";

    public async ValueTask InitializeAsync() => _etcd = (await TestEngines.GetAsync()).Find("etcd")!;

    [Fact]
    public async Task Two_servers_join_side_by_side_one_is_lost_with_its_data_and_takes_its_place_again_and_one_leaves()
    {
        var stop = TestContext.Current.CancellationToken;
        var first = Create(1);
        first.Start($"{first.Name}={Text(first.Machine.PeerUrl)}", existing: false);

        // Both at once: one becomes the learner, the other queues behind it.
        var second = Create(2);
        var third = Create(3);
        await Task.WhenAll(JoinAsync(second, first), JoinAsync(third, first));
        using var members = Connect(first);
        var three = await WellAsync(members);
        Assert.Equal((3, 3), (three.Count, three.Count(m => m is { IsHealthy: true, IsLearner: false })));
        Assert.Equal(1, Quorum.Of(three).Margin);

        // The data is lost; the machine comes back under the same address with another identity.
        await third.StopAsync(deleteData: true);
        var reborn = third.WithIdentity("ffffffffffff0000ffffffffffff0000");
        _members.Add(reborn);
        await JoinAsync(reborn, first);
        var again = await WellAsync(members);
        Assert.Equal((3, 3), (again.Count, again.Count(m => m.IsHealthy)));
        Assert.DoesNotContain(again, third.Machine.Owns);

        await Executor(members).RemoveAsync(second.Machine, stop);
        Assert.DoesNotContain(await members.ListAsync(stop), second.Machine.Owns);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task A_machine_whose_data_was_lost_gets_its_vote_back_only_with_what_the_others_know(int count)
    {
        var stop = TestContext.Current.CancellationToken;
        var first = Create(1);
        first.Start($"{first.Name}={Text(first.Machine.PeerUrl)}", existing: false);
        for (var number = 2; number < count; number++)
        {
            await JoinAsync(Create(number), first);
        }

        var last = Create(count);
        await JoinAsync(last, first);
        using var members = Connect(first);
        var before = Assert.Single(await members.ListAsync(stop), last.Machine.Owns);
        await last.StopAsync(deleteData: true);
        await JoinAsync(last, first);

        var after = Assert.Single(await WellAsync(members), last.Machine.Owns);
        Assert.True(after is { IsHealthy: true, IsLearner: false });

        // Of two the one that is left knows everything, and can let nobody in alone.
        Assert.Equal(count == 2, before.Id == after.Id);
    }

    [Fact]
    public async Task A_server_that_stays_away_does_not_keep_out_the_one_that_replaces_it()
    {
        var stop = TestContext.Current.CancellationToken;
        var first = Create(1);
        first.Start($"{first.Name}={Text(first.Machine.PeerUrl)}", existing: false);
        var lost = Create(2);
        await JoinAsync(lost, first);
        await JoinAsync(Create(3), first);
        await lost.StopAsync(deleteData: true);

        // Another machine at another address. Nobody has given up the lost one.
        var heard = new List<string>();
        await JoinAsync(Create(4), first, members => new MembershipExecutor(members, TimeProvider.System, NullLogger.Instance)
        {
            Silent = new SilentMembers(TimeProvider.System) { VoterPatience = TimeSpan.FromSeconds(2) },
            Progress = heard.Add,
        });

        using var connection = Connect(first);
        var now = await WellAsync(connection);
        Assert.Equal((3, 3), (now.Count, now.Count(m => m is { IsHealthy: true, IsLearner: false })));
        Assert.DoesNotContain(now, lost.Machine.Owns);
        Assert.Contains(heard, text => text.Contains("trireme replace server-2", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_machine_that_died_while_it_joined_does_not_keep_out_the_next()
    {
        var stop = TestContext.Current.CancellationToken;
        var first = Create(1);
        first.Start($"{first.Name}={Text(first.Machine.PeerUrl)}", existing: false);
        using var members = Connect(first);
        await Executor(members).AddAsync(Create(2).Machine, stop);

        await JoinAsync(Create(3), first, connection => new MembershipExecutor(connection, TimeProvider.System, NullLogger.Instance)
        {
            Silent = new SilentMembers(TimeProvider.System) { LearnerPatience = TimeSpan.FromSeconds(1) },
        });

        Assert.Equal(2, (await WellAsync(members)).Count(m => m is { IsHealthy: true, IsLearner: false }));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members)
        {
            await member.StopAsync(deleteData: false);
        }

        _temporary.Dispose();
    }

    // One look proves nothing: a member has a second to answer it.
    private static async Task<IReadOnlyList<EtcdMember>> WellAsync(EtcdMembers members)
    {
        IReadOnlyList<EtcdMember> list = [];
        await Eventually.HoldsAsync(async () => (list = await members.ListAsync(TestContext.Current.CancellationToken)).All(m => m.IsHealthy), "all members answer");
        return list;
    }

    private static MembershipExecutor Executor(IEtcdMembers members) => new(members, TimeProvider.System, NullLogger.Instance);

    private static string Text(Uri url) => url.GetLeftPart(UriPartial.Authority);

    private EtcdMembers Connect(Member seed) => EtcdMembers.Connect(new MachineDirectory(_temporary.Path), [seed.ClientUrl], TimeProvider.System);

    private async Task JoinAsync(Member joiner, Member seed, Func<IEtcdMembers, MembershipExecutor>? executor = null)
    {
        var stop = TestContext.Current.CancellationToken;
        using var members = Connect(seed);
        var list = await (executor ?? Executor)(members).EnterAsync(joiner.Machine, stop);
        joiner.Start(string.Join(',', list.Select(m => $"{(m.HasPeerUrl(joiner.Machine.PeerUrl) ? joiner.Name : m.Name)}={Text(m.PeerUrls[0])}")), existing: true);
        await Executor(members).PromoteAsync(joiner.Machine, stop);
    }

    private Member Create(int number)
    {
        var pki = new PkiDirectory(Path.Combine(_temporary.Path, "pki"), TimeProvider.System, NullLogger.Instance);
        pki.EnsureAuthorities();
        pki.EnsureLeaves(ServerCertificates.For(new MachineNames("localhost", [IPAddress.Loopback])));
        var member = new Member(_etcd, new MachineDirectory(_temporary.Path), number, $"{number:d12}00000000000000000000", FreePort.Next(), FreePort.Next());
        _members.Add(member);
        return member;
    }

    private sealed class Member(string program, MachineDirectory directory, int number, string machineId, int peerPort, int clientPort)
    {
        private CancellationTokenSource _stop = new();
        private ComponentUnit? _unit;
        private Task _run = Task.CompletedTask;

        public string Name => MemberName.For($"server-{number}", machineId);

        public MachineRecord Machine { get; } = new(machineId, new Uri($"https://127.0.0.1:{peerPort}"));

        public Uri ClientUrl { get; } = new($"https://127.0.0.1:{clientPort}");

        private string Data => Path.Combine(directory.Root, Name);

        public Member WithIdentity(string other) => new(program, directory, number, other, peerPort, clientPort);

        public void Start(string initialCluster, bool existing)
        {
            PrivateFile.CreateDirectory(directory.Run);
            PrivateFile.CreateDirectory(directory.Logs);
            PrivateFile.CreateDirectory(Data);
            string Pki(string name) => Path.Combine(directory.Pki, "etcd", name);
            var spec = new ComponentSpec(Name, program,
            [
                "--name", Name, "--data-dir", Data,
                "--listen-client-urls", Text(ClientUrl), "--advertise-client-urls", Text(ClientUrl),
                "--listen-peer-urls", Text(Machine.PeerUrl), "--initial-advertise-peer-urls", Text(Machine.PeerUrl),
                "--initial-cluster", initialCluster, "--initial-cluster-state", existing ? "existing" : "new",
                "--cert-file", Pki("server.crt"), "--key-file", Pki("server.key"), "--trusted-ca-file", Pki("ca.crt"), "--client-cert-auth",
                "--peer-cert-file", Pki("peer.crt"), "--peer-key-file", Pki("peer.key"), "--peer-trusted-ca-file", Pki("ca.crt"), "--peer-client-cert-auth",
                "--pre-vote", "--logger", "zap", "--log-level", "error",
            ]);
            _stop = new CancellationTokenSource();
            _unit = new ComponentUnit(spec, directory, TimeProvider.System, NullLogger.Instance);
            _run = _unit.RunAsync(_stop.Token);
        }

        public async Task StopAsync(bool deleteData)
        {
            if (_unit is null)
            {
                return;
            }

            await _unit.StopAsync(CancellationToken.None);
            await _stop.CancelAsync();
            await _run.ContinueWith(_ => { }, TaskScheduler.Default);
            _unit = null;
            if (deleteData)
            {
                Directory.Delete(Data, recursive: true);
            }
        }
    }
}
