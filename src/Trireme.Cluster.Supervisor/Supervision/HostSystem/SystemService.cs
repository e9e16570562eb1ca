using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>The service of systemd that starts a machine's supervisor after a reboot, and again whenever it dies.</summary>
/// <param name="directory">The machine's directory; each has a service of its own.</param>
public sealed partial class SystemService(MachineDirectory directory)
{
    private const string Units = "/etc/systemd/system";

    /// <summary>Its name, for <c>systemctl</c>.</summary>
    public string Name { get; } = directory.Root == MachineDirectory.DefaultRoot
        ? "trireme.service"
        : $"trireme{string.Concat(directory.Root.Select(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '.' ? c : '-'))}.service";

    /// <summary>Whether systemd runs this machine (sd_booted(3)).</summary>
    public static bool IsPossible => Directory.Exists("/run/systemd/system");

    /// <summary>Whether the service is there.</summary>
    public bool IsInstalled => File.Exists(FileName);

    /// <summary>Whether this is the host's installed machine, with any init system, and not a trial in another directory.</summary>
    internal bool OwnsHost => directory.Root == MachineDirectory.DefaultRoot || IsInstalled;

    /// <summary>Folder of units; another one for tests.</summary>
    internal string Folder { get; init; } = Units;

    private string FileName => Path.Combine(Folder, Name);

    /// <summary>Writes the service and lets the next start of the machine start it.</summary>
    public async Task InstallAsync(IReadOnlyList<string> program, CancellationToken cancellationToken)
    {
        PrivateFile.Write(FileName, Describe(program), durable: true);
        File.SetUnixFileMode(FileName, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
        await ReloadAsync(cancellationToken);
        await SystemTool.RunAsync("systemctl", ["enable", Name], cancellationToken);
    }

    /// <summary>Starts it now.</summary>
    public Task StartAsync(CancellationToken cancellationToken) => SystemTool.RunAsync("systemctl", ["start", Name], cancellationToken);

    /// <summary>Removes it; what it runs must have ended.</summary>
    public async Task RemoveAsync(CancellationToken cancellationToken)
    {
        await SystemTool.RunAsync("systemctl", ["disable", Name], cancellationToken);
        File.Delete(FileName);
        RemoveDropIns();
        await ReloadAsync(cancellationToken);
    }

    /// <summary>The unit's text.</summary>
    /// <param name="program">The program and what stands before its command.</param>
    public string Describe(IReadOnlyList<string> program) => $"""
        [Unit]
        Description=Trireme, supervisor of {Escape(directory.Root)}
        Documentation=man:trireme-supervisor(1)
        After=network-online.target
        Wants=network-online.target
        {StartSettings}
        ConditionPathExists={Escape(directory.Config)}

        [Service]
        ExecStart={string.Join(' ', program.Append("supervisor").Append("--data-dir").Append(directory.Root).Select(Quote))}
        Restart=on-failure
        RestartSec=1
        # The components outlive their supervisor: its death must not be theirs.
        KillMode=process
        # Stopping the service stops the components, one after the other; containers go on.
        TimeoutStopSec=120
        Delegate=yes
        TasksMax=infinity
        OOMScoreAdjust=-999
        LimitNOFILE=1048576

        [Install]
        WantedBy=multi-user.target

        """;

    internal static Task ReloadAsync(CancellationToken cancellationToken) => SystemTool.RunAsync("systemctl", ["daemon-reload"], cancellationToken);

    private static string Escape(string text) => text.Replace("%", "%%", StringComparison.Ordinal);

    // systemd.service(5), "Command lines".
    private static string Quote(string word) =>
        $"\"{Escape(word).Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal).Replace("$", "$$", StringComparison.Ordinal)}\"";
}
