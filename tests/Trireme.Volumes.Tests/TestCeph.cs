using System.Diagnostics;
using Trireme.Cluster.Daemons;
using Trireme.Primitives.Processes;
using Trireme.TestKit.Network;

namespace Trireme.Volumes.Tests;

/// <summary>A real Ceph cluster on loopback, with one monitor, one OSD and cephx, that all tests share.</summary>
/// <remarks>
/// Tests run in parallel, so each uses names of its own. <c>TRIREME_TEST_CEPH_CONF</c> may name the ceph.conf of a
/// disposable cluster that already has the pool, a manager and the file system.
/// </remarks>
public sealed class TestCeph
{
    public const string Pool = "volumes";
    public const string FileSystem = "shared";

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(3);
    private static readonly Lock s_lock = new();
    private static Task<TestCeph>? s_shared;

    private readonly string _directory = Directory.CreateTempSubdirectory("trireme-ceph-").FullName;
    private readonly string? _existing = Environment.GetEnvironmentVariable("TRIREME_TEST_CEPH_CONF");
    private readonly Process _script;
    private Task? _manager;
    private Task? _fileSystem;

    private TestCeph()
    {
        ManagerPython.WriteTo(_directory);
        var script = Path.Combine(AppContext.BaseDirectory, "test-ceph.sh");
        _script = Process.Start(
            new ProcessStartInfo("/bin/sh", [script, _directory, $"{FreePort.Next()}"])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
    }

    /// <summary>The path of ceph.conf, which names <see cref="AdminKeyring"/>.</summary>
    public string ConfigFile => _existing ?? Path.Combine(_directory, "ceph.conf");

    /// <summary>The path of a keyring with the key of client.admin.</summary>
    public string AdminKeyring { get; private set; } = "";

    public string Fsid { get; private set; } = "";

    /// <summary>The value of <c>mon_host</c>.</summary>
    public string MonitorHosts { get; private set; } = "";

    /// <summary>Starts the cluster at the first call. It is removed when this process ends.</summary>
    public static Task<TestCeph> GetAsync()
    {
        lock (s_lock)
        {
            return s_shared ??= StartAsync();
        }
    }

    public static string UniqueName(string prefix) => $"{prefix}-{Guid.NewGuid().ToString("N")[..8]}";

    /// <summary>Starts the manager once. Usage figures and placement group states need it.</summary>
    public Task StartManagerAsync()
    {
        lock (s_lock)
        {
            return _manager ??= RunStepAsync("manager");
        }
    }

    /// <summary>Creates <see cref="FileSystem"/> once, with its metadata server and the manager.</summary>
    public Task StartFileSystemAsync()
    {
        lock (s_lock)
        {
            return _fileSystem ??= CreateAsync();
        }

        async Task CreateAsync()
        {
            await StartManagerAsync();
            await RunStepAsync("file_system");
        }
    }

    /// <summary>Runs one of Ceph's programs as client.admin and returns its output.</summary>
    /// <exception cref="InvalidOperationException">It failed.</exception>
    public async Task<string> RunAsync(string program, params string[] arguments)
    {
        var child = new ChildProcess(program, ["--conf", ConfigFile, .. arguments], s_timeout);
        var result = await child.RunAsync(CancellationToken.None);
        return result.ExitCode == 0
            ? result.Output
            : throw new InvalidOperationException($"'{program} {string.Join(' ', arguments)}' failed: {result.Errors}");
    }

    /// <summary>Creates a client, given pairs of a service and its capabilities.</summary>
    /// <returns>The path of its keyring.</returns>
    public async Task<string> CreateClientAsync(string name, params string[] capabilities)
    {
        var keyring = Path.Combine(_directory, $"{name}.keyring");
        await RunAsync("ceph", ["auth", "get-or-create", name, .. capabilities, "-o", keyring]);
        return keyring;
    }

    private static async Task<TestCeph> StartAsync()
    {
        var ceph = new TestCeph();
        await ceph.RunStepAsync("cluster");
        ceph.AdminKeyring = await ceph.ReadSettingAsync("keyring");
        ceph.Fsid = await ceph.ReadSettingAsync("fsid");
        ceph.MonitorHosts = await ceph.ReadSettingAsync("mon_host");
        return ceph;
    }

    private async Task<string> ReadSettingAsync(string name) => (await RunAsync("ceph-conf", "--lookup", name)).Trim();

    private async Task RunStepAsync(string step)
    {
        if (_existing is not null)
        {
            return;
        }

        using var deadline = new CancellationTokenSource(s_timeout);
        await _script.StandardInput.WriteLineAsync(step);
        var answer = await _script.StandardOutput.ReadLineAsync(deadline.Token);
        if (answer != step)
        {
            var log = await _script.StandardOutput.ReadToEndAsync(deadline.Token);
            throw new InvalidOperationException($"Ceph's {step} did not start:\n{answer}\n{log}");
        }
    }
}
