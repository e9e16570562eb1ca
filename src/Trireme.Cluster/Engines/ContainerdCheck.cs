using System.Text.RegularExpressions;
using Tomlyn.Model;
using Trireme.Cluster.Images;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Engines;

/// <summary>Asks containerd whether it can run pods with its configuration.</summary>
internal sealed partial class ContainerdCheck(MachineDirectory directory, EngineChoice engines, TimeProvider time)
{
    private const string RuntimePlugin = "io.containerd.cri.v1.runtime";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(60);

    /// <summary>Checks the merged configuration for mistakes that would show only when a pod starts.</summary>
    /// <exception cref="PhaseException">It has one.</exception>
    public async Task ValidateAsync(CancellationToken cancellationToken)
    {
        // Version 1 replaces a plugin's whole section with the imported one.
        if (engines.VersionOf(Engine.Containerd) is not { Major: >= 2 })
        {
            throw new PhaseException("they need containerd 2");
        }

        // containerd 2.1 silently drops the runtimes of such a file.
        foreach (var path in Directory.GetFiles(directory.ContainerdImports, "*.toml"))
        {
            var name = Path.GetFileName(path);
            if (
                Toml.Find(Toml.Parse(await File.ReadAllTextAsync(path, cancellationToken), name), "version") is 1L or 2L
            )
            {
                throw new PhaseException($"{name} must use version 3 of containerd's format");
            }
        }

        string[] arguments = ["--config", directory.ContainerdConfig, "config", "dump"];
        var dump = await Command("containerd", arguments).RunAsync(cancellationToken);
        if (!dump.Succeeded)
        {
            throw new PhaseException($"{dump.Error}".ReplaceLineEndings(" "));
        }

        if (UnknownKey().Matches(dump.Errors) is [.., var unknown])
        {
            throw new PhaseException($"containerd does not know the key {unknown.Groups[1].Value}");
        }

        if (Mistakes(Toml.Parse(dump.Output, "the merged configuration")).FirstOrDefault() is { } mistake)
        {
            throw new PhaseException(mistake);
        }
    }

    /// <summary>containerd keeps running when its CRI plugin fails to load, so a live process proves nothing.</summary>
    /// <exception cref="PhaseException">It does not serve CRI.</exception>
    public async Task WaitForCriAsync(CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        string[] arguments = ["--address", directory.ContainerdSocket, "plugins", "ls"];
        while (time.GetElapsedTime(started) < s_timeout)
        {
            if (await Command("ctr", arguments).RunAsync(cancellationToken) is { Succeeded: true } plugins)
            {
                var rows = plugins.Output.Split('\n').Select(l => l.Split(' ', StringSplitOptions.RemoveEmptyEntries));
                if (rows.Any(row => row is ["io.containerd.grpc.v1", "cri", .., "ok"]))
                {
                    return;
                }

                break;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(200), time, cancellationToken);
        }

        throw new PhaseException($"containerd does not serve CRI with them (see {directory.LogOf("containerd")})");
    }

    [GeneratedRegex("Ignoring unknown key.* key=(.+)", RegexOptions.NonBacktracking)]
    private static partial Regex UnknownKey();

    private static string ShimOf(string runtimeType) =>
        !Path.IsPathRooted(runtimeType) && runtimeType.Split('.') is [.., var name, var version]
            ? $"containerd-shim-{name}-{version}"
            : runtimeType;

    private IEnumerable<string> Mistakes(TomlTable config)
    {
        string[] cni = ["plugins", RuntimePlugin, "cni"];
        (string[] Path, string Value)[] required =
        [
            (["root"], $"{directory.Containerd}/root"),
            (["state"], directory.ContainerdState),
            (["grpc", "address"], directory.ContainerdSocket),
            ([.. cni, "conf_dir"], directory.CniConfig),
            (["plugins", "io.containerd.cri.v1.images", "pinned_images", "sandbox"], TriremeImages.PauseReference),
        ];
        foreach (var (path, value) in required.Where(entry => !entry.Value.Equals(Toml.Find(config, entry.Path))))
        {
            yield return $"{path[^1]} must remain {value}";
        }

        var plugins = Toml.Find(config, [.. cni, "bin_dirs"]) as TomlArray ?? [];
        if (!plugins.Append(Toml.Find(config, [.. cni, "bin_dir"])).Contains(directory.CniBin))
        {
            yield return $"bin_dirs must include {directory.CniBin}";
        }

        var runtimes = Toml.Find(config, "plugins", RuntimePlugin, "containerd", "runtimes") as TomlTable ?? [];
        foreach (var mistake in runtimes.Values.SelectMany(RuntimeMistakes))
        {
            yield return mistake;
        }
    }

    private IEnumerable<string> RuntimeMistakes(object runtime)
    {
        string Text(params string[] path) => Toml.Find(runtime, path) as string ?? "";

        if (Toml.Find(runtime, "options", "SystemdCgroup") is true)
        {
            yield return "SystemdCgroup must be false, because the kubelet uses cgroupfs";
        }

        // A runtime_path takes the place of the shim that its runtime_type names.
        var shim = Text("runtime_path") is { Length: > 0 } given ? given : ShimOf(Text("runtime_type"));
        if (shim.Length == 0)
        {
            yield return "a runtime has no runtime_type";
        }

        string[] programs = [Text("options", "BinaryName"), shim];
        foreach (var program in programs.Where(name => name.Length > 0 && engines.Find(name) is null))
        {
            yield return $"{program} is not installed";
        }
    }

    private ChildProcess Command(string program, string[] arguments) =>
        new(engines.Find(program) ?? program, arguments, s_timeout);
}
