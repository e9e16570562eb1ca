using Trireme.Component.Resources;

namespace Trireme.Cluster.Disruptions;

/// <summary>A local copy of whether automation is paused, so that a pause holds while etcd cannot be read.</summary>
/// <remarks>The file is empty, or holds the order of a shutdown.</remarks>
public static class PauseMarker
{
    /// <summary>Gives components the marker's path. An older version would refuse a flag.</summary>
    public const string PathVariable = "TRIREME_AUTOMATION_PAUSE_FILE";

    /// <summary>For a component, whose supervisor has set <see cref="PathVariable"/>.</summary>
    public static bool IsSetForComponent() => File.Exists(Environment.GetEnvironmentVariable(PathVariable));

    /// <inheritdoc cref="IsSetForComponent"/>
    public static ShutdownOrder? ShutdownForComponent() => ShutdownAt(Environment.GetEnvironmentVariable(PathVariable));

    public static ShutdownOrder? ShutdownIn(MachineDirectory directory) => ShutdownAt(PathIn(directory));

    public static bool IsSet(MachineDirectory directory) => File.Exists(PathIn(directory));

    public static DateTimeOffset? Since(MachineDirectory directory) =>
        IsSet(directory) ? File.GetLastWriteTimeUtc(PathIn(directory)) : null;

    public static void Set(MachineDirectory directory, bool isPaused, ShutdownOrder? shutdown = null)
    {
        var content = shutdown?.ToJson() ?? "";
        if (!isPaused)
        {
            File.Delete(PathIn(directory));
        }
        else if (!IsSet(directory) || File.ReadAllText(PathIn(directory)) != content)
        {
            PrivateFile.Write(PathIn(directory), content, durable: true);
        }
    }

    public static string PathIn(MachineDirectory directory) => Path.Combine(directory.Root, "automation-paused");

    private static ShutdownOrder? ShutdownAt(string? path) =>
        path is null ? null : ShutdownOrder.Parse(KernelFile.Text(path));
}
