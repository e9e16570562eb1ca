using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Primitives;

namespace Trireme.Volumes.Tests.Members;

public sealed class LocalDisksTests : IAsyncDisposable
{
    // No other test's loop device has this size, so a search for a renamed device reads none of them.
    private const long Size = DiskRequest.MinimumBytes + (7 << 20);

    private readonly TestMachine _machine = new("a");
    private readonly List<string> _loops = [];
    private readonly Assignment _assignment;

    public LocalDisksTests()
    {
        var cluster = new CephCluster(Guid.NewGuid(), 1, [new("a", $"{_machine.Address}")]);
        LocalDaemons.EnsureFile(_machine.Ceph.Config, CephConfig.Render(_machine.Ceph, cluster, _machine.Address));
        _assignment = new("token", cluster, [], [], []);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private LocalDisks Disks =>
        new(_machine.Ceph, new(_machine.Ceph, _machine), TimeProvider.System, NullLogger.Instance);

    private string Image => Path.Combine(_machine.Ceph.Machine.Root, "image");

    public async ValueTask DisposeAsync()
    {
        foreach (var loop in _loops)
        {
            await CephPrograms.RunAsync("losetup", ["--detach", loop], CancellationToken.None);
        }

        _machine.Dispose();
    }

    [Fact]
    public async Task A_device_is_wiped_only_on_request_and_only_once_and_is_found_under_another_name()
    {
        var device = await AttachAsync(Image);
        await CephPrograms.RunAsync("mkswap", [device], Token);
        await RefusedAsync("holds data (swap)", Request() with { Device = device });
        await RefusedAsync("has restarted", Request() with { Device = device, Wipe = true, Token = "earlier" });
        Assert.Equal("swap", await BlockDevice.Find(device)!.DescribeDataAsync(Token));

        var link = File.CreateSymbolicLink(Image + "-link", device).FullName;
        var request = Request() with { Device = link, Wipe = true };
        var added = await AddAsync(request);
        Assert.Equal((DiskState.Ready, (string?)null), (added!.State, added.Error));
        await RefusedAsync("in use by osd.0", Request() with { Device = device, Wipe = true });

        // The recorded name now belongs to another device.
        var other = await AttachAsync(Image + "-other");
        var state = NodeState.Load(_machine.Ceph);
        (state with { Disks = [.. state.Disks.Select(disk => disk with { Path = other })] }).Save(_machine.Ceph);
        await Disks.SurveyAsync(Token);
        Assert.Equal(device, new FileInfo(Path.Combine(_machine.Ceph.DataOf("osd", "0"), "block")).LinkTarget);

        await Disks.ApplyAsync(_assignment, Token);
        Assert.Equal(request.Id, BlockDevice.OsdOn(device));
        await Disks.ApplyAsync(_assignment with { RemovedDisks = [request.Id] }, Token);
        Assert.Null(BlockDevice.OsdOn(device));
        Assert.Empty(CephDaemon.Enabled(_machine.Ceph));

        await CephPrograms.RunAsync("mkswap", [device], Token);
        Assert.Null(await AddAsync(request));
        Assert.Equal("swap", await BlockDevice.Find(device)!.DescribeDataAsync(Token));
    }

    [Fact]
    public async Task A_device_that_is_open_or_has_unlabelled_data_is_refused()
    {
        await File.WriteAllTextAsync(Image, "a database", Token);
        var device = await AttachAsync(Image);

        await RefusedAsync("holds data (unknown format)", Request() with { Device = device });
        using var user = File.OpenHandle(device);
        await RefusedAsync("in use by process", Request() with { Device = device, Wipe = true });
    }

    [Fact]
    public async Task An_unusable_path_or_size_is_refused_and_changes_nothing()
    {
        await File.WriteAllTextAsync(Image, "precious", Token);

        await RefusedAsync("already exists", Request() with { File = Image, Wipe = true });
        await RefusedAsync("not a block device", Request() with { Device = Image, Wipe = true });
        await RefusedAsync("must be absolute", Request() with { File = "image" });
        await RefusedAsync("does not exist", Request() with { File = Image + "s/image" });
        await RefusedAsync("at least 2Gi", Request() with { SizeBytes = -1 });
        await RefusedAsync("has room for", Request() with { SizeBytes = long.MaxValue });

        Assert.Equal("precious", await File.ReadAllTextAsync(Image, Token));
    }

    [Theory]
    [InlineData("")]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("{\"id\":")]
    public void A_damaged_state_file_is_named_and_kept(string content)
    {
        File.WriteAllText(_machine.Ceph.Disks, content);

        var error = Assert.Throws<ConfigurationException>(() => NodeState.Load(_machine.Ceph));

        Assert.Contains(_machine.Ceph.Disks, error.Message, StringComparison.Ordinal);
        Assert.Equal(content, File.ReadAllText(_machine.Ceph.Disks));
    }

    private static DiskRequest Request() => new(Guid.NewGuid(), "a", "token") { SizeBytes = Size, Sparse = true };

    private async Task<string> AttachAsync(string image)
    {
        await CephPrograms.RunAsync("truncate", ["--size", $"{Size}", image], Token);
        _loops.Add((await CephPrograms.RunAsync("losetup", ["--find", "--show", image], Token)).Trim());
        return _loops[^1];
    }

    private async Task<DiskReport?> AddAsync(DiskRequest request)
    {
        if (_assignment.Keys.Count == 0)
        {
            _assignment.Keys["osd.0"] = (
                await CephPrograms.RunAsync("ceph-authtool", ["--gen-print-key"], Token)
            ).Trim();
        }

        await Disks.ApplyAsync(_assignment with { Disks = [new(request)] }, Token);
        await Disks.ApplyAsync(_assignment with { Disks = [new(request, 0)] }, Token);
        return (await Disks.SurveyAsync(Token)).SingleOrDefault(disk => disk.Id == request.Id);
    }

    private async Task RefusedAsync(string cause, DiskRequest request)
    {
        var disk = await AddAsync(request);
        Assert.Equal(DiskState.Rejected, disk!.State);
        Assert.Contains(cause, disk.Error, StringComparison.Ordinal);
    }
}
