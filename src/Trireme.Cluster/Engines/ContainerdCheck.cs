using System.Text.RegularExpressions;
using Trireme.Cluster.Images;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Engines;

/// <summary>Asks containerd whether it can run pods with its configuration.</summary>
internal sealed partial class ContainerdCheck(MachineDirectory directory, EngineChoice engines, TimeProvider time)
{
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
        if (
            Array.Find(Directory.GetFiles(directory.ContainerdImports, "*.toml"), path =>
                OldFormat().IsMatch(File.ReadAllText(path))
            ) is
            { } old
        )
        {
            throw new PhaseException($"{Path.GetFileName(old)} must use version 3 of containerd's format");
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

        var values = dump
            .Output.Split('\n')
            .Select(line => line.Split('=', 2, StringSplitOptions.TrimEntries))
            .Where(pair => pair.Length == 2)
            .ToLookup(pair => pair[0], pair => pair[1].Trim('\'', '"'));
        if (Mistakes(values).FirstOrDefault() is { } mistake)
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

    [GeneratedRegex(@"^[ \t]*version[ \t]*=[ \t]*[12]\b", RegexOptions.Multiline)]
    private static partial Regex OldFormat();

    [GeneratedRegex("Ignoring unknown key.* key=(.+)", RegexOptions.NonBacktracking)]
    private static partial Regex UnknownKey();

    private static string ShimOf(string runtimeType) =>
        !Path.IsPathRooted(runtimeType) && runtimeType.Split('.') is [.., var name, var version]
            ? $"containerd-shim-{name}-{version}"
            : runtimeType;

    private IEnumerable<string> Mistakes(ILookup<string, string> values)
    {
        (string Key, string Value)[] required =
        [
            ("root", $"{directory.Containerd}/root"),
            ("state", directory.ContainerdState),
            ("address", directory.ContainerdSocket),
            ("conf_dir", directory.CniConfig),
            ("sandbox", TriremeImages.PauseReference),
        ];
        foreach (var (key, value) in required.Where(entry => !values[entry.Key].Contains(entry.Value)))
        {
            yield return $"{key} must remain {value}";
        }

        if (
            !values["bin_dirs"]
                .Concat(values["bin_dir"])
                .Any(v => v.Contains(directory.CniBin, StringComparison.Ordinal))
        )
        {
            yield return $"bin_dirs must include {directory.CniBin}";
        }

        if (values["SystemdCgroup"].Contains("true"))
        {
            yield return "SystemdCgroup must be false, because the kubelet uses cgroupfs";
        }

        // A runtime_path takes the place of the shim that its runtime_type names.
        var shims = values["runtime_type"]
            .Zip(values["runtime_path"], (type, path) => path is "" ? ShimOf(type) : path);
        foreach (var program in values["BinaryName"].Where(name => name.Length > 0).Concat(shims))
        {
            if (engines.Find(program) is null)
            {
                yield return program is "" ? "a runtime has no runtime_type" : $"{program} is not installed";
            }
        }
    }

    private ChildProcess Command(string program, string[] arguments) =>
        new(engines.Find(program) ?? program, arguments, s_timeout);
}
