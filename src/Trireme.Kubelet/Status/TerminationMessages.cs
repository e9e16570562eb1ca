using System.Text;
using Trireme.Component.Files;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Logs;

namespace Trireme.Kubelet.Status;

/// <summary>What exited containers of a pod left to say: their termination message files, or the end of their logs.</summary>
/// <remarks>
/// Only the file that the kubelet itself made for a run is read. What the container has mounted at that path says nothing: a pod can mount a file of its own
/// there and make it a link to the machine's.
/// </remarks>
internal sealed class TerminationMessages(KubeletPaths paths, string podUid)
{
    private const int MaxFile = 4096;
    private const int MaxLog = 2048;
    private const int MaxLogLines = 80;

    public string? Of(RuntimeContainer container)
    {
        if (Tail(() => OpenMessage(container), MaxFile) is { Length: > 0 } message)
        {
            return message;
        }

        var fromLog = container.Status.Annotations.TryGetValue(RuntimeLabels.TerminationMessagePolicy, out var policy) && policy == "FallbackToLogsOnError"
            && container.Status.ExitCode != 0 && container.Status.LogPath.Length > 0;
        return fromLog ? LogTail(container.Status.LogPath) : null;
    }

    private FileStream OpenMessage(RuntimeContainer container)
    {
        using var root = HeldFile.Open(paths.Pods);
        var path = Path.GetRelativePath(paths.Pods, paths.TerminationMessage(podUid, container.Name, container.Status.Metadata?.Attempt ?? 0));
        using var file = root.Find(path, Way.NoLinks) ?? throw new FileNotFoundException(path);
        return file.OpenRegular();
    }

    private static string? Tail(Func<FileStream> open, int length)
    {
        try
        {
            using var file = open();
            var size = (int)Math.Min(file.Length, length);
            file.Seek(-size, SeekOrigin.End);
            var buffer = new byte[size];
            file.ReadExactly(buffer);
            return Encoding.UTF8.GetString(buffer);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private string? LogTail(string path)
    {
        if (Tail(() => new LogDirectory(paths.PodLogs).Open(path), MaxLog * 4) is not { } raw)
        {
            return null;
        }

        var text = new StringBuilder();
        foreach (var line in raw.Split('\n', StringSplitOptions.RemoveEmptyEntries).TakeLast(MaxLogLines))
        {
            if (CriLogLine.TryParse(Encoding.UTF8.GetBytes(line), out var entry))
            {
                text.Append(Encoding.UTF8.GetString(entry.Content));
                if (!entry.IsPartial)
                {
                    text.Append('\n');
                }
            }
        }

        return text.Length > MaxLog ? text.ToString(text.Length - MaxLog, MaxLog) : text.ToString();
    }
}
