namespace Trireme.Cluster.Supervision.Processes;

/// <summary>Logs that processes append to.</summary>
internal static class LogFile
{
    /// <summary>
    /// Moves a log aside to <c>NAME.1</c> when it has grown too large. What is written between copy and truncation is lost, and on a full disk the whole:
    /// what was logged longest ago makes room for what goes on.
    /// </summary>
    public static void Rotate(string path, long maxBytes)
    {
        var file = new FileInfo(path);
        if (!file.Exists || file.Length < maxBytes)
        {
            return;
        }

        // Truncated in place, not renamed: the process keeps its descriptor, and appends at the new end.
        var aside = path + ".1";
        File.Delete(aside);
        try
        {
            File.Copy(path, aside);
        }
        catch (IOException)
        {
            File.Delete(aside);
        }

        using var stream = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        stream.SetLength(0);
    }
}
