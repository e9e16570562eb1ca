using Trireme.Component.Files;

namespace Trireme.Kubelet.Logs;

/// <summary>
/// Where the logs of all pods are. Only regular files below it are opened, and no link is followed: who may write here, as collectors of logs may, must not
/// be shown other files of the machine.
/// </summary>
/// <param name="Path">The directory; links on the way to it do not matter.</param>
public sealed record LogDirectory(string Path)
{
    /// <summary>Opens a log for reading while the runtime writes and moves it.</summary>
    /// <param name="path">Where the runtime says that the log is.</param>
    /// <exception cref="IOException">It does not exist, is not below the directory, or is behind a link.</exception>
    public FileStream Open(string path)
    {
        using var root = HeldFile.Open(Path);
        using var file = root.Find(System.IO.Path.GetRelativePath(Path, path), Way.NoLinks) ?? throw new FileNotFoundException($"{path}: no such file or directory");
        return file.OpenRegular();
    }
}
