using Trireme.Primitives;

namespace Trireme.Proxy;

/// <summary>A file that is read after the proxy, or the machine, has died at any moment.</summary>
internal static class StateFile
{
    /// <summary>Puts new content in its place, all at once.</summary>
    /// <param name="path">The file; its folder is made.</param>
    /// <param name="content">What it is to hold.</param>
    /// <param name="durable">Whether to wait for the disk: else a power cut may leave it empty.</param>
    /// <exception cref="IOException">It stays as it was.</exception>
    public static void Write(string path, ReadOnlySpan<byte> content, bool durable = false)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        using (var file = File.Create(path + ".new"))
        {
            file.Write(content);
            if (durable)
            {
                DiskSync.Flush(file);
            }
        }

        File.Move(path + ".new", path, overwrite: true);
    }
}
