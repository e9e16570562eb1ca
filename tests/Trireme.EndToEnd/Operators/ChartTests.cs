using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using k8s;

namespace Trireme.EndToEnd.Operators;

/// <summary>A chart as operators come in, by helm 4: with a definition in <c>crds/</c>, hooks, and webhooks whose certificates helm makes.</summary>
public class ChartTests(LabFixture lab)
{
    private const string Space = "gates";
    private const string Definition = "crd/gates.chart.trireme.test";
    private const string Webhooks = "mutatingwebhookconfigurations,validatingwebhookconfigurations";

    private readonly ConcurrentQueue<string> _checked = [];

    [Fact]
    public async Task A_chart_with_a_definition_hooks_and_webhooks_is_installed_upgraded_refused_rolled_back_and_uninstalled()
    {
        var chart = Path.Combine(AppContext.BaseDirectory, "Manifests", "gates");
        var servers = await LabFixture.StraightKubeconfigsAsync();
        using var client = new Kubernetes(KubernetesClientConfiguration.BuildConfigFromConfigFile(lab.Kubeconfig));
        await lab.KubectlAsync("create", "namespace", Space);
        await using var webhook = await WebhookServer.StartAsync(lab, Space, "webhook", CertificateAsync, Admit);

        (await HelmAsync("install", "gates", chart)).Succeeded("install");
        await IsInForceAsync("first", width: 1);
        var authority = await GetAsync("secret/webhook", @"{.data.ca\.crt}");

        (await HelmAsync("upgrade", "gates", chart, "--set", "edition=second,width=2")).Succeeded("upgrade");
        await IsInForceAsync("second", width: 2);
        Assert.Equal(authority, await GetAsync("validatingwebhookconfiguration/gates", "{.webhooks[0].clientConfig.caBundle}"));
        Assert.Equal("1 1", await GetAsync("jobs", "{.items[*].status.succeeded}"));

        var refused = await HelmAsync("upgrade", "gates", chart, "--set", "edition=second,width=99", "--no-hooks");
        Assert.NotEqual(0, refused.ExitCode);
        Assert.Contains("admission webhook \"check.chart.trireme.test\" denied the request: a gate of 99 is too wide", refused.Errors, StringComparison.Ordinal);
        Assert.Equal("2", await GetAsync("gates", "{.items[*].spec.width}"));

        (await HelmAsync("rollback", "gates", "1")).Succeeded("rollback");
        await IsInForceAsync("first", width: 1);
        Assert.Equal(["trial-second", "trial-first"], _checked.Where(name => name.StartsWith("trial-", StringComparison.Ordinal)).Distinct());

        // Helm leaves definitions, and what hooks have made.
        (await HelmAsync("uninstall", "gates")).Succeeded("uninstall");
        Assert.Equal("", await lab.KubectlAsync("get", $"{Webhooks},gates,secrets", "-n", Space, "-l", "app.kubernetes.io/managed-by=Helm", "-o", "name"));
        Assert.Equal("first", await GetAsync("configmap/farewell", "{.data.edition}"));
        await lab.KubectlAsync("delete", Definition, "namespace/" + Space);

        // As a pod that mounts the Secret would have it.
        async Task<X509Certificate2> CertificateAsync()
        {
            var files = (await client.CoreV1.ReadNamespacedSecretAsync("webhook", Space)).Data;
            return X509Certificate2.CreateFromPem(Encoding.ASCII.GetString(files["tls.crt"]), Encoding.ASCII.GetString(files["tls.key"]));
        }

        // Each server follows the configurations in its own time.
        async Task IsInForceAsync(string edition, int width)
        {
            Assert.Equal($"main {width}", await GetAsync("gates", "{.items[*].metadata.name} {.items[*].spec.width}"));
            await Task.WhenAll(servers.Select(server => LabFixture.EventuallyAsync($"the {edition} webhooks are called by {server}", LabFaults.Deadline, async () =>
            {
                var stamped = await TryGateAsync(server, 3);
                var wide = await TryGateAsync(server, 10);
                return (stamped.Output.Contains($"\"stamp\":\"{edition}\"", StringComparison.Ordinal) && wide.Errors.Contains("too wide", StringComparison.Ordinal), $"{stamped}\n{wide}");
            })));
        }
    }

    private static Task<ShellResult> TryGateAsync(string server, int width) => Shell.TryAsync(
        "kubectl",
        ["create", "--kubeconfig", server, "--raw", $"/apis/chart.trireme.test/v1/namespaces/{Space}/gates?dryRun=All", "-f", "-"],
        input: $$"""{"apiVersion": "chart.trireme.test/v1", "kind": "Gate", "metadata": {"name": "side"}, "spec": {"width": {{width}} } }""");

    /// <summary>The mutating webhook stamps a gate with the edition in its path; the validating one refuses wide gates.</summary>
    private JsonObject Admit(string path, JsonNode request)
    {
        if (path.Split('/') is ["stamp", var edition])
        {
            var patch = $$"""[{"op": "add", "path": "/spec/stamp", "value": "{{edition}}"}]""";
            return new JsonObject { ["allowed"] = true, ["patchType"] = "JSONPatch", ["patch"] = Convert.ToBase64String(Encoding.UTF8.GetBytes(patch)) };
        }

        _checked.Enqueue((string)request["name"]!);
        var width = (int)request["object"]!["spec"]!["width"]!;
        return width < 10 ? new JsonObject { ["allowed"] = true }
            : new JsonObject { ["allowed"] = false, ["status"] = new JsonObject { ["code"] = 403, ["message"] = $"a gate of {width} is too wide" } };
    }

    private Task<ShellResult> HelmAsync(params string[] arguments) =>
        Shell.TryAsync(Path.Combine(Repository.Root, "artifacts/tools/current/helm"), [.. arguments, "-n", Space, "--wait", "--timeout", "2m"], lab.Environment);

    private Task<string> GetAsync(string what, string path) => lab.KubectlAsync("get", what, "-n", Space, "-o", $"jsonpath={path}");
}
