using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Engines;

/// <summary>A machine with etcd 3.6.5 and containerd 2.3.1 joins servers that listen on loopback.</summary>
public sealed class ClusterEnginesTests : IDisposable
{
    private readonly TempDirectory _temporary = new();
    private readonly EngineFolder _own;

    public ClusterEnginesTests()
    {
        _own = Installed("own", "3.6.5", "2.3.1");
    }

    [Fact]
    public async Task It_gets_the_versions_of_the_first_server_that_can_supply_them()
    {
        var withoutEngines = new EngineFolder(_temporary["none"]);
        var foreign = Installed("foreign", "3.5.29", "2.1.9", "riscv64");

        Assert.Null(await JoinAsync(withoutEngines, foreign, Damaged(), Installed("good", "3.5.30", "2.1.9")));
        Assert.Equal("3.5.30 2.1.9", ScriptBundle.VersionsIn(_own));
    }

    [Fact]
    public async Task A_damaged_file_fails_the_join_and_changes_nothing()
    {
        var error = await Assert.ThrowsAsync<PhaseException>(() => JoinAsync(Damaged()));

        Assert.Contains("does not match its checksum", error.Message);
        Assert.Equal(new Version(3, 6, 5), _own.Installed()!.VersionOf(Engine.Etcd));
    }

    [Fact]
    public async Task It_keeps_its_engines_if_they_match_or_no_server_can_supply_others()
    {
        Assert.Null(await JoinAsync(Installed("same", "3.6.5", "2.3.1")));
        Assert.Null(await JoinAsync(Installed("same-foreign", "3.6.5", "2.3.1", "riscv64")));
        Assert.Contains("etcd-server 3.5.30", await JoinAsync(Installed("foreign", "3.5.30", "2.1.9", "riscv64")));
        Assert.Contains("older Trireme", await JoinAsync(new EngineFolder(_temporary["none"])));
        Assert.Equal("Trireme bundle", _own.Installed()!.Source);
    }

    public void Dispose() => _temporary.Dispose();

    private EngineFolder Damaged()
    {
        var folder = Installed("damaged", "3.5.28", "2.1.9");
        File.AppendAllText(Path.Combine(folder.Programs, "ctr"), "changed");
        return folder;
    }

    private EngineFolder Installed(string name, string etcd, string containerd, string? architecture = null)
    {
        var (root, set) = ScriptBundle.Create(_temporary["new"], etcd, containerd);
        var folder = new EngineFolder(_temporary[name]);
        folder.Adopt(ScriptBundle.Save(root, set with { Architecture = architecture }).Root);
        return folder;
    }

    private async Task<string?> JoinAsync(params EngineFolder[] folders)
    {
        var time = TimeProvider.System;
        var pki = new PkiDirectory(_temporary["pki"], time, NullLogger.Instance);
        pki.EnsureAuthorities();
        pki.EnsureLeaves(ServerCertificates.For(new MachineNames("server-1", [IPAddress.Loopback])));
        var shelf = new ProgramShelf(new MachineDirectory(_temporary["data"]));
        var servers = Array.ConvertAll(folders, folder => new ProgramServer(
            shelf,
            pki,
            new IPEndPoint(IPAddress.Loopback, 0),
            time,
            NullLogger.Instance
        )
        {
            OpenOther = key => EngineOffer.Open(folder, key),
        });
        using var stop = new CancellationTokenSource();
        var serving = Task.WhenAll(servers.Select(server => server.RunAsync(stop.Token)));
        try
        {
            var addresses = await Task.WhenAll(servers.Select(server => server.Bound));
            var fetch = new ProgramFetch(shelf, pki, ServerCertificates.KubeletClient, time);
            return await new ClusterEngines(fetch, _own, time, _ => { }).MatchAsync(addresses, stop.Token);
        }
        finally
        {
            await stop.CancelAsync();
            await serving;
        }
    }
}
