using System.Diagnostics;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Images;
using Trireme.TestKit.Engines;

namespace Trireme.TestKit.Containerd;

/// <summary>A real containerd with its own directories, socket and cgroup; nothing of it is left after the test.</summary>
public sealed class ContainerdProcess : IAsyncDisposable
{
    /// <summary>Name of the image that pods of tests run.</summary>
    public const string Image = "localhost/trireme-test/busybox:1";

    private readonly TempDirectory _directory = new();
    private readonly EngineChoice _engines;
    private Process? _process;

    private ContainerdProcess(EngineChoice engines) => _engines = engines;

    public string Socket => Machine.ContainerdSocket;

    public MachineDirectory Machine => new(_directory.Path);

    /// <summary>A directory for the test's own files, removed with the rest.</summary>
    public string Directory => _directory.Path;

    /// <summary>Cgroup for the pods, in every hierarchy.</summary>
    public string Cgroup => Path.GetFileName(_directory.Path);

    /// <summary>Why a containerd cannot be started here; null when it can.</summary>
    public static string? Unavailable =>
        !Environment.IsPrivilegedProcess ? "needs root"
        : !BusyboxImage.IsAvailable ? "the static busybox is missing: run 'eng/install test'"
        : null;

    public static async Task<ContainerdProcess> StartAsync()
    {
        var containerd = new ContainerdProcess(await TestEngines.GetAsync());
        try
        {
            ContainerdConfig.Write(containerd.Machine, containerd._engines);
            containerd.AddNetwork();
            await containerd.StartProcessAsync();
            await containerd.ImportAsync("pause.tar", TriremeImages.PauseReference, "sleep", "2147483647");
            await containerd.ImportAsync("busybox.tar", Image, "sh");
            return containerd;
        }
        catch
        {
            await containerd.DisposeAsync();
            throw;
        }
    }

    /// <summary>A network that reaches nobody, for pods that cannot have the machine's: its plugin makes nothing, and only says that a pod has an address.</summary>
    private void AddNetwork()
    {
        var plugin = Path.Combine(Machine.CniBin, "nowhere");
        File.WriteAllText(
            plugin,
            """
            #!/bin/sh
            case $CNI_COMMAND in
              ADD) echo "$CNI_NETNS" >> "$0.namespaces"
                echo "{\"cniVersion\":\"0.4.0\",\"interfaces\":[{\"name\":\"eth0\",\"sandbox\":\"$CNI_NETNS\"}],\"ips\":[{\"version\":\"4\",\"interface\":0,\"address\":\"10.77.0.2/24\"}]}" ;;
              VERSION) echo '{"cniVersion":"0.4.0","supportedVersions":["0.4.0"]}' ;;
            esac
            """);
        File.SetUnixFileMode(plugin, (UnixFileMode)0x1ED); // 0755
        File.WriteAllText(Path.Combine(Machine.CniConfig, "10-nowhere.conflist"), """{"cniVersion":"0.4.0","name":"nowhere","plugins":[{"type":"nowhere"}]}""");

        // Several of them run at once, so none can have the metrics port.
        var config = File.ReadAllText(Machine.ContainerdConfig).Replace($"127.0.0.1:{Trireme.Api.Ports.ContainerdMetrics}", "", StringComparison.Ordinal);
        File.WriteAllText(Machine.ContainerdConfig, config);
    }

    /// <summary>Starts the process, after <see cref="Kill"/> once more.</summary>
    public async Task StartProcessAsync()
    {
        var start = new ProcessStartInfo("setsid", [Program("containerd"), "-c", Machine.ContainerdConfig, "-l", "warn"])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
        };
        start.Environment["PATH"] = _engines.SearchPath;
        _process = Process.Start(start)!;
        _process.ErrorDataReceived += (_, line) => Log.Enqueue(line.Data ?? "");
        _process.BeginErrorReadLine();
        _process.BeginOutputReadLine();
        await Eventually.HoldsAsync(async () => File.Exists(Socket) && await CtrAsync("version") == 0, "containerd answers");
    }

    /// <summary>What containerd logged.</summary>
    public System.Collections.Concurrent.ConcurrentQueue<string> Log { get; } = new();

    /// <summary>kill -9: containers and their shims live on.</summary>
    public void Kill()
    {
        _process!.Kill();
        _process.WaitForExit();
        _process.Dispose();
        File.Delete(Socket);
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is not null)
        {
            await CtrAllAsync();
            _process.Kill();
            await _process.WaitForExitAsync();
            _process.Dispose();
        }

        EndShims();
        Unmount();
        RemoveCgroups();
        RemoveNamespaces();
        if (System.IO.Directory.Exists(Machine.ContainerdState))
        {
            System.IO.Directory.Delete(Machine.ContainerdState, recursive: true);
        }

        _directory.Dispose();
    }

    // Those of pods that a test left running lie outside of the directory.
    private void RemoveNamespaces()
    {
        var noted = Path.Combine(Machine.CniBin, "nowhere.namespaces");
        foreach (var file in File.Exists(noted) ? File.ReadLines(noted).Where(File.Exists) : [])
        {
            using var ip = Process.Start("ip", ["netns", "delete", Path.GetFileName(file)]);
            ip.WaitForExit();
        }
    }

    private string Program(string name) => _engines.Find(name)!;

    private async Task ImportAsync(string file, string reference, params string[] command)
    {
        BusyboxImage.Write(_directory[file], reference, command);
        if (await CtrAsync("-n", "k8s.io", "images", "import", _directory[file]) != 0)
        {
            throw new InvalidOperationException($"Image {reference} was not imported: {string.Join('\n', Log)}");
        }
    }

    private async Task<int> CtrAsync(params string[] arguments) => (await CtrOutputAsync(arguments)).Code;

    private async Task<(int Code, string Output)> CtrOutputAsync(params string[] arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(Program("ctr"), ["-a", Socket, "--connect-timeout", "2s", .. arguments])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
        })!;
        var error = process.StandardError.ReadToEndAsync();
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        Log.Enqueue(await error);
        return (process.ExitCode, output);
    }

    /// <summary>Ends every container, so that no shim is left.</summary>
    private async Task CtrAllAsync()
    {
        var (_, tasks) = await CtrOutputAsync("-n", "k8s.io", "tasks", "ls", "-q");
        foreach (var id in tasks.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            await CtrAsync("-n", "k8s.io", "tasks", "rm", "-f", id);
        }
    }

    /// <summary>Shims of sandboxes do not go with their last container.</summary>
    private void EndShims()
    {
        foreach (var shim in Process.GetProcesses())
        {
            using (shim)
            {
                try
                {
                    var words = File.ReadAllText($"/proc/{shim.Id}/cmdline").Split('\0');
                    if (words[0].Contains("containerd-shim", StringComparison.Ordinal) && words.Contains(Socket))
                    {
                        shim.Kill();
                        shim.WaitForExit();
                    }
                }
                catch (Exception e) when (e is IOException or InvalidOperationException or UnauthorizedAccessException)
                {
                    // It has ended meanwhile.
                }
            }
        }
    }

    private void Unmount()
    {
        foreach (var mount in File.ReadLines("/proc/self/mountinfo").Select(l => l.Split(' ')[4])
            .Where(m => m.StartsWith(_directory.Path, StringComparison.Ordinal) || m.StartsWith(Machine.ContainerdState, StringComparison.Ordinal)).OrderByDescending(m => m.Length).ToList())
        {
            using var umount = Process.Start("umount", ["-l", mount]);
            umount.WaitForExit();
        }
    }

    private void RemoveCgroups()
    {
        foreach (var hierarchy in System.IO.Directory.GetDirectories("/sys/fs/cgroup").Append("/sys/fs/cgroup"))
        {
            var top = Path.Combine(hierarchy, Cgroup);
            if (System.IO.Directory.Exists(top))
            {
                using var find = Process.Start("find", [top, "-depth", "-type", "d", "-exec", "rmdir", "{}", ";"]);
                find.WaitForExit();
            }
        }
    }
}
