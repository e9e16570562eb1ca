using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Upgrades;

/// <summary>A program on its way from a server to another machine.</summary>
public sealed class ProgramTransferTests : IDisposable
{
    private readonly TempDirectory _temporary = new();
    private readonly PkiDirectory _pki;
    private readonly ProgramShelf _server;
    private readonly ProgramShelf _machine;

    public ProgramTransferTests()
    {
        _pki = Pki("pki");
        _server = new ProgramShelf(new MachineDirectory(_temporary["server"]));
        _machine = new ProgramShelf(new MachineDirectory(_temporary["machine"]));
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _temporary.Dispose();

    [Fact]
    public async Task A_machine_fetches_it_from_the_server_that_has_it_and_can_run_it()
    {
        var program = await _server.AddAsync(TestPrograms.Write(_temporary["program"]), Token);
        await using var serving = await ServeAsync(_server, _pki);
        await using var empty = await ServeAsync(new ProgramShelf(new MachineDirectory(_temporary["empty"])), _pki);

        Assert.Null(await Fetch(_pki).RunAsync(program, [empty.Address, serving.Address], Token));
        Assert.Equal(program, ProgramHash.Of(_machine.PathOf(program)));
        Assert.Null(await _machine.WhyNotAsync(program, TimeProvider.System, Token));
    }

    [Fact]
    public async Task Who_has_no_certificate_of_the_cluster_gets_nothing_and_gives_nothing()
    {
        var program = await _server.AddAsync(TestPrograms.Write(_temporary["program"]), Token);
        var stranger = Pki("stranger");
        await using var serving = await ServeAsync(_server, _pki);
        await using var strange = await ServeAsync(_server, stranger);

        Assert.NotNull(await Fetch(stranger).RunAsync(program, [serving.Address], Token));
        Assert.Contains("certificate is invalid", await Fetch(_pki).RunAsync(program, [strange.Address], Token), StringComparison.Ordinal);
        Assert.False(_machine.Has(program));
    }

    [Fact]
    public async Task What_is_not_what_was_ordered_is_not_kept()
    {
        var program = await _server.AddAsync(TestPrograms.Write(_temporary["program"]), Token);
        TestPrograms.Write(_server.PathOf(program), "exit 0 # exchanged");
        await using var serving = await ServeAsync(_server, _pki);

        Assert.Contains("checksum mismatch", await Fetch(_pki).RunAsync(program, [serving.Address], Token), StringComparison.Ordinal);
        Assert.False(_machine.Has(program));
        Assert.Empty(Directory.EnumerateFiles(_temporary["machine"], "*", SearchOption.AllDirectories));
    }

    [Fact]
    public async Task A_machine_does_not_fetch_what_would_evict_its_pods()
    {
        var program = await _server.AddAsync(TestPrograms.Write(_temporary["program"]), Token);
        await using var serving = await ServeAsync(_server, _pki);
        var disk = new DataDisk(10L << 30, (1L << 30) + new FileInfo(_temporary["program"]).Length, 1L << 30);
        var fetch = new ProgramFetch(_machine, _pki, ServerCertificates.KubeletClient, TimeProvider.System) { RequireSpace = bytes => UpgradeSpace.Require(disk, bytes, DownloadPurpose.Upgrade) };

        var refusal = await Assert.ThrowsAsync<IOException>(() => fetch.RunAsync(program, [serving.Address], Token));

        Assert.EndsWith("free some space", refusal.Message, StringComparison.Ordinal);
        Assert.False(_machine.Has(program));
    }

    [Fact]
    public async Task A_program_that_cannot_run_is_told_from_one_that_can()
    {
        var broken = await _server.AddAsync(TestPrograms.Write(_temporary["program"], "echo 'no such library' >&2; exit 3"), Token);
        Assert.Contains("no such library", await _server.WhyNotAsync(broken, TimeProvider.System, Token), StringComparison.Ordinal);
        _server.Keep([]);
        Assert.False(_server.Has(broken));
    }

    private PkiDirectory Pki(string name)
    {
        var pki = new PkiDirectory(_temporary[name], TimeProvider.System, NullLogger.Instance);
        pki.EnsureAuthorities();
        pki.EnsureLeaves(ServerCertificates.For(new MachineNames("server-1", [IPAddress.Loopback])));
        return pki;
    }

    private ProgramFetch Fetch(PkiDirectory pki) => new(_machine, pki, ServerCertificates.KubeletClient, TimeProvider.System);

    private static async Task<Serving> ServeAsync(ProgramShelf shelf, PkiDirectory pki)
    {
        var server = new ProgramServer(shelf, pki, new IPEndPoint(IPAddress.Loopback, 0), TimeProvider.System, NullLogger.Instance);
        var stop = new CancellationTokenSource();
        var run = server.RunAsync(stop.Token);
        return new Serving(await server.Bound, stop, run);
    }

    private sealed record Serving(IPEndPoint Address, CancellationTokenSource Stop, Task Run) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync()
        {
            await Stop.CancelAsync();
            await Run;
            Stop.Dispose();
        }
    }
}
