using System.Text.Json;
using System.Text.RegularExpressions;
using Trireme.EndToEnd.Pages;
using Trireme.Lab;

namespace Trireme.EndToEnd;

/// <summary>A lab of one test, for what changes the shape of a cluster.</summary>
internal sealed class OwnLab(string name, string kubeconfig, Dictionary<string, (string Address, string Data)> machines) : IAsyncDisposable
{
    /// <summary>Of whom <see cref="KubectlAsync"/> acts as.</summary>
    public string Kubeconfig { get; set; } = kubeconfig;

    public LabAddresses Addresses => LabHost.Open(name, TimeProvider.System).Spec.Addresses;

    public static async Task<OwnLab> UpAsync(string name, params string[] shape)
    {
        await LabFixture.TriremeAsync("down", "--name", name);

        // A shard may be the first to run on this host.
        await LabFixture.TriremeAsync("engines", "install");
        await LabFixture.TriremeAsync(["up", "--name", name, "--no-egress", "--no-install", .. shape]);
        var machines = JsonElement.Parse(await LabFixture.TriremeAsync("lab", "ls", "--name", name, "-o", "json")).GetProperty("machines").EnumerateArray()
            .ToDictionary(m => m.GetProperty("name").GetString()!, m => (m.GetProperty("address").GetString()!, m.GetProperty("dataDir").GetString()!));
        return new OwnLab(name, (await LabFixture.TriremeAsync("kubeconfig", "--name", name)).Trim(), machines);
    }

    /// <summary>The arguments of the command for servers that init, migrate or replace have printed.</summary>
    public static string[] JoinIn(string output) => [.. Regex.Match(output, "trireme (join .*--control-plane.*)").Groups[1].Value.Split(' '), "--no-service", "--no-install"];

    public string AddressOf(string machine) => machines[machine].Address;

    /// <summary>A path in a machine's data directory, or by <c>..</c> beside it.</summary>
    public string PathOn(string machine, string file) => Path.GetFullPath(Path.Combine(machines[machine].Data, file));

    /// <summary>Writes a setting into a machine's <c>config.yaml</c>.</summary>
    public void Set(string machine, string setting, string value)
    {
        var file = PathOn(machine, "config.yaml");
        File.WriteAllLines(file, [.. File.ReadAllLines(file).Where(line => !line.StartsWith(setting + ":", StringComparison.Ordinal)), $"{setting}: {value}"]);
    }

    /// <summary>The file from which a machine's component runs.</summary>
    public async Task<string> ProgramOfAsync(string machine, string component)
    {
        var process = (await File.ReadAllTextAsync(PathOn(machine, $"run/{component}.pid"))).Split(' ')[0];
        return (await ExecAsync(machine, "readlink", $"/proc/{process}/exe")).Succeeded("readlink").Trim();
    }

    public Task<string> LabAsync(params string[] arguments) => LabFixture.TriremeAsync(["lab", .. arguments, "--name", name]);

    public Task<string> KubectlAsync(params string[] arguments) => Shell.RunAsync("kubectl", ["--kubeconfig", Kubeconfig, .. arguments]);

    /// <summary>Runs any command on a machine.</summary>
    public Task<ShellResult> ExecAsync(string machine, params string[] command) =>
        Shell.TryAsync(Repository.Program, ["lab", "exec", machine, "--name", name, "--", .. command], timeout: TimeSpan.FromMinutes(10));

    /// <summary>Runs the program on a machine; it must succeed.</summary>
    public async Task<string> RunAsync(string machine, params string[] arguments) => (await TryAsync(machine, arguments)).Succeeded($"{arguments[0]} on {machine}");

    /// <summary>Types a command of a page into a shell on a machine; it must succeed.</summary>
    public async Task<string> TypeAsync(string machine, PageCommand command) =>
        (await ExecAsync(machine, "bash", "-c", $"trireme() {{ \"$0\" \"$@\" --data-dir {machines[machine].Data}; }}; {command.Text}", Repository.Program)).Succeeded(command.Text);

    /// <summary>Runs the program on a machine; it must fail, and say this.</summary>
    public async Task RefusedAsync(string saying, string machine, params string[] arguments)
    {
        var result = await TryAsync(machine, arguments);
        Assert.True(result.ExitCode != 0 && result.Errors.Contains(saying, StringComparison.Ordinal), result.ToString());
    }

    /// <summary>Leaves the machines on, with nothing of Trireme on them.</summary>
    public Task WipeAsync() => Task.WhenAll(machines.Keys.Select(WipeAsync));

    /// <summary>Leaves one machine on, with nothing of Trireme on it. The others are not told.</summary>
    public Task WipeAsync(string machine)
    {
        File.Delete(PathOn(machine, "../set-up"));
        return RunAsync(machine, "reset", "--force", "--keep-membership");
    }

    /// <summary>Waits until server-1 sees so many voters, all of them well, so many API servers that are ready, and so many that stand by.</summary>
    /// <returns>Its status then.</returns>
    public async Task<JsonElement> AwaitAsync(int voters, int servers, int standingBy = 0)
    {
        JsonElement status = default;
        await LabFixture.EventuallyAsync($"{voters} voters, {servers} servers, {standingBy} standing by", TimeSpan.FromMinutes(3), async () =>
        {
            var said = await TryAsync("server-1", "status", "-o", "json");
            status = said.ExitCode == 0 ? JsonElement.Parse(said.Output) : default;
            return (said.ExitCode == 0 && status.GetProperty("members").GetArrayLength() == voters && status.GetProperty("nodes").GetArrayLength() > 0
                && (Count("members", "healthy"), Count("members", "learner"), Count("apiServers", "ready"), Count("nodes", "standsBy")) == (voters, 0, servers, standingBy),
                LogsOfUnhealthyMembers(status) + said);
        });
        return status;

        int Count(string list, string flag) => status.GetProperty(list).EnumerateArray().Count(e => e.GetProperty(flag).GetBoolean());
    }

    // CI keeps only the first lines of a failure, and none of the machines' files.
    private string LogsOfUnhealthyMembers(JsonElement status) => status.ValueKind != JsonValueKind.Object ? "" : string.Concat(
        from member in status.GetProperty("members").EnumerateArray()
        where !member.GetProperty("healthy").GetBoolean()
        from machine in machines.Keys
        where member.GetProperty("name").ToString().StartsWith(machine, StringComparison.Ordinal)
        from log in (string[])[PathOn(machine, "logs/supervisor.log"), PathOn(machine, "logs/etcd.log")]
        where File.Exists(log)
        from line in File.ReadLines(log).TakeLast(5)
        select $"{machine}: {line}\n");

    /// <summary>Whether the test has failed is not known yet: the logs of its last run are kept in any case.</summary>
    public async ValueTask DisposeAsync()
    {
        var kept = Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", "labs", name)).FullName;
        await Task.WhenAll(machines.Keys.Select(machine => Shell.TryAsync("cp", ["-rT", PathOn(machine, "logs"), Path.Combine(kept, machine)])));
        await LabFixture.TriremeAsync("down", "--name", name);
    }

    /// <summary>Runs the program on a machine, however it ends.</summary>
    public Task<ShellResult> TryAsync(string machine, params string[] arguments) => ExecAsync(machine, [Repository.Program, .. arguments, "--data-dir", machines[machine].Data]);
}
