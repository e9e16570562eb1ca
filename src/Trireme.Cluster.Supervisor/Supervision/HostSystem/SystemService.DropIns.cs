using Trireme.Component.Resources;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <content>
/// Settings that depend on the machine, or that units of earlier versions lack. They are drop-ins, so that a unit
/// which the operator edited is never rewritten, and <c>systemctl edit</c> overrides them.
/// </content>
public sealed partial class SystemService
{
    private const string DropInHeader = "# Written by Trireme. Override it with 'systemctl edit'.";

    /// <summary>Whether systemd started this process as the service.</summary>
    internal bool RunsThisProcess =>
        IsPossible
        && KernelFile.Text("/proc/self/cgroup").Split('\n').Any(l => l.EndsWith("/" + Name, StringComparison.Ordinal));

    private string ServiceDropIn => Path.Combine(Folder, Name + ".d", "10-trireme.conf");

    private string SliceDropIn =>
        Path.Combine(Folder, "system.slice.d", $"10-{Path.GetFileNameWithoutExtension(Name)}.conf");

    // time-sync.target is ordered but not wanted: a cold start must not depend on an NTP server.
    private string StartSettings =>
        $"""
            After=time-sync.target
            RequiresMountsFor={Quote(directory.Root).Replace("$$", "$", StringComparison.Ordinal)}
            StartLimitIntervalSec=0
            """;

    /// <summary>Whether systemd is stopping this service because the machine shuts down.</summary>
    internal async Task<bool> IsShuttingDownAsync()
    {
        var query = new ChildProcess("systemctl", ["is-system-running"], TimeSpan.FromSeconds(10));
        return RunsThisProcess && (await query.RunAsync(CancellationToken.None)).Output.Trim() == "stopping";
    }

    /// <summary>Writes the drop-ins; true when systemd must reload.</summary>
    /// <param name="protectedBytes">Memory that the kernel must not reclaim from the components.</param>
    internal bool EnsureDropIns(long protectedBytes)
    {
        var service = $"""
            {DropInHeader}
            [Unit]
            {StartSettings}

            [Service]
            MemoryMin={protectedBytes}
            CPUWeight=1000
            IOWeight=1000

            """;

        // A cgroup gets no more protection than its parent has, and it is the slice that competes with pods.
        var slice = $"""
            {DropInHeader}
            [Slice]
            MemoryMin={protectedBytes}
            IOWeight=1000

            """;
        return EnsureFile(ServiceDropIn, service) | EnsureFile(SliceDropIn, slice);
    }

    internal void RemoveDropIns()
    {
        foreach (var file in new[] { ServiceDropIn, SliceDropIn }.Where(File.Exists))
        {
            File.Delete(file);
            if (Path.GetDirectoryName(file) is { } folder && !Directory.EnumerateFileSystemEntries(folder).Any())
            {
                Directory.Delete(folder);
            }
        }
    }

    internal static bool EnsureFile(string path, string text)
    {
        if (File.Exists(path) && File.ReadAllText(path) == text)
        {
            return false;
        }

        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        PrivateFile.Write(path, text, durable: true);
        File.SetUnixFileMode(path, File.GetUnixFileMode(path) | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
        return true;
    }
}
