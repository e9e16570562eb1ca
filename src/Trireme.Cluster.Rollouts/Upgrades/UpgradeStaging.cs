using System.Formats.Tar;
using System.IO.Compression;
using Trireme.Cluster.Packaging;

namespace Trireme.Cluster.Upgrades;

/// <summary>A private directory for the files of one upgrade command, created on first use.</summary>
/// <remarks>It is in the data directory because /tmp is often small or mounted noexec.</remarks>
public sealed class UpgradeStaging(MachineDirectory directory) : IDisposable
{
    // The copy and its unpacked files.
    private const int SpacePerCompressedByte = 5;

    private string? _root;

    /// <summary>Verifies and unpacks a tarball, and runs nothing.</summary>
    /// <returns>The path of its binary.</returns>
    /// <exception cref="PhaseException">It is damaged or modified, or there is no space for it.</exception>
    public async Task<string> UnpackAsync(ReleaseFile tarball, CancellationToken cancellationToken)
    {
        var disk = DataDisk.Of(directory, MachineConfig.TryLoad(directory));
        var needed = disk.NeededForFiles(new FileInfo(tarball.Path).Length * SpacePerCompressedByte);
        if (disk.FreeBytes < needed)
        {
            throw new PhaseException($"Unpacking {tarball.Name} needs {needed >> 20} MiB free in {directory.Root}");
        }

        // Another user may be able to replace the original after it was verified.
        var copy = tarball with { Path = PathOf(tarball.Name) };
        File.Copy(tarball.Path, copy.Path);
        copy.Verify();
        var folder = Directory.CreateDirectory(copy.Path + ".d").FullName;
        try
        {
            await using var content = new GZipStream(File.OpenRead(copy.Path), CompressionMode.Decompress);
            await TarFile.ExtractToDirectoryAsync(content, folder, overwriteFiles: false, cancellationToken);
        }
        catch (Exception e) when (e is InvalidDataException or IOException or FormatException or NotSupportedException)
        {
            throw new PhaseException($"{tarball.Name} cannot be unpacked: {e.Message}", e);
        }

        File.Delete(copy.Path);
        return Directory
            .GetDirectories(folder)
            .Select(top => Path.Combine(top, "lib/trireme/trireme"))
            .FirstOrDefault(File.Exists)
            ?? throw new PhaseException($"{tarball.Name} does not contain lib/trireme/trireme");
    }

    public void Dispose()
    {
        if (Directory.Exists(_root))
        {
            Directory.Delete(_root, recursive: true);
        }
    }

    internal string PathOf(string name) => Path.Combine(_root ??= Create(), name);

    private string Create()
    {
        var parent = Path.Combine(directory.Root, "upgrade-staging");
        var root = Path.Combine(parent, $"{Environment.ProcessId}");
        PrivateFile.CreateDirectory(parent);
        foreach (var folder in Directory.GetDirectories(parent))
        {
            var isAbandoned = folder == root || !Directory.Exists($"/proc/{Path.GetFileName(folder)}");
            if (isAbandoned)
            {
                Directory.Delete(folder, recursive: true);
            }
        }

        PrivateFile.CreateDirectory(root);
        return root;
    }
}
