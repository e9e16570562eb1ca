namespace Trireme.Cluster.Disruptions;

/// <summary>A local copy of whether automation is paused, so that a pause holds while etcd cannot be read.</summary>
public static class PauseMarker
{
    /// <summary>Gives components the marker's path. An older version would refuse a flag.</summary>
    public const string PathVariable = "TRIREME_AUTOMATION_PAUSE_FILE";

    /// <summary>For a component, whose supervisor has set <see cref="PathVariable"/>.</summary>
    public static bool IsSetForComponent() => File.Exists(Environment.GetEnvironmentVariable(PathVariable));

    public static bool IsSet(MachineDirectory directory) => File.Exists(PathIn(directory));

    public static DateTimeOffset? Since(MachineDirectory directory) =>
        IsSet(directory) ? File.GetLastWriteTimeUtc(PathIn(directory)) : null;

    public static void Set(MachineDirectory directory, bool isPaused)
    {
        if (!isPaused)
        {
            File.Delete(PathIn(directory));
        }
        else if (!IsSet(directory))
        {
            PrivateFile.Write(PathIn(directory), "", durable: true);
        }
    }

    public static string PathIn(MachineDirectory directory) => Path.Combine(directory.Root, "automation-paused");
}
