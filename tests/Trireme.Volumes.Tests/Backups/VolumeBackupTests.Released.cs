using Trireme.Api.Models.Core.V1;
using Trireme.Ceph;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Files;
using Trireme.Primitives.Processes;
using Trireme.Tests.Released;

namespace Trireme.Volumes.Tests.Backups;

/// <content>Backups that a released binary wrote are restored into real Ceph.</content>
public sealed partial class VolumeBackupTests
{
    public static TheoryData<string> Releases() => ["0.3.0", "0.4.0"];

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_released_incremental_backup_restores_every_block(string release)
    {
        var volume = await RestoreReleasedAsync(release, "image", "ReadWriteOnce", layers: 2);

        await _ceph.RunAsync(
            "rbd",
            "export",
            VolumeHandle.Parse(BackupSource.HandleOf(volume))!.Value.ImageSpec,
            _directory["export"]
        );

        Assert.Equal(
            await File.ReadAllTextAsync(_directory["image.sha256"], Token),
            await ShellAsync(_directory.Path, "sha256sum < export")
        );
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_released_backup_of_a_shared_volume_restores_files_owners_and_links(string release)
    {
        await _ceph.StartFileSystemAsync();

        // Later releases add a catalog of the files.
        var volume = await RestoreReleasedAsync(release, "files", "ReadWriteMany", layers: release == "0.3.0" ? 1 : 2);

        var listing = await _context.Mount.UseAsync(
            volume.Spec!.Csi!.VolumeAttributes![CephNames.PathAttribute],
            mountPoint => ShellAsync(mountPoint, "stat -c '%n %A %u:%g %h' *; sha256sum *"),
            Token
        );

        Assert.Equal(await File.ReadAllTextAsync(_directory["files.txt"], Token), listing);
    }

    [Theory]
    [MemberData(nameof(ReleasedArchive.Since040), MemberType = typeof(ReleasedArchive))]
    public async Task A_released_backup_of_a_local_volume_restores_files_owners_and_links(string release)
    {
        using var repository = await OpenReleasedAsync(release);
        var backups = (await repository.ListAsync(null, Token)).FindAll(b =>
            b.RequireManifest().Source.Claim == "local"
        );
        Assert.Equal(2, backups.Count);
        await repository.VerifyAsync(backups[0], Token);
        using var chunks = await repository.OpenChunksAsync(backups[1].Name.Series, Token);
        var restored = Directory.CreateDirectory(_directory["local"]).FullName;
        var tar = new ChildProcess(TarExtraction.Program, TarExtraction.Arguments(restored), TimeSpan.FromMinutes(2))
        {
            InputBlocks = stop => FileCatalog.ReadArchiveAsync(chunks, backups[1].RequireManifest(), stop),
        };

        Assert.Null((await tar.RunAsync(Token)).Error);

        Assert.Equal(
            await File.ReadAllTextAsync(_directory["local.txt"], Token),
            await ShellAsync(restored, "stat -c '%n %A %u:%g %h' *; sha256sum *")
        );
    }

    private async Task<BackupRepository> OpenReleasedAsync(string release)
    {
        ReleasedArchive.Unpack(release, "volumes", _directory.Path);
        var keyText = await File.ReadAllTextAsync(_directory["recovery-key"], Token);
        Assert.True(RecoveryKey.TryParse(keyText.Trim(), out var key));
        return new BackupRepository(new DirectoryTarget(_directory["target"], _context.Time), key);
    }

    private async Task<PersistentVolume> RestoreReleasedAsync(string release, string name, string access, int layers)
    {
        using var repository = await OpenReleasedAsync(release);
        var backups = (await repository.ListAsync(null, Token)).FindAll(b => b.RequireManifest().Source.Claim == name);
        Assert.Equal(2, backups.Count);
        Assert.Equal(layers, backups[1].RequireManifest().Layers.Count);
        await repository.VerifyAsync(backups[0], Token);

        await new ClaimRestorer(_api, _context, repository).RestoreAsync(backups[1], new("default", name), Token);

        var claim = _api.Peek<PersistentVolumeClaim>("default", name)!;
        Assert.Equal("store", claim.Metadata.Labels!["app"]);
        Assert.Equal("replicated", claim.Spec!.StorageClassName);
        Assert.Equal(access, Assert.Single(claim.Spec.AccessModes!));
        Assert.Equal(16L << 20, claim.Spec.Resources!.Requests!["storage"].LongValue);
        return _api.Peek<PersistentVolume>(null, claim.Spec.VolumeName!)!;
    }
}
