using System.Net;
using k8s;
using k8s.Models;
using static Trireme.Testing.Tests.Objects;

namespace Trireme.Testing.Tests;

public sealed class KubernetesVersionTests
{
    private const string Deployment = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          selector: {matchLabels: {app: web}}
          template: {metadata: {labels: {app: web}}, spec: {hostnameOverride: other, containers: [{name: c, image: web}]}}
        """;

    [Fact]
    public async Task One_that_is_not_served_is_refused_at_the_start()
    {
        var refusal = await Assert.ThrowsAsync<ArgumentException>(() => TestCluster.StartAsync(new() { KubernetesVersion = "1.30" }, Stop));
        Assert.Contains("\"1.30\" is not one of 1.33, 1.34, 1.35, 1.36", refusal.Message);
    }

    [Theory]
    [InlineData(33)]
    [InlineData(34)]
    [InlineData(35)]
    [InlineData(36)]
    public async Task What_came_later_is_not_there_in_a_fork_either(int minor)
    {
        await using var first = await TestCluster.StartAsync(ApiOnly with { KubernetesVersion = $"1.{minor}" }, Stop);
        await using var cluster = await first.ForkAsync(Stop);

        // What is served is put together anew for each definition.
        await cluster.ApplyAsync(Widgets, Stop);

        var version = await cluster.Client.Version.GetCodeAsync(Stop);
        Assert.Equal(("1", $"{minor}"), (version.Major, version.Minor));
        Assert.StartsWith($"v1.{minor}.", version.GitVersion);
        (int Since, string Version, string Plural)[] later =
            [(34, "resource.k8s.io/v1", "deviceclasses"), (34, "storage.k8s.io/v1", "volumeattributesclasses"), (36, "admissionregistration.k8s.io/v1", "mutatingadmissionpolicies")];
        foreach (var (since, group, plural) in later)
        {
            Assert.Equal(minor >= since ? HttpStatusCode.OK : HttpStatusCode.NotFound, (await GetAsync(cluster, $"/apis/{group}/{plural}")).Code);
            foreach (var path in (string[])[$"/apis/{group}", $"/openapi/v3/apis/{group}"])
            {
                Assert.Equal(minor >= since, (await GetAsync(cluster, path)).Body.Contains(plural));
            }
        }

        Assert.Equal(minor >= 34, (await GetAsync(cluster, "/apis")).Body.Contains("resource.k8s.io"));
        Assert.Equal(minor >= 36 ? HttpStatusCode.OK : HttpStatusCode.NotFound, (await GetAsync(cluster, "/statusz")).Code);
    }

    [Theory]
    [InlineData(33)]
    [InlineData(34)]
    [InlineData(35)]
    [InlineData(36)]
    public async Task Controllers_scheduler_and_nodes_work_without_it(int minor)
    {
        await using var cluster = await TestCluster.StartAsync(new() { KubernetesVersion = $"1.{minor}", Nodes = 1 }, Stop);
        var core = cluster.Client.CoreV1;
        var node = await core.PatchNodeAsync(Merge("""{"metadata": {"labels": {"topology.kubernetes.io/zone": "a"}}}"""), "node-1", cancellationToken: Stop);
        await core.CreateNamespaceAsync(new() { Metadata = new() { Name = "shop" } }, cancellationToken: Stop);

        await cluster.ApplyAsync(Deployment.Replace("{name: web}", "{name: web, namespace: shop}"), Stop);
        await UntilAsync("it is available", async () => (await cluster.Client.AppsV1.ReadNamespacedDeploymentAsync("web", "shop", cancellationToken: Stop)).Status.AvailableReplicas == 1);

        var pod = Assert.Single((await core.ListNamespacedPodAsync("shop", cancellationToken: Stop)).Items);
        Assert.StartsWith($"v1.{minor}.", node.Status.NodeInfo.KubeletVersion);
        Assert.Equal(minor >= 34, pod.Status.ObservedGeneration is not null);
        Assert.Equal(minor >= 35, pod.Spec.HostnameOverride is not null);
        Assert.Equal(minor >= 35, pod.GetLabel("topology.kubernetes.io/zone") is not null);

        var image = new V1Patch("""{"spec": {"containers": [{"name": "c", "image": "web:2"}]}}""", V1Patch.PatchType.StrategicMergePatch);
        await core.PatchNamespacedPodAsync(image, pod.Name(), "shop", cancellationToken: Stop);
        await UntilAsync("the node has seen the change", async () => (await core.ReadNamespacedPodAsync(pod.Name(), "shop", cancellationToken: Stop)).Status.ContainerStatuses[0].ImageID == "web:2");

        await core.DeleteNamespaceAsync("shop", cancellationToken: Stop);
        await UntilAsync("the namespace is gone", async () => (await GetAsync(cluster, "/api/v1/namespaces/shop")).Code == HttpStatusCode.NotFound);
    }

    [Fact]
    public async Task A_job_of_1_35_that_has_begun_is_not_steered_elsewhere_while_it_is_suspended()
    {
        await using var cluster = await TestCluster.StartAsync(new() { KubernetesVersion = "1.35" }, Stop);
        var batch = cluster.Client.BatchV1;
        await cluster.ApplyAsync("{apiVersion: batch/v1, kind: Job, metadata: {name: j}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}", Stop);
        await UntilAsync("it has begun", async () => (await StatusAsync()).StartTime is not null);

        await PatchAsync("""{"spec": {"suspend": true}}""");
        await UntilAsync("it is suspended", async () => await StatusAsync() is { Active: null or 0, Conditions: [{ Type: "Suspended" }] });

        Assert.Contains("immutable", await RefusedAsync(HttpStatusCode.UnprocessableEntity, () => PatchAsync("""{"spec": {"template": {"spec": {"nodeSelector": {"a": "b"}}}}}""")));

        async Task<V1JobStatus> StatusAsync() => (await batch.ReadNamespacedJobAsync("j", "default", cancellationToken: Stop)).Status;

        Task PatchAsync(string json) => batch.PatchNamespacedJobAsync(Merge(json), "j", "default", cancellationToken: Stop);
    }

    [Fact]
    public async Task A_watch_of_1_33_stands_in_for_no_list()
    {
        await using var cluster = await TestCluster.StartAsync(ApiOnly with { KubernetesVersion = "1.33" }, Stop);

        var (code, body) = await GetAsync(cluster, "/api/v1/pods?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan");

        Assert.Equal(HttpStatusCode.UnprocessableEntity, code);
        Assert.Contains("unless the WatchList feature gate is enabled", body);
    }

    private static V1Patch Merge(string json) => new(json, V1Patch.PatchType.MergePatch);

    private static async Task<(HttpStatusCode Code, string Body)> GetAsync(TestCluster cluster, string path)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(cluster.Address, path)) { Headers = { Authorization = new("Bearer", cluster.Configuration.AccessToken) } };
        using var answer = await ((Kubernetes)cluster.Client).HttpClient.SendAsync(request, Stop);
        return (answer.StatusCode, await answer.Content.ReadAsStringAsync(Stop));
    }
}
