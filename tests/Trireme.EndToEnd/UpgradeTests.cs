using System.Security.Cryptography;
using System.Text.Json;
using Trireme.EndToEnd.Pages;
using Trireme.EndToEnd.Traffic;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary>Another program on all machines of a cluster that is at work.</summary>
/// <remarks>The same program with some bytes behind its end is another one, by which an upgrade can be told from none.</remarks>
public sealed class UpgradeTests(LabFixture lab, ITestOutputHelper output) : IDisposable
{
    private readonly string _other = Path.Combine(Path.GetTempPath(), $"trireme-other-{Environment.ProcessId}");

    public void Dispose() => File.Delete(_other);

    [Fact]
    public async Task All_machines_change_and_change_back_while_clients_write()
    {
        await LabFaults.WholeAsync();
        var supervisors = await SupervisorsAsync();
        File.Copy(Repository.Executable, _other, overwrite: true);
        await File.AppendAllTextAsync(_other, "another");
        await using var writer = new Writer(lab.Kubeconfig, patience: TimeSpan.FromMinutes(1));
        await writer.AwaitWritesAsync(20);
        var moves = await MovesAsync();

        await LabFixture.EventuallyAsync("the plan names every machine", TimeSpan.FromMinutes(2), async () =>
        {
            var plan = await LabFaults.TryOnAsync("server-1", _other, PageCommand.Of("docs/guides/upgrades.md", "./trireme-NEW upgrade plan").Arguments);
            return (plan.ExitCode == 0 && LabFaults.Servers.All(plan.Output.Contains), plan.ToString());
        });
        output.WriteLine(await LabFaults.RunProgramOnAsync("server-1", _other, PageCommand.Of("docs/guides/upgrades.md", "./trireme-NEW upgrade apply").Arguments));
        await AssertRunsAsync(Hash(_other));
        await writer.AwaitWritesAsync(20);

        await AutomationTests.AwaitRecordedAsync("Upgrade");

        // Whoever watches over them has noticed nothing.
        Assert.Equal(supervisors, await SupervisorsAsync());

        output.WriteLine(await LabFaults.RunOnAsync("server-2", "upgrade", "rollback"));
        await AssertRunsAsync(Hash(Repository.Executable));
        await writer.AwaitWritesAsync(20);
        await writer.ConcludeAsync("all machines are upgraded, and back");
        await LabFaults.WholeAsync();

        // A machine without a processor for seconds gives the virtual address up, and with it the connections of all who use it. That is no matter of upgrades, and they do not move it themselves.
        var moved = await MovesAsync() - moves;
        output.WriteLine($"{writer.Writes} writes, {writer.Failures.Count} requests failed, the virtual address moved {moved} times");
        writer.CheckFailures(moved);
    }

    [Fact]
    public async Task A_machine_whose_new_supervisor_dies_goes_back_and_the_others_stay_as_they_are()
    {
        await LabFaults.WholeAsync();

        // It passes for a program that runs, and is none that a machine can live with.
        await File.WriteAllTextAsync(_other, "#!/bin/sh\n[ \"$1\" = --version ]\n");
        var data = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == "server-1").DataDirectory;
        var folder = Directory.CreateDirectory(Path.Combine(data, "programs", Hash(_other))).FullName;
        File.Copy(_other, Path.Combine(folder, "trireme"), overwrite: true);
        File.SetUnixFileMode(Path.Combine(folder, "trireme"), UnixFileMode.UserRead | UnixFileMode.UserExecute);
        using var report = JsonDocument.Parse(await lab.KubectlAsync("get", "node", "server-1", "-o", "jsonpath={.metadata.annotations.trireme\\.dev/program}"));
        var version = report.RootElement.GetProperty("node").GetProperty("version").GetString();
        var order = $$$"""{"id":"broken","program":{"hash":"{{{Hash(_other)}}}","version":"{{{version}}}"},"state":"Rolling"}""";
        await Shell.RunAsync("kubectl", ["apply", "--server-side", "--force-conflicts", "-f", "-"], lab.Environment, $$$"""
            {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"trireme-upgrade","namespace":"kube-system"},"data":{"order":{{{JsonSerializer.Serialize(order)}}} }}
            """);

        await LabFixture.EventuallyAsync("the upgrade has stopped", TimeSpan.FromMinutes(6), async () =>
        {
            var seen = await Shell.TryAsync("kubectl", ["get", "configmap", "-n", "kube-system", "trireme-upgrade", "-o", "jsonpath={.data.order}"], lab.Environment);
            return (seen.Output.Contains("\"state\":\"Failed\"", StringComparison.Ordinal) && seen.Output.Contains("exited 3 times", StringComparison.Ordinal), seen.Output + seen.Errors);
        });
        await AssertRunsAsync(Hash(Repository.Executable));
        await LabFaults.WholeAsync();
    }

    [Fact]
    public async Task A_cluster_that_trusts_a_key_runs_nothing_unsigned()
    {
        await LabFaults.WholeAsync();
        using var folder = new TempDirectory();
        await ScriptAsync("""
            printf '#!/bin/sh\ntouch "%s/ran"\necho storage-agent\n' "$PWD" > binary
            install -D binary top/lib/trireme/trireme
            tar -czf "trireme-9.0.0-linux-$(dpkg --print-architecture).tar.gz" top
            sha256sum trireme-* > SHA256SUMS
            for key in ours theirs; do
              openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $key
              openssl pkey -in $key -pubout -out $key.pub
            done
            """);
        try
        {
            await LabFaults.RunOnAsync("server-1", "upgrade", "trust", "add", folder["ours.pub"]);
            await AssertRefusedAsync("only signed releases", "--program", folder["top/lib/trireme/trireme"]);
            await AssertRefusedAsync("is not signed", "--release", folder.Path);
            await ScriptAsync("openssl dgst -sha256 -sign theirs -out SHA256SUMS.sig SHA256SUMS");
            await AssertRefusedAsync("signature is not valid", "--release", folder.Path);
            await AssertRefusedAsync("does not trust the key", "--release", folder.Path, "--key", folder["theirs.pub"]);

            await ScriptAsync("openssl dgst -sha256 -sign ours -out SHA256SUMS.sig SHA256SUMS");
            await LabFaults.RunOnAsync("server-2", "upgrade", "plan", "--release", folder.Path);
            Assert.True(File.Exists(folder["ran"]));
        }
        finally
        {
            await lab.KubectlAsync("delete", "configmap", "-n", "kube-system", "trireme-release-keys", "--ignore-not-found");
        }

        Task ScriptAsync(string script) => Shell.RunAsync("sh", ["-ec", $"cd \"$0\"\n{script}", folder.Path]);

        async Task AssertRefusedAsync(string error, params string[] flags)
        {
            var result = await LabFaults.TryOnAsync("server-2", Repository.Executable, ["upgrade", "apply", .. flags]);
            Assert.Contains(error, result.Errors, StringComparison.Ordinal);
            Assert.Equal((1, false), (result.ExitCode, File.Exists(folder["ran"])));
        }
    }

    // How often a machine has taken the virtual address.
    private static async Task<int> MovesAsync()
    {
        var moves = 0;
        foreach (var machine in await Attacks.LabMachineFiles.AllAsync())
        {
            var log = Path.Combine(machine.DataDirectory, "logs", "keepalived.log");
            moves += File.Exists(log) ? (await File.ReadAllLinesAsync(log)).Count(l => l.Contains("Entering MASTER STATE", StringComparison.Ordinal)) : 0;
        }

        return moves;
    }

    internal static string Hash(string file)
    {
        using var stream = File.OpenRead(file);
        return Convert.ToHexStringLower(SHA256.HashData(stream));
    }

    private static async Task<List<int>> SupervisorsAsync()
    {
        var processes = await Task.WhenAll(LabFaults.Servers.Select(LabFaults.ProcessesAsync));
        return [.. processes.Select(p => p["supervisor"])];
    }

    // Not what machines say of themselves, but what the kernel says that they run.
    internal static async Task AssertRunsAsync(string hash)
    {
        foreach (var server in LabFaults.Servers)
        {
            var processes = await LabFaults.ProcessesAsync(server);
            foreach (var name in (string[])["supervisor", "apiserver", "controller-manager", "scheduler", "kubelet", "proxy", "ingress"])
            {
                Assert.True(Hash($"/proc/{processes[name]}/exe") == hash, $"{name} on {server} runs another binary");
            }
        }
    }
}
