using System.Text;
using System.Text.Json;
using Trireme.EndToEnd.Checks;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Machines that are cut off, without a quorum, without any API server, without power.</summary>
public class PartitionTests(LabFixture lab, ITestOutputHelper output)
{
    [Fact]
    public async Task The_majority_goes_on_when_the_leading_machine_is_cut_off()
    {
        await LabFaults.WholeAsync();
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        var leader = await LabFaults.EtcdLeaderAsync();
        var other = LabFaults.Servers.First(s => s != leader);
        await MeasureAsync($"{leader} cut off from {other}", writer, [[leader, other]]);
        leader = await LabFaults.EtcdLeaderAsync();
        await MeasureAsync($"{leader} cut off from the other servers", writer, [.. LabFaults.Servers.Where(s => s != leader).Select(s => new[] { leader, s })]);
        leader = await LabFaults.EtcdLeaderAsync();
        await MeasureAsync($"{leader} cut off from everything", writer, [[leader]]);
    }

    [Fact]
    public async Task A_machine_that_is_cut_off_takes_no_clients_from_the_one_that_holds_the_address()
    {
        await LabFaults.WholeAsync();
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        var holder = await LabFaults.VirtualAddressHolderAsync();
        foreach (var lonely in LabFaults.Servers.Where(s => s != holder))
        {
            await MeasureAsync($"{lonely} cut off from the other servers, {holder} holds the address", writer, [.. LabFaults.Servers.Where(s => s != lonely).Select(s => new[] { lonely, s })]);
        }
    }

    [Fact]
    public async Task Without_quorum_reads_are_answered_and_say_so_and_writes_fail_in_words()
    {
        var gone = LabFaults.Servers.Where(s => s != LabFaults.Servers[0]).ToList();
        try
        {
            await Task.WhenAll(gone.Select(m => LabFixture.LabAsync("poweroff", m)));
            await LabFixture.EventuallyAsync("status tells that there is no quorum", LabFaults.Deadline, async () =>
            {
                var status = await Shell.TryAsync(Repository.Program, ["status", "--name", LabFixture.Name, "-o", "json"]);
                if (status.Output.Length == 0)
                {
                    return (false, status.Errors);
                }

                using var json = JsonDocument.Parse(status.Output);
                var margin = json.RootElement.GetProperty("quorum") is { ValueKind: JsonValueKind.Object } quorum ? quorum.GetProperty("margin").GetInt32() : 0;
                return (status.ExitCode == 1 && margin < 0 && status.Errors.Contains("no quorum", StringComparison.Ordinal), status.Output + status.Errors);
            });
            await LabFixture.EventuallyAsync("reads are answered from caches", LabFaults.Deadline, async () =>
            {
                var read = await Shell.TryAsync("kubectl", ["get", "nodes", "--request-timeout=10s"], lab.Environment);
                return (IsCachedRead(read), read.Output + read.Errors);
            });

            // The machine gives the virtual address up meanwhile, and a connection with it.
            await LabFixture.EventuallyAsync("a write fails in words", LabFaults.Deadline, async () =>
            {
                var write = await Shell.TryAsync("kubectl", ["create", "configmap", "no-quorum"], lab.Environment);
                return (IsRefusedByStore(write), write.Errors);
            });
        }
        finally
        {
            await Task.WhenAll(gone.Select(m => LabFixture.LabAsync("poweron", m)));
        }

        await LabFaults.WholeAsync();
    }

    [Fact]
    public async Task Workloads_are_restarted_and_served_while_every_API_server_hangs_and_all_comes_back_from_power_off()
    {
        await lab.KubectlAsync("apply", "-f", Path.Combine(AppContext.BaseDirectory, "Manifests", "web.yaml"));
        await lab.AskAsync(["rollout", "status", "deployment/web", "--timeout=120s"]);
        await LabFixture.EventuallyAsync("exactly the six replicas run", LabFaults.Deadline, async () =>
        {
            var pods = await lab.AskAsync(["get", "pods", "-l", "app=web", "-o", "name"]);
            var processes = await WebProcessesAsync();
            return (pods.Trim().Split('\n').Length == 6 && processes.Count == 6, $"{pods} {string.Join(' ', processes)}");
        });
        var pause = await AutomationPause.BeginAsync();
        try
        {
            await Task.WhenAll(LabFaults.Servers.Select(s => LabFixture.LabAsync("stop", s, "apiserver")));
            var container = (await WebProcessesAsync())[0];
            await Shell.RunAsync("kill", ["-KILL", container]);
            await LabFixture.EventuallyAsync("the container is started again", LabFaults.Deadline, async () =>
            {
                var now = await WebProcessesAsync();
                return (now.Count == 6 && !now.Contains(container), string.Join(' ', now));
            });
            var before = await WebProcessesAsync();
            await LabFaults.RestartAsync("server-2", "kubelet");
            await LabFixture.EventuallyAsync("the service answers at the virtual address", LabFaults.Deadline, async () =>
            {
                var answer = await Shell.TryAsync("curl", ["-sS", "--max-time", "2", lab.WebUrl.ToString()]);
                return (answer.Output.StartsWith("Hello", StringComparison.Ordinal), answer.Errors);
            });
            Assert.Equal(1, (await Shell.TryAsync(Repository.Program, ["status", "--name", LabFixture.Name])).ExitCode);
            await LabFaults.AssertContainersStayAsync(before, "demo --port 8080");
        }
        finally
        {
            await Task.WhenAll(LabFaults.Servers.Select(s => LabFixture.LabAsync("cont", s, "apiserver")));
            await pause.DisposeAsync();
        }

        await LabFaults.WholeAsync();
        await Task.WhenAll(LabFaults.Servers.Select(s => LabFixture.LabAsync("poweroff", s)));
        var dark = await Shell.TryAsync(Repository.Program, ["status", "--name", LabFixture.Name]);
        Assert.Equal(1, dark.ExitCode);
        Assert.Contains("0 of 3", dark.Errors, StringComparison.Ordinal);

        await LabFixture.TriremeAsync("up", "--name", LabFixture.Name);

        await LabFaults.WholeAsync();
        await lab.AskAsync(["rollout", "status", "deployment/web", "--timeout=120s"]);
        await lab.KubectlAsync("delete", "deployment,service", "web");
    }

    [Fact]
    public async Task The_only_machine_that_comes_back_from_a_power_cut_of_all_starts_its_pods_with_their_Secrets_and_tokens()
    {
        const string Password = "never-in-plain-text-on-a-disk";
        await lab.AskAsync(["apply", "-f", "-"], $$$"""
            {"apiVersion":"v1","kind":"List","items":[
              {"apiVersion":"v1","kind":"Secret","metadata":{"name":"cold"},"stringData":{"password":"{{{Password}}}"}},
              {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cold"},"data":{"colour":"red"}},
              {"apiVersion":"v1","kind":"Pod","metadata":{"name":"cold"},"spec":{"nodeName":"server-2",
                "volumes":[{"name":"all","projected":{"sources":[{"secret":{"name":"cold"}},{"configMap":{"name":"cold"}}]}}],
                "containers":[{"name":"c","image":"localhost/trireme:dev","args":["demo","--port","8099"],"volumeMounts":[{"name":"all","mountPath":"/all"}]}]}}]}
            """);
        await lab.AskAsync(["wait", "pod/cold", "--for=condition=Ready", "--timeout=120s"]);
        var before = await FilesAsync();
        await Task.WhenAll(LabFaults.Servers.Select(s => LabFixture.LabAsync("poweroff", s)));
        try
        {
            var machine = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == "server-2");
            await AssertNotOnDiskAsync(machine["kubelet"], Password, Convert.ToBase64String(Encoding.UTF8.GetBytes(Password)), before![^1]);
            await Violation.IsFoundAsync("the pod runs", () => AwaitPodAsync(TimeSpan.Zero));

            await LabFixture.LabAsync("poweron", "server-2");

            await AwaitPodAsync(LabFaults.Deadline);
            Assert.Equal([Password, "red", before[^1]], (await FilesAsync())!);
        }
        finally
        {
            await LabFixture.TriremeAsync("up", "--name", LabFixture.Name);
        }

        await LabFaults.WholeAsync();
        await lab.AskAsync(["delete", "--ignore-not-found", "pod/cold", "secret/cold", "configmap/cold"]);

        static Task AwaitPodAsync(TimeSpan within) => LabFixture.EventuallyAsync("the pod runs", within, async () => (await FilesAsync() is not null, ""));

        static async Task<string[]?> FilesAsync() => (await Shell.TryAsync("pgrep", ["-f", "^/usr/local/bin/trireme demo --port 8099"])).Output.Trim() is { Length: > 0 } process
            ? await Task.WhenAll(((string[])["all/password", "all/colour", "var/run/secrets/kubernetes.io/serviceaccount/token"]).Select(f => File.ReadAllTextAsync($"/proc/{process}/root/{f}")))
            : null;
    }

    internal static bool IsCachedRead(ShellResult read) => read.ExitCode == 0 && read.Errors.Contains("served from cache", StringComparison.Ordinal);

    /// <summary>A write that was accepted or hung fails the test; another error only calls for a retry.</summary>
    internal static bool IsRefusedByStore(ShellResult write)
    {
        Assert.True(write.ExitCode == 1, $"a write without a quorum was not refused: {write}");
        return write.Errors.Contains("store", StringComparison.Ordinal);
    }

    internal static async Task AssertNotOnDiskAsync(string directory, params string[] secrets)
    {
        const int NoMatch = 1;
        var search = await Shell.TryAsync("grep", ["-rlF", .. secrets.Select(secret => $"--regexp={secret}"), directory]);
        Assert.True(search.ExitCode == NoMatch, $"a secret is on disk, or the search failed: {search}");
    }

    private async Task MeasureAsync(string fault, Writer writer, IReadOnlyList<string[]> cuts)
    {
        writer.Begin();
        try
        {
            foreach (var cut in cuts)
            {
                await LabFixture.LabAsync(["cut", .. cut]);
            }

            await writer.AwaitWritesAsync(50);
        }
        finally
        {
            await LabFixture.LabAsync("heal", cuts[0][0]);
        }

        await LabFaults.WholeAsync();
        var gap = await writer.ConcludeAsync("a machine is cut off, in five ways", LabFaults.GapBound);
        output.WriteLine($"{fault}: longest gap {gap.TotalSeconds:0.00} s for a writing client");
    }

    private static Task<List<string>> WebProcessesAsync() => LabFaults.ContainersAsync("demo --port 8080");
}
