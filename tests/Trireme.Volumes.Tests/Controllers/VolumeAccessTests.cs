using Trireme.Ceph;

namespace Trireme.Volumes.Tests.Controllers;

public sealed class VolumeAccessTests : IAsyncLifetime
{
    private readonly VolumeHandle _volume = new(VolumeKind.Rbd, TestCeph.UniqueName("access"));
    private CephClient _ceph = null!;
    private CephWriter _writer = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private VolumeAccess Access => new(_ceph);

    public async ValueTask InitializeAsync()
    {
        _ceph = await CephWriter.ConnectAsync();
        _writer = await CephWriter.OpenAsync();
        await GrantAsync(Access, "a");
        Assert.True(await Access.RegisterAsync(_volume, "a", _writer.Address, Token));
        Assert.True(await _writer.WriteAsync());
    }

    public ValueTask DisposeAsync()
    {
        _writer.Dispose();
        _ceph.Dispose();
        return ValueTask.CompletedTask;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_former_node_can_write_only_if_the_blocklist_is_left_out(bool isBugPlanted)
    {
        await GrantAsync(new VolumeAccess(_ceph) { SkipBlocklist = () => isBugPlanted }, "b");

        Assert.Equal(isBugPlanted, await _writer.WriteAsync());
        Assert.False(await Access.RegisterAsync(_volume, "a", "127.0.0.1:0/1", Token));
    }

    [Fact]
    public async Task A_client_that_registers_during_the_decision_is_fenced()
    {
        using var late = await CephWriter.OpenAsync();

        await Access.GrantAsync(
            _volume,
            async _ =>
            {
                Assert.True(await Access.RegisterAsync(_volume, "a", late.Address, Token));
                return ["b"];
            },
            Token
        );

        Assert.False(await _writer.WriteAsync());
        Assert.False(await late.WriteAsync());
    }

    [Fact]
    public async Task A_deposed_leader_cannot_store_its_old_decision()
    {
        var decisions = 0;

        await Access.GrantAsync(
            _volume,
            async current =>
            {
                if (++decisions > 1)
                {
                    return current;
                }

                await GrantAsync(Access, "a");
                return ["b"];
            },
            Token
        );

        Assert.Equal(["a"], (await Access.ReadAsync(_volume, Token)).Nodes);
        Assert.True(await _writer.WriteAsync());
    }

    [Fact]
    public async Task The_new_node_completes_the_fencing_of_a_leader_that_died()
    {
        var dying = new VolumeAccess(_ceph) { SkipBlocklist = () => throw new OperationCanceledException() };
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => GrantAsync(dying, "b"));

        Assert.True(await Access.RegisterAsync(_volume, "b", "127.0.0.1:0/2", Token));

        Assert.False(await _writer.WriteAsync());
    }

    [Fact]
    public async Task An_entry_stays_until_the_node_releases_its_client()
    {
        await GrantAsync(Access);
        Assert.DoesNotContain(_writer.Address, await Access.UnblockReleasedAsync([], Token));
        Assert.True(await BlockedUntilAsync() > DateTimeOffset.UtcNow.AddYears(9));

        await Access.ReleaseAsync(_volume, _writer.Address, closedCleanly: true, Token);
        Assert.Contains(_writer.Address, await Access.UnblockReleasedAsync([], Token));
        Assert.NotNull(await BlockedUntilAsync());

        Assert.DoesNotContain(_writer.Address, await Access.UnblockReleasedAsync([_writer.Address], Token));
        Assert.Null(await BlockedUntilAsync());
    }

    [Fact]
    public async Task A_client_that_closed_cleanly_is_not_blocklisted()
    {
        await Access.ReleaseAsync(_volume, _writer.Address, closedCleanly: true, Token);

        Assert.Empty(await GrantAsync(Access, "b"));
        Assert.Null(await BlockedUntilAsync());
    }

    private Task<IReadOnlyList<VolumeClient>> GrantAsync(VolumeAccess access, params IReadOnlyList<string> nodes) =>
        access.GrantAsync(_volume, _ => Task.FromResult(nodes), Token);

    private async Task<DateTimeOffset?> BlockedUntilAsync()
    {
        var map = await _ceph.QueryAsync(new CephCommand("osd dump"), Token);
        return map.GetProperty("blocklist").TryGetProperty(_writer.Address, out var until)
            ? DateTimeOffset.Parse(until.GetString()!, null)
            : null;
    }
}
