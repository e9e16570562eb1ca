namespace Trireme.EndToEnd;

/// <summary>A chart is installed, changed, rolled back and removed with the helm that users have.</summary>
public class HelmTests(LabFixture lab)
{
    [Theory]
    [InlineData("helm", "v")]
    [InlineData("artifacts/tools/current/helm", "v4.")]
    public async Task Helm_installs_upgrades_rolls_back_and_uninstalls_a_chart(string helm, string version)
    {
        var program = helm.Contains('/', StringComparison.Ordinal) ? Path.Combine(Repository.Root, helm) : helm;
        Assert.Contains(version, await HelmAsync("version", "--short"), StringComparison.Ordinal);
        var chart = Directory.CreateTempSubdirectory("trireme-chart-").FullName;
        try
        {
            Directory.CreateDirectory(Path.Combine(chart, "templates"));
            await File.WriteAllTextAsync(Path.Combine(chart, "Chart.yaml"), "apiVersion: v2\nname: web\nversion: 0.1.0\n");
            await File.WriteAllTextAsync(Path.Combine(chart, "values.yaml"), "replicas: 1\n");
            await File.WriteAllTextAsync(Path.Combine(chart, "templates", "web.yaml"), """
                apiVersion: apps/v1
                kind: Deployment
                metadata:
                  name: {{ .Release.Name }}
                spec:
                  replicas: {{ .Values.replicas }}
                  selector: {matchLabels: {app: {{ .Release.Name }} }}
                  template:
                    metadata: {labels: {app: {{ .Release.Name }} }}
                    spec:
                      containers: [{name: web, image: "localhost/trireme:dev", args: [demo]}]
                ---
                apiVersion: v1
                kind: Service
                metadata:
                  name: {{ .Release.Name }}
                spec:
                  selector: {app: {{ .Release.Name }} }
                  ports: [{port: 80, targetPort: 8080}]
                """);
            await HelmAsync("install", "chart", chart, "--wait", "--timeout", "90s");
            Assert.Contains("deployed", await HelmAsync("list"), StringComparison.Ordinal);

            await HelmAsync("upgrade", "chart", chart, "--set", "replicas=2", "--wait", "--timeout", "90s");
            Assert.Equal("2", await ReplicasAsync());

            await HelmAsync("rollback", "chart", "1", "--wait", "--timeout", "90s");
            Assert.Equal("1", await ReplicasAsync());

            await HelmAsync("uninstall", "chart", "--wait", "--timeout", "90s");
            Assert.Equal("", (await lab.KubectlAsync("get", "deployment,service", "-l", "app.kubernetes.io/managed-by=Helm", "-o", "name")).Trim());
        }
        finally
        {
            Directory.Delete(chart, recursive: true);
        }

        Task<string> HelmAsync(params string[] arguments) => Shell.RunAsync(program, arguments, lab.Environment);
    }

    [Fact]
    public async Task A_chart_with_claims_hooks_budget_and_autoscaler_is_upgraded_through_the_loss_of_a_machine_and_rolled_back()
    {
        const string Editions = "{.items[*].metadata.labels.edition}";
        var chart = Path.Combine(AppContext.BaseDirectory, "Manifests", "store");
        await HelmAsync("install", "store", chart, "--create-namespace");
        await ShowsAsync("pdb", "{.items[*].status.currentHealthy}", "3");
        var volumes = await GetAsync("pvc", "{.items[*].spec.volumeName}");

        // That of a pod whose turn is still to come. Helm does not ask again when a connection ends, so it talks to another.
        var lost = await GetAsync("pod/store-0", "{.spec.nodeName}");
        var straight = (await LabFixture.TriremeAsync("kubeconfig", "--name", LabFixture.Name, "--server", LabFaults.Servers.First(s => s != lost))).Trim();
        var upgrade = HelmAsync("upgrade", "store", chart, "--set", "edition=second", "--kubeconfig", straight);
        await ShowsAsync("statefulset/store", "{.spec.template.metadata.labels.edition}", "second");
        await LabFixture.LabAsync("poweroff", lost);
        await ShowsAsync($"node/{lost}", "{.status.conditions[?(@.type==\"Ready\")].status}", "Unknown");
        await ShowsAsync("pdb", "{.items[*].status.disruptionsAllowed}", "0");
        await LabFixture.LabAsync("poweron", lost);
        await upgrade;
        await ShowsAsync("pods", Editions, "second second second");
        await LabFaults.WholeAsync();

        await HelmAsync("rollback", "store", "1");
        await ShowsAsync("pods", Editions, "first first first");
        Assert.Equal(volumes, await GetAsync("pvc", "{.items[*].spec.volumeName}"));
        Assert.Equal("1 1", await GetAsync("jobs", "{.items[*].status.succeeded}"));

        await HelmAsync("uninstall", "store");
        await ShowsAsync("pvc", "{.items[*].metadata.name}", "");
        await lab.KubectlAsync("delete", "namespace", "store");

        Task<string> HelmAsync(params string[] arguments) => Shell.RunAsync(
            Path.Combine(Repository.Root, "artifacts/tools/current/helm"), [.. arguments, "-n", "store", "--wait", "--timeout", "4m"], lab.Environment, timeout: TimeSpan.FromMinutes(5));

        Task<string> GetAsync(string what, string path) => lab.AskAsync(["get", what, "-n", "store", "-o", $"jsonpath={path}"]);

        Task ShowsAsync(string what, string path, string expected) => LabFixture.EventuallyAsync($"{path} of {what} is '{expected}'", TimeSpan.FromMinutes(2), async () =>
        {
            var seen = await GetAsync(what, path);
            return (seen == expected, seen);
        });
    }

    private Task<string> ReplicasAsync() => lab.KubectlAsync("get", "deployment", "chart", "-o", "jsonpath={.spec.replicas}");
}
