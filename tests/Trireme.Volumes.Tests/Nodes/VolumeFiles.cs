using Trireme.Ceph.Mounts;

namespace Trireme.Volumes.Tests.Nodes;

/// <summary>A pod's I/O. It runs in child processes, so that a stalled volume blocks no thread of the tests.</summary>
internal static class VolumeFiles
{
    public static Task<string> RunAsync(params string[] command) =>
        HostTool.RunAsync(command, TestContext.Current.CancellationToken);

    /// <summary>Writes to the start of a file or device, and calls fsync.</summary>
    public static Task WriteAsync(string path, string text) =>
        RunAsync("sh", "-c", "echo \"$2\" | dd of=\"$1\" conv=notrunc,fsync", "sh", path, text);

    public static Task<string> ReadAsync(string path) => RunAsync("head", "-n1", path);
}
