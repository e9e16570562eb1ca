using System.Diagnostics;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests;

/// <summary>A file system of its own with room for next to nothing, which can be filled to the last byte.</summary>
internal sealed class SmallDisk : IDisposable
{
    private readonly TempDirectory _place = new();

    public SmallDisk(string size = "256k")
    {
        Directory.CreateDirectory(Path);
        Run("mount", "-t", "tmpfs", "-o", $"size={size}", "tmpfs", Path);
    }

    public string Path => _place["disk"];

    private string Ballast => System.IO.Path.Combine(Path, "ballast");

    public void Fill()
    {
        using var file = new FileStream(Ballast, FileMode.Append, FileAccess.Write, FileShare.None, bufferSize: 0);
        var page = new byte[4096];
        try
        {
            while (true)
            {
                file.Write(page);
            }
        }
        catch (IOException)
        {
            // Full.
        }
    }

    public void Empty() => File.Delete(Ballast);

    public void Dispose()
    {
        Run("umount", "--lazy", Path);
        _place.Dispose();
    }

    private static void Run(string command, params string[] arguments)
    {
        using var process = Process.Start(command, arguments);
        process.WaitForExit();
        Assert.Equal(0, process.ExitCode);
    }
}
