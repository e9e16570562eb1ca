using System.Text.Json;
using Trireme.EndToEnd.Checks;
using Trireme.EndToEnd.Pages;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary>The runbooks of docs/guides/disaster-recovery.md for the days on which the store is lost, step by step.</summary>
public class RecoveryTests(LabFixture lab)
{
    [Fact]
    public async Task One_surviving_server_goes_on_and_the_others_join_it_anew()
    {
        await SaveAsync("known-to-all");
        await KnowsAsync("server-1", "known-to-all");
        var revision = (await lab.AskAsync(["get", "configmap", "known-to-all", "-o", "jsonpath={.metadata.resourceVersion}"])).Trim();
        await lab.AskAsync(["-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=120s"]);
        var pods = "";
        await LabFixture.EventuallyAsync("server-1 runs a container", LabFaults.Deadline, async () => ((pods = await PodsAsync("server-1")).Contains("containerd://", StringComparison.Ordinal), pods));
        await LabFixture.LabAsync("poweroff", "server-2");
        await LabFixture.LabAsync("poweroff", "server-3");

        await LabFaults.RunOnAsync("server-1", [.. PageCommand.Of("docs/guides/disaster-recovery.md", "trireme recover").Arguments, "--others-are-gone"]);

        // Writes go on, nothing is lost, and whoever watched from before has to list anew.
        await SaveAsync("after-recovery");
        await AwaitStoredAsync("known-to-all", LabFaults.Deadline);
        await Violation.IsFoundAsync("never-saved is stored", () => AwaitStoredAsync("never-saved", TimeSpan.Zero));
        await EnsureHistoryIsGoneAsync(revision);
        Assert.Equal(pods, await PodsAsync("server-1"));

        // The two that come back would have a quorum of their own.
        await LabFixture.LabAsync("poweron", "server-2");
        await LabFixture.LabAsync("poweron", "server-3");
        await LabFaults.RunOnAsync("server-2", "phase", "etcd-join");
        await LabFaults.RunOnAsync("server-3", "phase", "etcd-join");
        await LabFaults.WholeAsync();
        foreach (var server in LabFaults.Servers)
        {
            await KnowsAsync(server, "after-recovery");
        }

        await lab.AskAsync(["delete", "--ignore-not-found", "configmap", "known-to-all", "after-recovery"]);
    }

    [Fact]
    public async Task A_snapshot_brings_back_what_was_deleted_and_clients_list_anew()
    {
        await SaveAsync("precious");
        await LabFaults.RunOnAsync("server-1", "snapshot", "save", "--prove");
        await lab.AskAsync(["delete", "--ignore-not-found", "configmap", "precious"]);
        await SaveAsync("too-late");
        var revision = (await lab.AskAsync(["get", "configmap", "too-late", "-o", "jsonpath={.metadata.resourceVersion}"])).Trim();
        await LabFixture.StatusAsync(
            "the snapshot is known", status => status.TryGetProperty("snapshot", out var last) && last.ValueKind == JsonValueKind.Object && last.GetProperty("machine").GetString() == "server-1");

        // Without the word for it a store that lives is left alone.
        var refused = await LabFaults.TryOnAsync("server-1", Repository.Program, "restore");
        Assert.True(refused.ExitCode == 1 && refused.Errors.Contains("--replace", StringComparison.Ordinal), refused.ToString());
        await Violation.IsFoundAsync("not the snapshot's state", AssertRestoredAsync);

        // A watch from revision 0 never expires, whatever has been compacted.
        await Violation.IsFoundAsync("a watch from before", () => EnsureHistoryIsGoneAsync("0", TimeSpan.Zero));
        await LabFaults.RunOnAsync("server-1", "restore", "--replace");
        await LabFaults.RunOnAsync("server-2", "phase", "etcd-join");
        await LabFaults.RunOnAsync("server-3", "phase", "etcd-join");
        await LabFaults.WholeAsync();

        await AssertRestoredAsync();
        await EnsureHistoryIsGoneAsync(revision);
        await lab.AskAsync(["delete", "--ignore-not-found", "configmap", "precious"]);
    }

    [Fact]
    public async Task A_bare_machine_becomes_the_cluster_by_a_file_and_the_recovery_key()
    {
        var machine = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == "server-1");
        using var backups = new TempDirectory();
        await lab.AskAsync(["apply", "-f", "-"], """{"apiVersion":"v1","kind":"Secret","metadata":{"name":"precious"},"stringData":{"word":"trireme"}}""");
        await LabFaults.RunOnAsync(machine.Name, [.. PageCommand.Of("docs/guides/backup-restore.md", "trireme snapshot save").Arguments, "--to", backups.Path]);
        var key = (await LabFaults.RunOnAsync(machine.Name, PageCommand.Of("docs/guides/backup-restore.md", "trireme snapshot key").Arguments)).Trim();
        foreach (var server in LabFaults.Servers)
        {
            await LabFixture.LabAsync("poweroff", server);
        }

        Directory.Delete(machine.DataDirectory, recursive: true);
        await LabFixture.LabAsync("poweron", machine.Name);
        var restore = PageCommand.Of("docs/guides/backup-restore.md", "trireme restore").With("192.0.2.11", $"{machine.Address}").With("KEY", key)
            .With("restore FILE", $"restore {Directory.EnumerateFiles(backups.Path).Single()}");
        await LabFaults.RunOnAsync(machine.Name, [.. restore.Arguments, "--zone", "zone-a", "--others-are-gone"]);
        Assert.Equal("dHJpcmVtZQ==", (await lab.AskAsync(["get", "secret", "precious", "-o", "jsonpath={.data.word}"])).Trim());

        await LabFixture.LabAsync("poweron", "server-2");
        await LabFixture.LabAsync("poweron", "server-3");
        await LabFaults.RunOnAsync("server-2", "phase", "etcd-join");
        await LabFaults.RunOnAsync("server-3", "phase", "etcd-join");
        await LabFaults.WholeAsync();
        await lab.AskAsync(["delete", "--ignore-not-found", "secret", "precious"]);
    }

    // A machine's API server asks the machine's own member, which has to know all that was acknowledged before it answers.
    private async Task KnowsAsync(string server, string name)
    {
        var kubeconfig = (await LabFixture.TriremeAsync("kubeconfig", "--name", LabFixture.Name, "--server", server)).Trim();
        await lab.AskAsync(["--kubeconfig", kubeconfig, "get", "configmap", name]);
    }

    private Task SaveAsync(string name) => lab.AskAsync(["apply", "-f", "-"], $$$"""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"{{{name}}}"}}""");

    private Task AwaitStoredAsync(string name, TimeSpan within) => LabFixture.EventuallyAsync($"{name} is stored", within, async () =>
    {
        var found = await lab.AskAsync(["get", "configmap", name, "--ignore-not-found", "-o", "name"]);
        return (found.Trim() == $"configmap/{name}", found);
    });

    private async Task AssertRestoredAsync()
    {
        var names = await lab.AskAsync(["get", "configmaps", "-o", "name"]);
        var isRestored = names.Contains("precious", StringComparison.Ordinal) && !names.Contains("too-late", StringComparison.Ordinal);
        Assert.True(isRestored, $"not the snapshot's state: {names}");
    }

    private async Task EnsureHistoryIsGoneAsync(string revision, TimeSpan? within = null)
    {
        var path = $"/api/v1/namespaces/default/configmaps?watch=true&timeoutSeconds=5&resourceVersion={revision}";
        await LabFixture.EventuallyAsync("a watch from before is told to list anew", within ?? LabFaults.Deadline, async () =>
        {
            var watch = await Shell.TryAsync("kubectl", ["get", "--raw", path], lab.Environment);
            return ((watch.Output + watch.Errors).Contains("Expired", StringComparison.Ordinal), watch.Output + watch.Errors);
        });
    }

    private Task<string> PodsAsync(string node) => lab.AskAsync([
        "get", "pods", "-n", "kube-system", "--field-selector", $"spec.nodeName={node}", "-o", "jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[0].containerID}{\"\\n\"}{end}"]);
}
