using Trireme.EndToEnd.Pages;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary>A Helm release with a local volume is deleted, damaged and copied. tests/system/disaster-test does more.</summary>
public class UndoTests(LabFixture lab)
{
    private const string Shop = "undo";
    private const string Server = "server-1";
    private const string BadMigration = """
        {"spec": {"template": {"spec": {"initContainers": [{"name": "migrate", "image": "localhost/postgres:dev",
        "command": ["sh", "-c", "echo damaged > /data/orders"], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}}}}
        """;
    private const string Chart = """
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {name: data}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          strategy: {type: Recreate}
          selector: {matchLabels: {app: web}}
          template:
            metadata:
              labels: {app: web, edition: "e{{ .Release.Revision }}"}
              annotations:
                pre.hook.backup.velero.io/command: '["sh", "-c", "echo pre >> /data/hooks"]'
                post.hook.backup.velero.io/command: '["sh", "-c", "echo post >> /data/hooks"]'
            spec:
              terminationGracePeriodSeconds: 1
              containers: [{name: web, image: "localhost/postgres:dev", command: [sleep, infinity], volumeMounts: [{name: data, mountPath: /data}]}]
              volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
        """;

    [Theory]
    [InlineData("helm")]
    [InlineData("artifacts/tools/current/helm")]
    public async Task A_release_returns_with_its_data_and_Helm_upgrades_it(string helm)
    {
        using var chart = await InstallAsync(helm);

        await HelmAsync(helm, "uninstall", Shop);
        Assert.Contains(
            "PersistentVolumeClaim",
            await TypeAsync(PageCommand.Of("docs/guides/undelete.md", "trireme trash list")),
            StringComparison.Ordinal
        );
        await TypeAsync(
            PageCommand.Of("docs/guides/undelete.md", "trireme undelete release").With("shop", Shop).And("--yes")
        );
        await HelmAsync(helm, "upgrade", Shop, chart.Path);
        Assert.Equal("first", await ShellAsync(Shop, "cat /data/orders"));

        // Without waiting for the deletion, as after Ctrl-C.
        await lab.KubectlAsync("delete", "namespace", Shop, "--wait=false");
        await TypeAsync(
            PageCommand.Of("docs/guides/disaster-recovery.md", "trireme undelete").With("shop", Shop).And("--yes")
        );
        await HelmAsync(helm, "upgrade", Shop, chart.Path);
        Assert.Equal("first", await ShellAsync(Shop, "cat /data/orders"));

        await lab.KubectlAsync("delete", "namespace", Shop, "--timeout=180s");
        var stranger = await Shell.TryAsync(
            "kubectl",
            ["get", "--raw", "/trash", $"--as=system:serviceaccount:{Shop}:default"],
            lab.Environment
        );
        Assert.Contains("Forbidden", stranger.Errors, StringComparison.Ordinal);
        await TypeAsync(
            PageCommand.Of("docs/guides/undelete.md", "trireme trash purge").With("shop", Shop).And("--yes")
        );
        var undelete = PageCommand.Of("docs/guides/undelete.md", "trireme undelete namespace");
        await undelete.With("shop", Shop).And("--yes").TypeAsync(chart.Path, lab.Kubeconfig, exitCode: 1);
    }

    [Fact]
    public async Task A_namespace_is_restored_in_place_and_as_a_copy_and_the_hooks_run_around_the_backup()
    {
        using var chart = await InstallAsync("helm");
        using var target = new TempDirectory();
        var from = $"--from {target.Path}";
        await OnServerAsync(
            PageCommand.Of("docs/guides/disaster-recovery.md", "trireme backup create").And($"--to {target.Path}")
        );
        await OnServerAsync(PageCommand.Of("docs/guides/disaster-recovery.md", "trireme backup verify").And(from));
        var key = await OnServerAsync(PageCommand.Of("docs/guides/disaster-recovery.md", "trireme backup key"));
        await ExtractAsync(target.Path, key.Trim());
        Assert.Equal("pre\npost", await ShellAsync(Shop, "cat /data/hooks; echo damaged > /data/orders"));

        var copy = PageCommand.Of("docs/guides/restore.md", "trireme backup restore --namespace");
        await OnServerAsync(copy.With("shop", Shop).And($"{from} --yes"));
        Assert.Equal("first\npre", await ShellAsync($"{Shop}-copy", "cat /data/orders /data/hooks"));
        await Shell.RunAsync("helm", ["uninstall", Shop, "-n", $"{Shop}-copy"], lab.Environment);
        Assert.Equal("damaged", await ShellAsync(Shop, "cat /data/orders"));

        // A bad release, which damages the data whenever it starts.
        await lab.KubectlAsync("patch", "deployment", "web", "-n", Shop, "-p", BadMigration);
        await lab.KubectlAsync("rollout", "status", "deployment/web", "-n", Shop, "--timeout=180s");
        var replace = PageCommand.Of("docs/guides/disaster-recovery.md", "trireme backup restore");
        await OnServerAsync(replace.With("shop", Shop).And($"{from} --yes"));
        await HelmAsync("helm", "upgrade", Shop, chart.Path);
        Assert.Equal("first", await ShellAsync(Shop, "cat /data/orders"));

        // The way back from a restore.
        await LabFixture.TriremeAsync(
            "undelete",
            "pvc",
            "data",
            "-n",
            Shop,
            "--replace",
            "--yes",
            "--name",
            LabFixture.Name
        );
        Assert.Equal("damaged", await ShellAsync(Shop, "cat /data/orders"));
        await lab.KubectlAsync("delete", "namespace", Shop, $"{Shop}-copy", "--timeout=180s");
    }

    // Outside the lab, which has neither its key nor its API.
    private static async Task ExtractAsync(string target, string key)
    {
        using var laptop = new TempDirectory();
        var command = PageCommand.Of("docs/guides/backup-restore.md", "trireme backup extract");
        var extract = command.With("PLACE", target).With("KEY", key);
        await extract.With("shop/data", $"{Shop}/data").TypeAsync(laptop.Path);
        await extract.With("--claim shop/data --to data", $"--namespace {Shop} --to shop.yaml").TypeAsync(laptop.Path);

        Assert.Equal("first", File.ReadAllText(laptop["data/orders"]).Trim());
        Assert.Contains("kind: Deployment", File.ReadAllText(laptop["shop.yaml"]), StringComparison.Ordinal);
    }

    private static Task<string> OnServerAsync(PageCommand command) => LabFaults.RunOnAsync(Server, command.Arguments);

    private Task<string> TypeAsync(PageCommand command) => command.TypeAsync(Repository.Root, lab.Kubeconfig);

    private async Task<TempDirectory> InstallAsync(string helm)
    {
        await LabFaults.WholeAsync();
        await LabFixture.LabAsync(
            "load",
            (await Shell.RunAsync(Path.Combine(Repository.Root, "examples/postgres/image"), [])).Trim()
        );
        var chart = new TempDirectory();
        Directory.CreateDirectory(chart["templates"]);
        await File.WriteAllTextAsync(chart["Chart.yaml"], "apiVersion: v2\nname: undo\nversion: 0.1.0\n");
        await File.WriteAllTextAsync(chart["templates/all.yaml"], Chart);
        await HelmAsync(helm, "install", Shop, chart.Path, "--create-namespace");
        await ShellAsync(Shop, "echo first > /data/orders");
        return chart;
    }

    private Task<string> HelmAsync(string helm, params string[] arguments) =>
        Shell.RunAsync(
            helm == "helm" ? helm : Path.Combine(Repository.Root, helm),
            [.. arguments, "-n", Shop, "--wait", "--timeout=180s"],
            lab.Environment
        );

    private async Task<string> ShellAsync(string space, string script)
    {
        var output = "";
        await LabFixture.EventuallyAsync("the pod runs", LabFaults.Deadline, async () =>
        {
            var result = await Shell.TryAsync(
                "kubectl",
                ["exec", "-n", space, "deploy/web", "--", "sh", "-ec", script],
                lab.Environment
            );
            output = result.Output.Trim();
            return (result.ExitCode == 0, result.Errors);
        });
        return output;
    }
}
