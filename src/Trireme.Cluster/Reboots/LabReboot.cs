namespace Trireme.Cluster.Reboots;

/// <summary>The files through which a lab machine asks its lab for a reboot.</summary>
/// <param name="hostSide">The directory of the machine's switchboard.</param>
public sealed class LabReboot(string hostSide)
{
    /// <summary>The content of a <see cref="RequestFile"/> after which the machine stays off.</summary>
    public const string PowerOff = "off";

    /// <summary>Emptied at each boot. A machine that an older version powered on has none.</summary>
    public string Folder { get; } = Path.Combine(hostSide, "reboot");

    public string RequestFile => Path.Combine(Folder, "requested");

    /// <summary>Stands in for /run/reboot-required, which is the host's.</summary>
    public string RequiredFile => Path.Combine(Folder, "required");

    /// <summary>Called by the lab before the machine starts.</summary>
    public void Prepare()
    {
        Directory.CreateDirectory(Folder);
        File.Delete(RequestFile);
        File.Delete(RequiredFile);
    }
}
