using System.Net;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Health;

public sealed class StatusPagesTests
{
    [Fact]
    public async Task Monitoring_reads_them_as_text_or_by_their_kind_and_other_users_do_not()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        var host = await harness.StartAsync(store, options => options with { Flags = new Dictionary<string, string> { ["secure-port"] = "0" } });
        using HttpClient monitor = harness.Client(host, "prometheus", "system:monitoring"), user = harness.Client(host, "bob");
        foreach (var path in new[] { "/statusz", "/flagz", "/metrics/slis" })
        {
            Assert.Equal(HttpStatusCode.Forbidden, (await user.GetAsync(path)).StatusCode);
        }

        Assert.Contains("\nPaths: /flagz /healthz /livez /metrics /readyz /statusz /version\n", await monitor.GetStringAsync("/statusz"), StringComparison.Ordinal);
        Assert.EndsWith("\nsecure-port=0\n", await (await GetAsync("/flagz", "application/json, */*")).Content.ReadAsStringAsync(), StringComparison.Ordinal);
        var status = await HostHarness.JsonAsync(await GetAsync("/statusz", "application/json;v=v1beta1;g=config.k8s.io;as=Statusz"));
        Assert.Equal(("config.k8s.io/v1beta1", Api.ProductVersion.KubernetesMinor), (status.GetProperty("apiVersion").GetString(), status.GetProperty("emulationVersion").GetString()));
        var older = await GetAsync("/flagz", "application/yaml;v=v1alpha1;g=config.k8s.io;as=Flagz");
        Assert.Contains("secure-port: \"0\"", await older.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.Contains("deprecated", older.Headers.Warning.ToString(), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.NotAcceptable, (await GetAsync("/statusz", "application/json")).StatusCode);
        Assert.Equal(HttpStatusCode.NotAcceptable, (await GetAsync("/statusz", "application/json;v=v1beta1;g=config.k8s.io;as=Flagz")).StatusCode);

        foreach (var path in new[] { "/readyz", "/readyz?exclude=shutdown", "/livez" })
        {
            await monitor.GetAsync(path);
        }

        var indicators = (await monitor.GetStringAsync("/metrics/slis")).Split('\n');
        Assert.Contains("kubernetes_healthcheck{name=\"ping\",type=\"livez\"} 1", indicators);
        Assert.Contains("kubernetes_healthchecks_total{name=\"ping\",status=\"success\",type=\"readyz\"} 2", indicators);
        Assert.Contains("kubernetes_healthchecks_total{name=\"shutdown\",status=\"success\",type=\"readyz\"} 1", indicators);

        Task<HttpResponseMessage> GetAsync(string path, string accept)
        {
            monitor.DefaultRequestHeaders.Clear();
            monitor.DefaultRequestHeaders.Add("Accept", accept);
            return monitor.GetAsync(path);
        }
    }
}
