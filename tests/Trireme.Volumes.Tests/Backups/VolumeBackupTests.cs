using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Tests.Snapshots;
using Trireme.Primitives.Processes;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.Volumes.Tests.Controllers;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>From real Ceph to S3 and back. One class, because a Ceph cluster restores one volume at a time.</summary>
public sealed partial class VolumeBackupTests : IAsyncLifetime, IEventRecorder
{
    private static readonly SnapshotRetention s_keepOne = new(TimeSpan.FromHours(6), 1, TimeSpan.Zero);
    private static readonly BackupPolicy s_policy = new("s3://backups/prod", s_keepOne);

    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();
    private readonly S3StandIn _s3 = new();
    private readonly List<string> _events = [];
    private readonly VolumeHandle _image = new(VolumeKind.Rbd, TestCeph.UniqueName("source"));
    private TestCeph _ceph = null!;
    private BackupContext _context = null!;
    private BackupRepository _repository = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private ClaimRestorer Restorer => new(_api, _context, _repository);

    public async ValueTask InitializeAsync()
    {
        _ceph = await TestCeph.GetAsync();
        var client = new CephClient(new(_ceph.ConfigFile, "client.admin", _ceph.AdminKeyring))
        {
            Timeout = TimeSpan.FromMinutes(2),
        };
        _context = new(new(_directory.Path), new CephVolumes(client), TimeProvider.System, NullLogger.Instance);
        _repository = Open();
    }

    public async ValueTask DisposeAsync()
    {
        _repository.Dispose();
        _context.Ceph.Dispose();
        await _api.DisposeAsync();
        await _s3.DisposeAsync();
        _directory.Dispose();
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _events.Add(reason);

    [Fact]
    public async Task An_incremental_backup_restores_into_a_new_claim_after_its_base_has_expired()
    {
        var source = await CreateImageAsync(1 << 20);
        await BackUpAsync(source);
        await _ceph.RunAsync("rbd", "resize", "--size=8M", _image.ImageSpec);
        await _ceph.RunAsync(
            "rbd",
            "bench",
            "--io-type=write",
            "--io-size=4K",
            "--io-total=16K",
            "--io-threads=1",
            _image.ImageSpec
        );
        await BackUpAsync(source);

        var backup = Assert.Single(await _repository.ListAsync(null, Token));
        Assert.InRange(backup.Manifest!.UploadedBytes, 1, 100_000);
        Assert.Equal([backup.Manifest.Snapshot], await SnapshotsAsync(_image));
        var error = await Assert.ThrowsAsync<BackupException>(() =>
            Restorer.RestoreAsync(backup, new("default", "data"), Token)
        );
        Assert.Contains("never overwritten", error.Message, StringComparison.Ordinal);

        HashSet<string> unanswered = ["persistentvolumes"];
        _api.LoseAnswer = call =>
            call.Verb == "create" && unanswered.Remove(call.Resource) ? new ApiUnavailableException("lost") : null;

        // A backup during the restore makes the restored one expire.
        Task? concurrent = null;
        using var repository = Open(async _ =>
        {
            if (await VolumeRestorer.UnfinishedAsync(_context.Ceph, Token) is not null)
            {
                await (concurrent ??= BackUpAsync(source));
            }
        });
        await new ClaimRestorer(_api, _context, repository).RestoreAsync(backup, new("other", "copy"), Token);
        Assert.Empty(unanswered);
        Assert.Equal([2, 3], (await _repository.ListAsync(null, Token)).Select(b => b.Manifest!.Layers.Count));

        var claim = _api.Peek<PersistentVolumeClaim>("other", "copy")!;
        var copy = VolumeHandle
            .Parse(BackupSource.HandleOf(_api.Peek<PersistentVolume>(null, claim.Spec!.VolumeName!)))!
            .Value;
        Assert.Equal(await ChecksumAsync(_image), await ChecksumAsync(copy));
        Assert.Empty(await SnapshotsAsync(copy));
    }

    [Fact]
    public async Task A_lost_image_is_restored_in_place_but_never_in_part()
    {
        var source = await CreateImageAsync(1 << 20);
        var (backup, checksum) = (await BackUpAsync(source), await ChecksumAsync(_image));
        await _context.TransferOf(_image).DiscardAsync(_image, Token);
        var chunk = _s3.Objects.Values.MaxBy(content => content.Length)!;
        chunk[^1] ^= 1;

        var error = await Assert.ThrowsAsync<BackupException>(() =>
            Restorer.RestoreAsync(backup, new("default", "data"), Token)
        );
        Assert.Contains("is damaged", error.Message, StringComparison.Ordinal);
        Assert.True(await Restorer.IsMissingAsync(_api.Peek<PersistentVolume>(null, "pv")!, Token));
        Assert.DoesNotContain("restoring-", await _ceph.RunAsync("rbd", "ls", "volumes"), StringComparison.Ordinal);

        chunk[^1] ^= 1;
        await Restorer.RestoreAsync(backup, new("default", "data"), Token);
        Assert.Equal(checksum, await ChecksumAsync(_image));
        Assert.Null(await VolumeRestorer.UnfinishedAsync(_context.Ceph, Token));
    }

    [Fact]
    public async Task A_lost_shared_volume_is_restored_with_owners_modes_and_links()
    {
        const string Fill =
            "mkdir d; echo a > 'd/-ü f'; ln d/* hard; ln -s /x soft; chown 12:34 . hard; chmod 2750 . d";
        const string Describe = @"find . -printf '%p %y %m %U %G %l\n' | sort; stat -c '%h %y' hard; cat hard";
        await _ceph.StartFileSystemAsync();
        var volume = _image with { Kind = VolumeKind.CephFs };
        var subvolumes = new Subvolumes(_context.Ceph);
        var attributes = await subvolumes.CreateAsync(volume.Name, 1 << 20, null, Token);
        var source = Seed(volume, attributes);
        var before = await InVolumeAsync($"{Fill}; sync hard d .; {Describe}");
        var backup = await BackUpAsync(source);
        Assert.Empty(await SnapshotsAsync(volume));
        await subvolumes.DeleteAsync(volume.Name, Token);

        await Restorer.RestoreAsync(backup, new("default", "data"), Token);

        // The old path is back, as after an interruption or with an older etcd snapshot.
        Assert.False(await Restorer.IsMissingAsync(_api.Peek<PersistentVolume>(null, "pv")!, Token));
        Seed(volume, attributes);
        await Restorer.RestoreAsync(backup, new("default", "data"), Token);

        Assert.Equal(before, await InVolumeAsync(Describe));
        Assert.Equal("Delete", _api.Peek<PersistentVolume>(null, "pv")!.Spec!.PersistentVolumeReclaimPolicy);
    }

    [Fact]
    public async Task Overdue_and_failed_backups_are_reported_until_one_succeeds()
    {
        await CreateImageAsync(4096);
        var scheduler = new BackupScheduler(_api, _context, this);
        await scheduler.ReportAsync(s_policy, Token);
        Assert.Contains("overdue", Problem(), StringComparison.Ordinal);

        _s3.IsReadOnly = true;
        await TakeDueAsync(scheduler);
        await scheduler.ReportAsync(s_policy, Token);
        Assert.Contains("read only", Problem(), StringComparison.Ordinal);
        Assert.Empty(await SnapshotsAsync(_image));

        _s3.IsReadOnly = false;
        var successor = new BackupScheduler(_api, _context, this);
        await TakeDueAsync(successor);
        await TakeDueAsync(successor);
        Assert.Null(Problem());
        Assert.Equal(["BackupNotOnSchedule", "BackupFailed", "BackedUp"], _events);

        async Task TakeDueAsync(BackupScheduler taker) =>
            await taker.TakeAsync(
                _repository,
                [
                    .. (await taker.PlanAsync(s_policy, Token))
                        .Claims.Where(one => one.Schedule.Due <= TimeProvider.System.GetUtcNow())
                        .Select(one => one.Claimed),
                ],
                false,
                s_policy,
                Token
            );

        string? Problem() =>
            _api.Peek<PersistentVolume>(null, "pv")!
                .Metadata.Annotations!.GetValueOrDefault(ClaimBackups.ProblemAnnotation);
    }

    [Fact]
    public async Task A_backup_never_builds_on_doubtful_data_nor_fills_a_directory()
    {
        var source = await CreateImageAsync(4096);
        using var local = new BackupRepository(
            new DirectoryTarget(_directory["target"], TimeProvider.System, TimeSpan.FromMinutes(5)),
            BackupRepositoryTests.Key('1')
        );
        await TakeAsync(reserved: 0);
        new DirectoryInfo(_directory["target"])
            .GetFiles("*.chunk", SearchOption.AllDirectories)
            .MaxBy(file => file.Length)!
            .Delete();

        var backup = await TakeAsync(reserved: 0);
        var error = await Assert.ThrowsAsync<BackupException>(() => TakeAsync(long.MaxValue));

        Assert.Contains("too full", error.Message, StringComparison.Ordinal);
        Assert.Single(backup.Manifest!.Layers);
        await local.VerifyAsync(backup, Token);

        Task<StoredBackup> TakeAsync(long reserved) =>
            new BackupTaker(_context, local) { ReservedBytes = reserved }.TakeAsync(source, full: false, Token);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_write_that_lands_in_a_snapshot_after_it_was_read_is_backed_up(bool isDuringBackup)
    {
        var source = await CreateImageAsync(8192);
        Task? write = null;
        using var repository = Open(name =>
            isDuringBackup && name.EndsWith(".chunk", StringComparison.Ordinal)
                ? write ??= WriteLateAsync()
                : Task.CompletedTask
        );
        var taker = new BackupTaker(_context, repository);
        var backup = await taker.TakeAsync(source, full: false, Token);
        if (!isDuringBackup)
        {
            await WriteLateAsync();
            backup = await taker.TakeAsync(source, full: false, Token);
        }

        using var chunks = await _repository.OpenChunksAsync(backup.Name.Series, Token);
        var exported = await chunks
            .ReadAsync(backup.Manifest!.Layers[^1], Token)
            .Select(block => block.ToArray())
            .SingleAsync(Token);
        Assert.NotEqual(-1, exported.AsSpan().IndexOf("a late write"u8));

        // Like a write that was sent before the snapshot, this one names no snapshot to preserve.
        async Task WriteLateAsync()
        {
            var id = await _context.TransferOf(_image).FindIdentityAsync(_image, Token);
            var firstObject = $"rbd_data.{id}.0000000000000000";
            await File.WriteAllTextAsync(_directory["late"], "a late write", Token);
            await _ceph.RunAsync("rados", "-p", TestCeph.Pool, "put", firstObject, _directory["late"], "--offset=512");
        }
    }

    [Fact]
    public async Task A_volume_snapshot_waits_for_an_unreachable_writer_but_not_for_a_reader()
    {
        await CreateImageAsync(4096);
        var (access, images) = (new VolumeAccess(_context.Ceph), new RbdImages(_context.Ceph));
        var snapshot = new SnapshotHandle(_image, SnapshotHandle.Prefix + _image.Name);
        using var writer = await CephWriter.OpenAsync();
        using var reader = await CephWriter.OpenAsync();
        await access.GrantAsync(_image, _ => Task.FromResult<IReadOnlyList<string>>(["a", "b"]), Token);
        Assert.True(await access.RegisterAsync(_image, "a", reader.Address, isReadOnly: true, Token));
        Assert.True(await access.RegisterAsync(_image, "b", writer.Address, Token));

        var error = await Assert.ThrowsAsync<CephException>(() => images.CreateSnapshotAsync(snapshot, Token));
        Assert.Contains("node b reconnects or is fenced", error.Message, StringComparison.Ordinal);

        await access.ReleaseAsync(_image, writer.Address, closedCleanly: true, Token);
        await images.CreateSnapshotAsync(snapshot, Token);
        Assert.Equal(4096, await images.GetSnapshotSizeAsync(snapshot, Token));
    }

    private static async Task<string> ShellAsync(string directory, string script)
    {
        var result = await new ChildProcess(
            "sh",
            ["-ec", $"cd \"$0\"; {script}", directory],
            TimeSpan.FromMinutes(2)
        ).RunAsync(Token);
        Assert.Null(result.Error);
        return result.Output;
    }

    private Task<string> InVolumeAsync(string script)
    {
        var path = _api.Peek<PersistentVolume>(null, "pv")!.Spec!.Csi!.VolumeAttributes![CephNames.PathAttribute];
        return _context.Mount.UseAsync(path, mountPoint => ShellAsync(mountPoint, script), Token);
    }

    private BackupRepository Open() => Open(_ => Task.CompletedTask);

    private BackupRepository Open(Func<string, Task> beforeTransfer)
    {
        var place = $"s3://backups/prod?endpoint={Uri.EscapeDataString(_s3.Endpoint.ToString())}";
        var credentials = new S3Credentials(S3StandIn.KeyId, S3StandIn.Secret, null);
        return new(
            new InterceptedTarget(S3Target.Open(place, credentials, TimeProvider.System), beforeTransfer),
            BackupRepositoryTests.Key('1')
        );
    }

    private async Task<StoredBackup> BackUpAsync(BackupSource source) =>
        (await new ClaimBackups(_api, _context).CreateAsync(_repository, [source], _ => false, s_policy, Token))[0];

    private Task<List<string>> SnapshotsAsync(VolumeHandle volume) =>
        _context.TransferOf(volume).ListSnapshotsAsync(volume, Token);

    private async Task<string> ChecksumAsync(VolumeHandle image)
    {
        await _ceph.RunAsync("rbd", "export", image.ImageSpec, _directory["export"]);
        return await ShellAsync(_directory.Path, "cksum export; rm export");
    }

    private async Task<BackupSource> CreateImageAsync(int bytes)
    {
        await File.WriteAllBytesAsync(_directory["image"], BackupRepositoryTests.Noise(1, bytes), Token);
        await _ceph.RunAsync(
            "rbd",
            "import",
            $"--image-feature={CephNames.ImageFeatures}",
            _directory["image"],
            _image.ImageSpec
        );
        return Seed(_image, null);
    }

    private BackupSource Seed(VolumeHandle handle, Dictionary<string, string>? attributes, string suffix = "")
    {
        var claim = _api.Seed(
            new PersistentVolumeClaim
            {
                Metadata = new()
                {
                    Namespace = "default",
                    Name = "data" + suffix,
                    Uid = "claim" + suffix,
                },
                Spec = new()
                {
                    VolumeName = "pv" + suffix,
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = new() { ["storage"] = "1Mi" } },
                },
            }
        );
        var volume = _api.Seed(
            new PersistentVolume
            {
                Metadata = new()
                {
                    Name = "pv" + suffix,
                    Annotations = new() { [ClaimBackups.LastAnnotation] = "2001-01-01T00:00:00Z" },
                    Finalizers = ["kubernetes.io/pv-protection"],
                },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Capacity = new() { ["storage"] = "1Mi" },
                    ClaimRef = new()
                    {
                        Namespace = "default",
                        Name = "data" + suffix,
                        Uid = "claim" + suffix,
                    },
                    Csi = new()
                    {
                        Driver = ReplicatedStorage.Driver,
                        VolumeHandle = handle.ToString(),
                        VolumeAttributes = attributes,
                    },
                    PersistentVolumeReclaimPolicy = "Delete",
                },
            }
        );
        return BackupSource.Of(claim, volume)!;
    }
}
