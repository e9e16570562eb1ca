using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>APIs that another server serves, here in two replicas, and the autoscalers that read them.</summary>
public sealed class AggregationTests(LabFixture lab) : IAsyncLifetime
{
    private const string Custom = "custom.metrics.k8s.io";
    private const string External = "external.metrics.k8s.io";
    private const string WhoAmI = $"/apis/{Custom}/v1beta1/whoami";

    private readonly X509Certificate2 _certificate = Certificate();
    private readonly List<WebApplication> _replicas = [];

    public async ValueTask InitializeAsync()
    {
        using var towardsLab = new UdpClient(lab.WebUrl.Host, 1);
        var host = ((IPEndPoint)towardsLab.Client.LocalEndPoint!).Address;
        await lab.KubectlAsync("create", "namespace", "adapter");
        await ApplyAsync("{apiVersion: v1, kind: Service, metadata: {name: adapter}, spec: {ports: [{port: 443}]}}");
        foreach (var name in new[] { "a", "b" })
        {
            _replicas.Add(await MetricsAdapter.StartAsync(host, _certificate, async () => (await GetAsync("pods", "{.items[*].metadata.name}")).Split(' ')));
            await ApplyAsync($$"""
                {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: {{name}}, labels: {kubernetes.io/service-name: adapter} },
                addressType: IPv4, ports: [{port: {{new Uri(_replicas[^1].Urls.Single()).Port}} }], endpoints: [{addresses: [{{host}}]}]}
                """);
        }

        await RegisterAsync(Custom, _certificate);
        await RegisterAsync(External, _certificate);
        await IsAsync(Custom, "Passed");
        await IsAsync(External, "Passed");
    }

    public async ValueTask DisposeAsync()
    {
        await lab.KubectlAsync("delete", "apiservices", "--selector", "!kube-aggregator.kubernetes.io/automanaged");
        await lab.KubectlAsync("delete", "namespace", "adapter");
        await Task.WhenAll(_replicas.Select(r => r.DisposeAsync().AsTask()));
        _certificate.Dispose();
    }

    [Fact]
    public async Task Autoscalers_follow_metrics_of_pods_of_objects_and_from_outside()
    {
        const string Target = "target: {type: AverageValue, averageValue: '20'}";
        foreach (var (type, metric) in new[] { ("Pods", "{name: load}"), ("Object", "{name: load}, describedObject: {apiVersion: v1, kind: Service, name: adapter}"), ("External", "{name: queue}") })
        {
            var name = type.ToLowerInvariant();
            await lab.KubectlAsync("create", "deployment", name, "-n", "adapter", "--image=localhost/trireme:dev", "--", "/usr/local/bin/trireme", "demo");
            await ApplyAsync($$"""
                {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: {{name}} }, spec: {maxReplicas: 2,
                scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{name}} }, metrics: [{type: {{type}}, {{name}}: {metric: {{metric}}, {{Target}} } }] } }
                """);
        }

        await LabFixture.EventuallyAsync("each has a second pod", TimeSpan.FromMinutes(2), async () =>
            (await GetAsync("deployments", "{.items[*].spec.replicas}") == "2 2 2", await GetAsync("hpa", "{.items[*].status}")));
    }

    [Fact]
    public async Task The_other_server_learns_who_asks_from_nobody_but_us_and_one_of_its_replicas_is_enough()
    {
        // One server all the while: each finds the replicas in its own time.
        var straight = (await LabFixture.TriremeAsync("kubeconfig", "--name", LabFixture.Name, "--server", "server-1")).Trim();
        var admin = await lab.AskAsync(["get", "--raw", WhoAmI, "--kubeconfig", straight]);
        Assert.Equal("ann|a, b|system:masters|system:authenticated", (await RawAsync(WhoAmI, "--as=ann", "--as-group=a, b", "--as-group=system:masters")).Output);
        Assert.Contains("Forbidden", (await RawAsync(WhoAmI, "--as=ann")).Errors, StringComparison.Ordinal);
        Assert.Contains("redirect", (await RawAsync($"/apis/{Custom}/v1beta1/elsewhere")).Errors, StringComparison.Ordinal);
        Assert.Contains($"queue.{Custom}", await lab.KubectlAsync("api-resources", "-o", "name", "--api-group", Custom, "--kubeconfig", straight), StringComparison.Ordinal);
        var server = (await Attacks.LabMachineFiles.AllAsync())[0];
        Assert.Equal(admin, await Shell.RunAsync("curl", [
            "-sk", "--cert", server["pki/admin.crt"], "--key", server["pki/admin.key"], "-H", "X-Remote-User: root", "-H", "x-remote-group: wheel", new Uri(server.ApiServer, WhoAmI).ToString()]));

        await _replicas[0].StopAsync(TestContext.Current.CancellationToken);
        for (var read = 0; read < 4; read++)
        {
            Assert.Equal(admin, (await RawAsync(WhoAmI)).Succeeded("a read with one replica"));
        }

        using var stranger = Certificate();
        await RegisterAsync(External, stranger);
        await IsAsync(External, "FailedDiscoveryCheck");

        // A metrics-server that does not answer takes nothing away.
        await RegisterAsync("metrics.k8s.io", stranger);
        await IsAsync("metrics.k8s.io", "FailedDiscoveryCheck");
        Assert.Contains("NodeMetricsList", (await RawAsync("/apis/metrics.k8s.io/v1beta1/nodes")).Output, StringComparison.Ordinal);

        await _replicas[1].StopAsync(TestContext.Current.CancellationToken);
        await IsAsync(Custom, "FailedDiscoveryCheck");
        Assert.Contains("ServiceUnavailable", (await RawAsync(WhoAmI)).Errors, StringComparison.Ordinal);

        Task<ShellResult> RawAsync(string path, params string[] options) => Shell.TryAsync("kubectl", ["get", "--raw", path, "--kubeconfig", straight, .. options]);
    }

    private static X509Certificate2 Certificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest("CN=adapter.adapter.svc", key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddHours(1));
    }

    private Task<string> RegisterAsync(string group, X509Certificate2 trusted) => ApplyAsync($$"""
        {apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1beta1.{{group}} }, spec: {group: {{group}}, version: v1beta1, groupPriorityMinimum: 100, versionPriority: 100,
        service: {namespace: adapter, name: adapter}, caBundle: {{Convert.ToBase64String(Encoding.ASCII.GetBytes(trusted.ExportCertificatePem()))}} } }
        """);

    private Task IsAsync(string group, string reason) => LabFixture.EventuallyAsync($"{group} is {reason}", TimeSpan.FromMinutes(1), async () =>
    {
        var conditions = await GetAsync($"apiservice/v1beta1.{group}", "{.status.conditions}");
        return (conditions.Contains(reason, StringComparison.Ordinal), conditions);
    });

    private Task<string> GetAsync(string what, string path) => lab.AskAsync(["get", what, "-n", "adapter", "-o", $"jsonpath={path}"]);

    private Task<string> ApplyAsync(string yaml) => Shell.RunAsync("kubectl", ["apply", "-n", "adapter", "-f", "-"], lab.Environment, "---\n" + yaml);
}
