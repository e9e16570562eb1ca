using System.Text.Json;

namespace Trireme.EndToEnd;

/// <summary>What tests that break the shared lab look at, and how they leave it whole.</summary>
internal static class LabFaults
{
    /// <summary>Far above what is measured (docs/test-results/performance.md): a gap beyond it means that fail-over did not happen, not that it was slow.</summary>
    public static TimeSpan GapBound { get; } = TimeSpan.FromSeconds(30);

    /// <summary>For scenarios that start many processes at once, which can starve the clients on a slow host.</summary>
    public static TimeSpan MaintenanceGapBound { get; } = TimeSpan.FromMinutes(2);

    /// <summary>For waits that promise no time. Below the five minutes after which default tolerations would hide a missing failover.</summary>
    public static TimeSpan Deadline { get; } = TimeSpan.FromMinutes(4);

    public static IReadOnlyList<string> Servers { get; } = ["server-1", "server-2", "server-3"];

    public static async Task<string> EtcdLeaderAsync() => (await LabFixture.MemberAsync("leads", m => m.GetProperty("leader").GetBoolean())).GetProperty("machine").GetString()!;

    /// <summary>The machine whose network interface has the virtual address.</summary>
    public static async Task<string> VirtualAddressHolderAsync()
    {
        string? holder = null;
        await LabFixture.EventuallyAsync("a machine holds the virtual IP", Deadline, async () => ((holder = await FindVirtualAddressHolderAsync()) is not null, "none does"));
        return holder!;
    }

    private static async Task<string?> FindVirtualAddressHolderAsync()
    {
        using var lab = await LabFixture.DescribeAsync();
        var address = lab.RootElement.GetProperty("virtualIP").GetString()!;
        foreach (var machine in lab.RootElement.GetProperty("machines").EnumerateArray())
        {
            var name = machine.GetProperty("name").GetString()!;
            var shown = await Shell.TryAsync("ip", ["-n", $"trireme-{LabFixture.Name}-{name}", "addr", "show", "dev", "eth0"]);
            if (shown.Output.Contains(address + "/", StringComparison.Ordinal))
            {
                return name;
            }
        }

        return null;
    }

    /// <summary>Processes of a machine's components by name; those that do not run are left out.</summary>
    public static async Task<Dictionary<string, int>> ProcessesAsync(string machine)
    {
        using var lab = await LabFixture.DescribeAsync();
        return lab.RootElement.GetProperty("machines").EnumerateArray().Single(m => m.GetProperty("name").GetString() == machine)
            .GetProperty("components").EnumerateArray().Where(c => c.TryGetProperty("pid", out _))
            .ToDictionary(c => c.GetProperty("name").GetString()!, c => c.GetProperty("pid").GetInt32());
    }

    /// <summary>Processes of the shared lab's containers, by how their command line goes on after the program. Other labs run the same.</summary>
    public static async Task<List<string>> ContainersAsync(string arguments) =>
    [
        .. (await Shell.TryAsync("sh", ["-c", $"for p in $(pgrep -f '^/usr/local/bin/trireme {arguments}'); do grep -qs trireme-lab/{LabFixture.Name}/ /proc/$p/cgroup && echo $p; done"]))
            .Output.Split('\n', StringSplitOptions.RemoveEmptyEntries),
    ];

    /// <summary>Fails unless <see cref="ContainersAsync"/> finds the same processes as before, and at least one.</summary>
    public static async Task AssertContainersStayAsync(IReadOnlyList<string> before, string arguments)
    {
        Assert.NotEmpty(before);
        var after = await ContainersAsync(arguments);
        Assert.True(before.SequenceEqual(after), $"containers did not stay: {string.Join(' ', before)}, now {string.Join(' ', after)}");
    }

    /// <summary>Kills a component, and waits for its next process.</summary>
    public static async Task RestartAsync(string machine, string component)
    {
        var before = (await ProcessesAsync(machine))[component];
        await LabFixture.LabAsync("kill", machine, component);
        await LabFixture.EventuallyAsync($"{component} runs again", Deadline, async () =>
        {
            var now = await ProcessesAsync(machine);
            return (now.TryGetValue(component, out var id) && id != before, string.Join(' ', now));
        });
    }

    /// <summary>Runs the program as on a machine itself; it must succeed.</summary>
    public static Task<string> RunOnAsync(string machine, params string[] arguments) => RunProgramOnAsync(machine, Repository.Program, arguments);

    /// <summary>As <see cref="RunOnAsync"/>, with another program than the installed one.</summary>
    public static async Task<string> RunProgramOnAsync(string machine, string program, params string[] arguments) =>
        (await TryOnAsync(machine, program, arguments)).Succeeded($"{string.Join(' ', arguments)} on {machine}");

    /// <summary>As <see cref="RunProgramOnAsync"/>, however it ends.</summary>
    public static async Task<ShellResult> TryOnAsync(string machine, string program, params string[] arguments)
    {
        var data = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == machine).DataDirectory;
        return await Shell.TryAsync(
            Repository.Program, ["lab", "exec", machine, "--name", LabFixture.Name, "--", program, .. arguments, "--data-dir", data], timeout: TimeSpan.FromMinutes(10));
    }

    /// <summary>Waits until every member votes, every API server is ready and every node is Ready.</summary>
    public static Task WholeAsync(TimeSpan? within = null) => LabFixture.EventuallyAsync("the lab is whole again", within ?? Deadline, async () =>
    {
        var status = await Shell.TryAsync(Repository.Program, ["status", "--name", LabFixture.Name, "-o", "json"]);
        if (status.ExitCode != 0)
        {
            return (false, status.Errors);
        }

        // A rebooted node is still Ready from before, and may turn NotReady while its peers report it.
        var peers = await Shell.TryAsync(Repository.Program, ["failover", "status", "--name", LabFixture.Name, "-o", "json"]);
        if (peers.ExitCode != 0 || JsonElement.Parse(peers.Output).GetProperty("nodes").EnumerateArray().Any(n => n.GetProperty("unreachableFrom").GetArrayLength() > 0))
        {
            return (false, peers.ToString());
        }

        using var json = JsonDocument.Parse(status.Output);
        var root = json.RootElement;
        return (root.GetProperty("quorum") is { ValueKind: JsonValueKind.Object } quorum && quorum.GetProperty("healthy").GetInt32() == 3
            && root.GetProperty("apiServers").EnumerateArray().Count(s => s.GetProperty("ready").GetBoolean()) == 3
            && root.GetProperty("nodes").EnumerateArray().Count(n => n.GetProperty("ready").GetBoolean()) == 3, status.Output);
    });
}
