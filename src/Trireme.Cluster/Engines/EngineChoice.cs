using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Engines;

/// <summary>Where a machine takes its engines from: setting <c>engines</c> of its configuration.</summary>
/// <remarks>
/// Without the setting: from Trireme's own folder, and from the system what is not in it. A directory of the user's comes before both, so that it
/// may hold one engine only.
/// </remarks>
public sealed class EngineChoice
{
    /// <summary>Value of the setting that leaves Trireme's own engines aside.</summary>
    public const string OfSystem = "system";

    // A service manager's or a lab machine's PATH may lack the directories of the administrator's programs.
    private static readonly string[] s_path =
        [.. (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':', StringSplitOptions.RemoveEmptyEntries), "/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

    private readonly string? _setting;
    private readonly string? _set;
    private readonly IReadOnlyList<string> _programs;
    private readonly IReadOnlyList<string> _plugins;

    /// <param name="setting">A directory, <see cref="OfSystem"/>, or null for what Trireme thinks best.</param>
    /// <param name="folder">Trireme's own engines.</param>
    public EngineChoice(string? setting, EngineFolder folder)
    {
        Folder = folder;
        _setting = setting;
        _set = new FileInfo(folder.Current).LinkTarget;
        string[] system = ["/usr/lib/cni", "/opt/cni/bin"];
        _programs = setting switch
        {
            null => [folder.Programs],
            OfSystem => [],
            _ => [setting, folder.Programs],
        };
        _plugins = setting switch
        {
            null => [folder.CniPlugins, .. system],
            OfSystem => system,
            _ => [setting, Path.Combine(setting, "cni"), folder.CniPlugins, .. system],
        };
    }

    /// <summary>Trireme's own engines.</summary>
    public EngineFolder Folder { get; }

    /// <summary>The variable PATH for engines that start others: containerd its shims, they runc.</summary>
    public string SearchPath => string.Join(':', _programs.Concat(s_path).Distinct());

    /// <summary>Where the CNI plugins are; null when there are none.</summary>
    public string? CniPlugins => _plugins.FirstOrDefault(d => File.Exists(Path.Combine(d, Engine.CniPlugins.Program)));

    /// <summary>Path of a program; null when it is not installed.</summary>
    public string? Find(string program) => _programs.Concat(s_path).Select(d => Path.Combine(d, program)).FirstOrDefault(File.Exists);

    /// <summary>Path of a program of the system; null when it is not installed.</summary>
    public static string? FindOnPath(string program) => s_path.Select(d => Path.Combine(d, program)).FirstOrDefault(File.Exists);

    /// <summary>Where an engine is; null when it is not installed.</summary>
    public string? PathOf(Engine engine) => engine == Engine.CniPlugins ? CniPlugins : Find(engine.Program);

    /// <summary>The version of an engine that is used; null when it is not there or does not say.</summary>
    public Version? VersionOf(Engine engine)
    {
        if (PathOf(engine) is not { } path)
        {
            return null;
        }

        return engine == Engine.CniPlugins
            ? path == Folder.CniPlugins ? Folder.Installed()?.VersionOf(engine) : null
            : Ask(path);
    }

    /// <summary>Whether it would lead to the same programs.</summary>
    public bool IsSameAs(EngineChoice other) => (_setting, _set) == (other._setting, other._set);

    /// <summary>What is known to be wrong with the engines that are used, a sentence for each.</summary>
    public IEnumerable<string> Warnings(IEnumerable<Engine> engines) =>
        engines.Select(e => VersionOf(e) is { } version ? e.Warning(version) : null)
            .Append(_setting == OfSystem ? null : Folder.Installed()?.Warning())
            .OfType<string>();

    private static Version? Ask(string program)
    {
        var child = new ChildProcess(program, ["--version"], TimeSpan.FromMinutes(1));
        var result = child.RunAsync(CancellationToken.None).GetAwaiter().GetResult();
        return result.Outcome == ProcessOutcome.Exited ? PackageVersion.Upstream(result.Output) : null;
    }
}
