using Microsoft.Extensions.Logging;
using Trireme.Kubelet.Disk;

namespace Trireme.Kubelet.Logs;

/// <summary>The log files that <see cref="ContainerLogManager"/> has moved aside.</summary>
internal sealed class RotatedLogs(string podLogs, ILogger logger) : IReclaimable
{
    private static readonly EnumerationOptions s_search = new()
    {
        RecurseSubdirectories = true,
        MaxRecursionDepth = 2,
        AttributesToSkip = FileAttributes.ReparsePoint,
    };

    public Task<ReclaimableSpace> MeasureAsync(CancellationToken cancellationToken) =>
        Task.FromResult(new ReclaimableSpace(podLogs, Find().Sum(file => file.Length)));

    public Task FreeAsync(Func<bool> isEnough, CancellationToken cancellationToken)
    {
        foreach (var file in Find().OrderBy(file => file.LastWriteTimeUtc).TakeWhile(_ => !isEnough()))
        {
            file.Delete();
            logger.LogWarning("Deleted the rotated log {File}, because the disk is nearly full", file.FullName);
        }

        return Task.CompletedTask;
    }

    // Exists caches the size, so a file that is rotated away later does no harm.
    private List<FileInfo> Find() =>
        [.. new DirectoryInfo(podLogs).EnumerateFiles("*.log.*-*", s_search).Where(file => file.Exists)];
}
