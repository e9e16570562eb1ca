using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>What is listed, counted and restored when data is damaged or a target misbehaves.</summary>
public sealed class BackupSetTests : IAsyncDisposable
{
    private static readonly byte[] s_good = BackupRepositoryTests.Noise(1, 5000);

    private readonly BackedUpSite _site = new();

    public BackupSetTests() => _site.AddVolume("data", s_good);

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    public async Task Damage_stops_every_backup_that_shares_it_from_counting_until_the_next_one_repairs_it()
    {
        var (first, second) = (await _site.CreateAsync(), await _site.CreateAsync());
        LargestChunk()[200] ^= 1;

        Assert.Equal(1, await _site.VerifyAsync(first, "data"));
        Assert.All(await _site.ListAsync(), backup => Assert.Equal(BackupState.Damaged, backup.State));
        Assert.Null(_site.Annotation("data", BackupAnnotations.Last));
        Assert.Contains(
            "2 of the backups",
            Assert.Single((await _site.RecordAsync()).Warnings()),
            StringComparison.Ordinal
        );

        var third = await _site.CreateAsync();
        Assert.All(await _site.ListAsync(), backup => Assert.Equal(BackupState.Good, backup.State));
        Assert.Equal([s_good], await _site.RestoreAsync(third, "data"));
        Assert.Equal([s_good], await _site.RestoreAsync(second, "data"));
        Assert.Empty((await _site.RecordAsync()).Warnings());
    }

    [Fact]
    public async Task The_latest_backup_passes_over_a_copy_that_is_known_to_be_damaged()
    {
        var first = await _site.CreateAsync();
        await _site.SetIntervalAsync("data", "1m");
        _site.Write("data", BackupRepositoryTests.Noise(2, 9000));
        _site.Advance(TimeSpan.FromMinutes(2));
        await _site.TickAsync();
        Assert.Equal(9000, (await _site.RestoreAsync(first, "data", isLatest: true))[0].Length);

        LargestChunk()[200] ^= 1;
        await _site.VerifyAsync(await _site.CreateAsync(), "data");

        Assert.Equal([s_good], await _site.RestoreAsync(first, "data", isLatest: true));
    }

    [Fact]
    public async Task The_latest_backup_takes_older_data_rather_than_none()
    {
        await _site.CreateAsync();
        _site.Write("data", BackupRepositoryTests.Noise(2, 9000));
        var name = await _site.CreateAsync();
        LargestChunk()[200] ^= 1;
        await _site.VerifyAsync(name, "data");

        Assert.Equal([s_good], await _site.RestoreAsync(name, "data", isLatest: true));
        await Assert.ThrowsAsync<BackupException>(() => _site.RestoreAsync(name, "data"));
    }

    [Fact]
    public async Task An_unreadable_old_copy_is_reported_costs_no_downloads_and_goes_with_its_backup()
    {
        _site.Policy = _site.Policy with { Retention = _site.Policy.Retention with { Keep = 3 } };
        await _site.CreateAsync();
        await _site.CreateAsync();
        var old = await _site.CreateAsync();
        _site.Bucket.Files[
            _site.Bucket.Files.Keys.Where(path => path.EndsWith(".backup", StringComparison.Ordinal)).Max()!
        ][^1] ^= 1;
        await _site.CreateAsync();
        var before = _site
            .Bucket.Files.Where(file => file.Value == LargestChunk())
            .Select(file => $"get {file.Key}")
            .Single();
        var requests = new System.Collections.Concurrent.ConcurrentBag<string>();
        _site.Bucket.OnRequest = (verb, path) => requests.Add($"{verb} {path}");

        await _site.CreateAsync();
        Assert.DoesNotContain(before, requests);
        Assert.Contains((await _site.RecordAsync()).Warnings(), warning =>
            warning.Contains("No space is freed", StringComparison.Ordinal)
        );

        using var repository = _site.Open();
        await new BackupPruner(_site.Api, _site.Context, repository, _site.Policy).DeleteAsync(old, _site.Token);
        await _site.CreateAsync();
        Assert.Empty((await _site.RecordAsync()).Warnings());
    }

    [Fact]
    public async Task A_missing_copy_is_not_replaced_by_a_later_one()
    {
        var first = await _site.CreateAsync();
        var manifest = _site.Bucket.Files.Keys.Single(path => path.EndsWith(".backup", StringComparison.Ordinal));
        await _site.CreateAsync();
        _site.Bucket.Files.TryRemove(manifest, out _);

        Assert.Equal(BackupState.Damaged, await _site.StateOfAsync(first));
        Assert.Equal(1, await _site.VerifyAsync(first, "data"));
        await Assert.ThrowsAsync<BackupException>(() => _site.RestoreAsync(first, "data"));
    }

    [Fact]
    public async Task A_failed_volume_makes_the_backup_incomplete_and_keeps_its_earlier_copy()
    {
        _site.Policy = _site.Policy with { Retention = _site.Policy.Retention with { Keep = 1 } };
        var good = await _site.CreateAsync();
        _site.Volumes.BeforeCapture = (_, _) => throw new IOException("the disk hangs");
        await _site.CreateAsync();
        var last = await _site.CreateAsync();

        var listed = await _site.ListAsync();
        Assert.Equal(
            [(good, BackupState.Good), (last, BackupState.Incomplete)],
            listed.Select(backup => (backup.Name, backup.State))
        );
        Assert.Contains("the disk hangs", Assert.Single(listed[1].Problems), StringComparison.Ordinal);
        Assert.Equal(1, await _site.VerifyAsync(last, "data"));
        Assert.Equal([s_good], await _site.RestoreAsync(last, "data"));
    }

    [Theory]
    [InlineData(".chunk")]
    [InlineData(".backup")]
    public async Task A_refused_download_is_neither_damage_nor_absence(string refused)
    {
        var name = await _site.CreateAsync();
        using var repository = _site.Open();
        var unrecorded = await _site.SaveSnapshotAsync(repository);
        _site.Bucket.OnRequest = (verb, path) =>
            _ =
                verb == "get" && path.EndsWith(refused, StringComparison.Ordinal)
                    ? throw new SnapshotException("cap exceeded")
                    : 0;

        Assert.Equal(1, await _site.VerifyAsync(name, "data"));
        await Assert.ThrowsAsync<SnapshotException>(() => _site.RestoreAsync(name, "data"));
        await Assert.ThrowsAsync<SnapshotException>(() => _site.RestoreAsync(unrecorded, "data"));
        Assert.Equal(BackupState.Good, await _site.StateOfAsync(name));
        Assert.NotNull(_site.Annotation("data", BackupAnnotations.Last));
    }

    [Theory]
    [InlineData(10, true)]
    [InlineData(20, false)]
    public async Task A_restore_waits_for_its_target_and_continues_where_it_was(int minutes, bool succeeds)
    {
        byte[][] blocks = [s_good, BackupRepositoryTests.Noise(2, 5000)];
        _site.Write("data", blocks);
        var (name, time, chunks) = (await _site.CreateAsync(), new FakeTimeProvider(), new List<string>());
        var end = time.GetUtcNow().AddMinutes(minutes);
        _site.Bucket.OnRequest = (_, path) =>
        {
            if (chunks.Count == 2 && time.GetUtcNow() < end)
            {
                throw new SnapshotException("unavailable", new IOException());
            }

            chunks.AddRange(path.EndsWith(".chunk", StringComparison.Ordinal) ? [path] : []);
        };

        var waiting = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var restore = _site.RestoreAsync(name, "data", retry: new(time, _ => waiting.TrySetResult()));
        await waiting.Task.WaitAsync(Eventually.Limit, _site.Token);
        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(time.GetUtcNow().AddSeconds(20) < end || succeeds ? 20 : 0));
                return restore.IsCompleted;
            },
            "the restore ends"
        );

        Assert.Equal(succeeds, restore.IsCompletedSuccessfully);
        Assert.Equal(succeeds ? 4 : 2, chunks.Count);
    }

    [Fact]
    public async Task A_target_without_the_earlier_backups_is_refused_until_the_user_accepts_it()
    {
        await _site.CreateAsync();
        _site.Bucket.Files.Clear();
        _site.Advance(TimeSpan.FromHours(7));

        var error = await Assert.ThrowsAsync<SnapshotException>(() => _site.CreateAsync());
        await Assert.ThrowsAsync<SnapshotException>(_site.TickAsync);
        Assert.Contains("--new-target", error.Message, StringComparison.Ordinal);
        Assert.Contains(
            "not mounted",
            _site.Annotation("data", ClaimBackups.ProblemAnnotation),
            StringComparison.Ordinal
        );
        using var repository = _site.Open();
        await Assert.ThrowsAsync<SnapshotException>(() =>
            new BackupLedger(_site.Api, _site.Context, repository, _site.Policy).ReconcileAsync(_site.Token)
        );
        Assert.NotNull(_site.Annotation("data", BackupAnnotations.Last));
        Assert.Empty(_site.Bucket.Files);

        Assert.Equal([s_good], await _site.RestoreAsync(await _site.CreateAsync(isNewTarget: true), "data"));
    }

    [Theory]
    [InlineData("a", true, "a", true, false)] // The directory was removed.
    [InlineData("a", false, "b", true, false)] // The mount is missing on another server.
    [InlineData("a", true, "b", true, true)] // Each server has its own directory.
    [InlineData("a", true, "a", false, true)] // It has been mounted at last.
    public async Task An_empty_directory_is_accepted_only_where_it_was_a_servers_own(
        string first,
        bool wasOnOwnDisk,
        string second,
        bool isOnOwnDisk,
        bool isAccepted
    )
    {
        var known = await TargetIdentity.CheckAsync(
            _site.Bucket.Open(),
            null,
            new(first, wasOnOwnDisk, false, _site.Now),
            false,
            _site.Token
        );

        var error = await Record.ExceptionAsync(() =>
            TargetIdentity.CheckAsync(
                new MemoryBucket().Open(),
                known,
                new(second, isOnOwnDisk, false, _site.Now),
                false,
                _site.Token
            )
        );

        Assert.Equal(isAccepted, error is null);
    }

    [Theory]
    [InlineData("/mnt/my nas/backups", "/mnt/my nas")]
    [InlineData("/mnt/my nas2", null)]
    [InlineData("/mnt/old", null)]
    [InlineData("/srv/backups", null)]
    public void A_mount_point_of_fstab_must_be_mounted(string place, string? missing)
    {
        string[] fstab =
        [
            "UUID=1 / ext4",
            @"nas:/x /mnt/my\040nas nfs",
            "#nas:/y /mnt/old nfs",
            "/dev/b\t/srv\text4",
            "",
        ];

        Assert.Equal(missing, TargetIdentity.FindMissingMount(place, fstab, mount => mount == "/srv"));
    }

    [Fact]
    public async Task A_damaged_snapshot_stops_counting()
    {
        var (taken, name) = (_site.Now, await _site.CreateAsync());
        var record = new SnapshotRecord
        {
            Name = name,
            Taken = taken,
            Machine = "",
            Place = "",
            DatabaseBytes = 0,
            AtTarget = new(_site.Policy.Target!, taken, false),
        };
        await record.WriteAsync(_site.Api, _site.Token);
        using var repository = _site.Open();
        var ledger = new BackupLedger(_site.Api, _site.Context, repository, _site.Policy);
        await ledger.ReconcileAsync(_site.Token);
        Assert.NotNull((await SnapshotRecord.ReadAsync(_site.Api, _site.Token))!.AtTarget);

        await new DamageReporter(_site.Context, repository, ledger).RecordSnapshotAsync(
            name,
            "it is truncated",
            _site.Token
        );

        Assert.Equal(BackupState.Damaged, await _site.StateOfAsync(name));
        Assert.Null((await SnapshotRecord.ReadAsync(_site.Api, _site.Token))!.AtTarget);
    }

    [Fact]
    public async Task A_lock_that_lapses_is_reported()
    {
        _site.Bucket.Locking = new(true, new("COMPLIANCE", TimeSpan.FromDays(7)));
        var until = _site.Now.AddDays(7);
        await _site.CreateAsync();
        Assert.Equal(until, (await _site.RecordAsync()).Summary!.LockedUntil);

        _site.Bucket.Locking = new(false, null, "Access denied");
        await _site.CreateAsync();

        var record = await _site.RecordAsync();
        Assert.True(record.Summary is { LockedUntil: null, IsLockUnknown: true });
        Assert.Contains("Object Lock no longer", Assert.Single(record.Warnings()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task All_data_that_is_not_saved_is_named()
    {
        _site.AddVolume("cache", [1]);
        await _site.SetIntervalAsync("cache", "0");
        _site.Api.Seed(
            new PersistentVolumeClaim
            {
                Metadata = new() { Namespace = "default", Name = "static" },
                Spec = new()
                {
                    VolumeName = "static",
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = new() { ["storage"] = "1Mi" } },
                },
            }
        );
        _site.Api.Seed(
            new PersistentVolume
            {
                Metadata = new() { Name = "static" },
                Spec = new()
                {
                    HostPath = new() { Path = "/srv/static" },
                    AccessModes = ["ReadWriteOnce"],
                    Capacity = new() { ["storage"] = "1Mi" },
                },
            }
        );
        string[] paths = ["/srv/db", "/var/log/pods", "/"];
        _site.Api.Seed(
            new Pod
            {
                Metadata = new() { Namespace = "default", Name = "db" },
                Spec = new()
                {
                    Containers =
                    [
                        new()
                        {
                            Name = "db",
                            Image = "db",
                            VolumeMounts =
                            [
                                .. paths.Select(
                                    (path, index) => new VolumeMount { Name = $"v{index}", MountPath = path }
                                ),
                            ],
                        },
                    ],
                    Volumes =
                    [
                        .. paths.Select(
                            (path, index) =>
                                new Volume
                                {
                                    Name = $"v{index}",
                                    HostPath = new() { Path = path },
                                }
                        ),
                    ],
                },
            }
        );

        await _site.CreateAsync();

        var backup = Assert.Single(await _site.ListAsync());
        Assert.Equal(
            ["default/cache", "default/db", "default/static"],
            backup.Set!.LeftOut().Select(line => line.Split(':')[0])
        );
        Assert.Contains(
            "/srv/db",
            Assert.Single((await _site.RecordAsync()).Summary!.HostPaths!),
            StringComparison.Ordinal
        );
    }

    private byte[] LargestChunk() =>
        _site
            .Bucket.Files.Where(file => file.Key.EndsWith(".chunk", StringComparison.Ordinal))
            .MaxBy(file => file.Value.Length)
            .Value;
}
