using Trireme.Cluster.Backups;

namespace Trireme.Volumes.Tests.Backups;

/// <content>Data comes out of a backup without a cluster.</content>
public sealed partial class VolumeBackupTests
{
    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_released_image_and_its_files_are_extracted(string release)
    {
        using var repository = await OpenReleasedAsync(release);
        var backups = await repository.ListAsync(null, Token);

        await ExtractAsync("image", "disk");
        await ExtractAsync("files", "tree");

        Assert.Equal(
            await File.ReadAllTextAsync(_directory["image.sha256"], Token),
            await ShellAsync(_directory.Path, "sha256sum < disk")
        );
        Assert.Equal(
            await File.ReadAllTextAsync(_directory["files.txt"], Token),
            await ShellAsync(_directory["tree"], "stat -c '%n %A %u:%g %h' *; sha256sum *")
        );
        await Assert.ThrowsAsync<BackupException>(() => ExtractAsync("files", "disk"));

        Task ExtractAsync(string claim, string path) =>
            CopyExtraction.WriteAsync(
                repository,
                backups.FindLast(backup => backup.Manifest!.Source.Claim == claim)!,
                _directory[path],
                Token
            );
    }

    [Fact]
    public async Task An_image_that_was_emptied_and_grown_is_extracted_and_a_damaged_one_leaves_nothing()
    {
        var source = await CreateImageAsync(9 << 20);
        await BackUpAsync(source);
        await _ceph.RunAsync("rbd", "resize", "--allow-shrink", "--size=3M", _image.ImageSpec);
        await _ceph.RunAsync("rbd", "resize", "--size=12M", _image.ImageSpec);
        var backup = await BackUpAsync(source);
        var folder = Directory.CreateDirectory(_directory["out"]).FullName;

        await CopyExtraction.WriteAsync(_repository, backup, $"{folder}/export", Token);
        Assert.Equal(2, backup.Manifest!.Layers.Count);
        Assert.Equal(await ChecksumAsync(_image), await ShellAsync(folder, "cksum export; rm export"));

        _s3.Objects.Values.MaxBy(content => content.Length)![^1] ^= 1;
        var error = await Assert.ThrowsAsync<BackupException>(() =>
            CopyExtraction.WriteAsync(_repository, backup, $"{folder}/export", Token)
        );
        Assert.True(error.IsDamage);
        Assert.Empty(Directory.EnumerateFileSystemEntries(folder));
    }
}
