using System.Net;
using System.Text;
using System.Text.Json;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Pipeline;

public sealed class HostResponseTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Component_statuses_follow_the_leases()
    {
        const string Leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        using var admin = harness.Admin(await harness.StartAsync(store));
        Assert.Equal(["Unknown", "True", "Unknown"], await StatusesAsync());
        foreach (var (name, age) in new[] { ("kube-controller-manager", 0), ("kube-scheduler", 2) })
        {
            var renewed = KubernetesTime.FormatMicro(TimeProvider.System.GetUtcNow().AddHours(-age));
            var lease = $$"""
                metadata: {name: {{name}} }
                spec: {holderIdentity: a, leaseDurationSeconds: 3600, renewTime: "{{renewed}}"}
                """;
            using var body = new StringContent(lease, Encoding.UTF8, "application/yaml");
            (await admin.PostAsync(Leases, body, Token)).EnsureSuccessStatusCode();
        }

        await GetAsync(admin, Leases);
        Assert.Equal(["True", "True", "False"], await StatusesAsync());
        Assert.Equal("False", Status(await GetAsync(admin, "/api/v1/componentstatuses/scheduler")));

        async Task<IEnumerable<string>> StatusesAsync() =>
            (await GetAsync(admin, "/api/v1/componentstatuses")).GetProperty("items").EnumerateArray().Select(Status);

        static string Status(JsonElement item) => item.GetProperty("conditions")[0].GetProperty("status").ToString();
    }

    [Fact]
    public async Task A_long_URL_is_served_and_flow_control_headers_carry_UIDs()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        using var admin = harness.Admin(await harness.StartAsync(store));
        admin.DefaultRequestVersion = HttpVersion.Version11;
        foreach (
            var (plural, header) in new[]
            {
                ("flowschemas", "FlowSchema"),
                ("prioritylevelconfigurations", "PriorityLevel"),
            }
        )
        {
            var exempt = await GetAsync(admin, $"/apis/flowcontrol.apiserver.k8s.io/v1/{plural}/exempt");
            using var response = await admin.GetAsync("/version?command=" + new string('a', 200_000), Token);
            Assert.Equal(
                exempt.GetProperty("metadata").GetProperty("uid").GetString(),
                response.EnsureSuccessStatusCode().Headers.GetValues($"X-Kubernetes-PF-{header}-UID").Single()
            );
        }
    }

    [Fact]
    public async Task Nodes_list_their_own_certificate_requests_and_service_accounts_read_bundles()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        var host = await harness.StartAsync(store, o =>
            o with
            {
                FeatureGates = FeatureGates.PodCertificates | FeatureGates.TrustBundles,
            }
        );
        using var node = harness.Client(host, "system:node:a", "system:nodes");
        using var account = harness.Client(host, "system:serviceaccount:a:b", "system:serviceaccounts");
        (HttpClient, string, int)[] cases =
        [
            (node, "podcertificaterequests?fieldSelector=spec.nodeName=a", 200),
            (node, "podcertificaterequests?fieldSelector=spec.nodeName=b", 403),
            (node, "clustertrustbundles", 200),
            (account, "clustertrustbundles", 200),
            (account, "podcertificaterequests", 403),
        ];
        foreach (var (client, path, code) in cases)
        {
            using var response = await client.GetAsync("/apis/certificates.k8s.io/v1/" + path, Token);
            Assert.Equal((path, code), (path, (int)response.StatusCode));
        }
    }

    private static async Task<JsonElement> GetAsync(HttpClient client, string path) =>
        JsonElement.Parse(await client.GetStringAsync(path, Token));
}
