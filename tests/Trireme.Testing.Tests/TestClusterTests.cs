using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using k8s;
using k8s.Models;
using Trireme.TestKit;
using static Trireme.Testing.Tests.Objects;

namespace Trireme.Testing.Tests;

// Fifty clusters that start at once starve the TLS handshakes of other tests on a slow host.
[CollectionDefinition(nameof(TestClusterTests), DisableParallelization = true)]
[Collection(nameof(TestClusterTests))]
public sealed class TestClusterTests
{
    private const string Deployment = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec: {replicas: 2, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: web}]}}}
        """;

    [Fact]
    public async Task The_kubeconfig_leads_to_it_and_goes_with_it()
    {
        var cluster = await TestCluster.StartAsync(cancellationToken: Stop);
        using var client = new Kubernetes(await KubernetesClientConfiguration.BuildConfigFromConfigFileAsync(new FileInfo(cluster.Kubeconfig)));
        Assert.Contains("kube-system", (await client.CoreV1.ListNamespaceAsync(cancellationToken: Stop)).Items.Select(n => n.Name()));

        await cluster.DisposeAsync();
        await cluster.DisposeAsync();

        Assert.False(Directory.Exists(Path.GetDirectoryName(cluster.Kubeconfig)));
        await Assert.ThrowsAsync<ObjectDisposedException>(() => cluster.ForkAsync(Stop));
    }

    [Fact]
    public async Task Its_clients_go_past_the_proxy_of_the_process()
    {
        await using var cluster = await TestCluster.StartAsync(ApiOnly, Stop);
        await cluster.ApplyAsync("{apiVersion: v1, kind: ServiceAccount, metadata: {name: nobody}}", Stop);
        var before = HttpClient.DefaultProxy;
        HttpClient.DefaultProxy = new DeadProxy(cluster.Address);
        try
        {
            using var own = new Kubernetes(cluster.Configuration);
            using var nobody = new Kubernetes(await cluster.ConfigurationOfAsync("default", "nobody", Stop));
            foreach (var client in (IKubernetes[])[cluster.Client, own, nobody])
            {
                Assert.Equal("1", (await client.Version.GetCodeAsync(Stop)).Major);
            }
        }
        finally
        {
            HttpClient.DefaultProxy = before;
        }
    }

    [Fact]
    public async Task Fifty_run_at_once_and_each_is_alone()
    {
        var clusters = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => TestCluster.StartAsync(cancellationToken: Stop)));

        await Task.WhenAll(clusters.Select((cluster, i) => cluster.Client.CreateAsync($"of-{i}")));

        Assert.Equal(clusters.Select((_, i) => $"of-{i}"), (await Task.WhenAll(clusters.Select(c => c.Client.NamesAsync()))).Select(Assert.Single));
        var crossed = clusters[0].Configuration;
        crossed.AccessToken = clusters[1].Configuration.AccessToken;
        using var stranger = new Kubernetes(crossed);
        await RefusedAsync(HttpStatusCode.Unauthorized, stranger.NamesAsync);
        await Task.WhenAll(clusters.Select(c => c.DisposeAsync().AsTask()));
    }

    [Fact]
    public async Task A_fork_has_what_was_prepared_and_goes_its_own_way()
    {
        await using var prepared = await TestCluster.StartAsync(ApiOnly, Stop);
        await prepared.ApplyAsync(Widgets, Stop);
        await prepared.Client.CreateAsync("kept");
        await prepared.Client.CreateAsync("gone");
        await prepared.Client.CoreV1.DeleteNamespacedConfigMapAsync("gone", "default", cancellationToken: Stop);

        await using var fork = await prepared.ForkAsync(Stop);
        await fork.Client.SetAsync("kept", "2");
        await prepared.Client.CreateAsync("later");

        await fork.ApplyAsync("{apiVersion: example.org/v1, kind: Widget, metadata: {name: w}}", Stop);
        Assert.Equal(["kept"], await fork.Client.NamesAsync());
        Assert.Equal(("1", "2"), (await prepared.Client.ValueAsync("kept"), await fork.Client.ValueAsync("kept")));
    }

    [Fact]
    public async Task Custom_resources_of_a_folder_get_their_defaults_and_are_held_to_their_rules()
    {
        using var folder = new TempDirectory();
        await File.WriteAllTextAsync(folder["a.yaml"], "{apiVersion: example.org/v1, kind: Widget, metadata: {name: first}, spec: {}}", Stop);
        await File.WriteAllTextAsync(folder["b.yaml"], Widgets, Stop);

        await using var cluster = await TestCluster.StartAsync(ApiOnly with { Manifests = [folder.Path] }, Stop);

        var widget = (JsonElement)await cluster.Client.CustomObjects.GetNamespacedCustomObjectAsync("example.org", "v1", "default", "widgets", "first", Stop);
        Assert.Equal(3, widget.GetProperty("spec").GetProperty("size").GetInt32());
        Assert.Contains("too large", await WhyNotAsync("{apiVersion: example.org/v1, kind: Widget, metadata: {name: w}, spec: {size: 11}}"));
        Assert.Contains("colour", await WhyNotAsync("{apiVersion: example.org/v1, kind: Widget, metadata: {name: w}, spec: {colour: red}}"));
        Assert.Contains("no matches for kind \"Gadget\"", await WhyNotAsync("{apiVersion: example.org/v1, kind: Gadget, metadata: {name: w}}"));
        Assert.Contains("cannot be read", await WhyNotAsync("{apiVersion: ["));
        Assert.Contains("is not established", await WhyNotAsync(Widgets.Replace("widgets", "others", StringComparison.Ordinal)));

        async Task<string> WhyNotAsync(string yaml) => (await Assert.ThrowsAsync<TestClusterException>(() => cluster.ApplyAsync(yaml, Stop))).Message;
    }

    [Theory]
    [InlineData("crd")]
    [InlineData("crd/kustomization.yaml")]
    [InlineData("default")]
    public async Task Of_the_folders_of_kubebuilder_the_resources_are_applied(string path)
    {
        using var folder = FolderOf(
            ("default/kustomization.yaml", "resources: [../crd]"),
            ("crd/kustomization.yaml", "{resources: [bases/widgets.yaml], patches: [{path: patches/webhook.yaml}], configurations: [kustomizeconfig.yaml]}"),
            ("crd/kustomizeconfig.yaml", "nameReference: [{kind: Service, version: v1}]"),
            ("crd/patches/webhook.yaml", "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.example.org}}"),
            ("crd/bases/widgets.yaml", Widgets));

        await using var cluster = await TestCluster.StartAsync(ApiOnly with { Manifests = [folder[path]] }, Stop);

        await cluster.ApplyAsync("{apiVersion: example.org/v1, kind: Widget, metadata: {name: w}}", Stop);
    }

    [Theory]
    [InlineData("values.yaml", "replicas: 3", "has no kind")]
    [InlineData("map.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, colour: red}", "colour")]
    [InlineData("kustomization.yaml", "resources: ['https://LISTENER/crds']", "Remote resources are not supported")]
    [InlineData("kustomization.yaml", "resources: [.]", "includes itself")]
    public async Task A_manifest_that_is_refused_is_named_by_its_file(string name, string text, string why)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var folder = FolderOf((name, text.Replace("LISTENER", $"{listener.LocalEndpoint}", StringComparison.Ordinal)));

        var refusal = await Assert.ThrowsAsync<TestClusterException>(() => TestCluster.StartAsync(ApiOnly with { Manifests = [folder.Path] }, Stop));

        Assert.StartsWith(folder[name], refusal.Message);
        Assert.Contains(why, refusal.Message);
        Assert.False(listener.Pending());
    }

    [Fact]
    public async Task Objects_of_the_client_library_are_applied_too()
    {
        await using var cluster = await TestCluster.StartAsync(ApiOnly, Stop);

        await cluster.ApplyObjectsAsync([KubernetesYaml.Deserialize<V1CustomResourceDefinition>(Widgets), new V1ConfigMap { Metadata = new() { Name = "typed" } }], Stop);

        await cluster.Client.CustomObjects.ListNamespacedCustomObjectAsync("example.org", "v1", "default", "widgets", cancellationToken: Stop);
        Assert.Equal(["typed"], await cluster.Client.NamesAsync());
    }

    [Fact]
    public async Task Options_that_name_what_there_is_not_are_refused()
    {
        Assert.Contains("\"deploymnet\"", (await Assert.ThrowsAsync<ArgumentException>(() => TestCluster.StartAsync(new() { Controllers = ["*", "deploymnet"] }, Stop))).Message);
        await Assert.ThrowsAsync<ArgumentException>(() => TestCluster.StartAsync(new() { RuntimeConfig = ["example.org/v1=true"] }, Stop));
        Assert.Contains("not a file", (await Assert.ThrowsAsync<TestClusterException>(() => TestCluster.StartAsync(new() { Manifests = ["nowhere"] }, Stop))).Message);
    }

    [Fact]
    public async Task A_ServiceAccount_has_the_rights_of_its_roles()
    {
        await using var cluster = await TestCluster.StartAsync(ApiOnly, Stop);
        await cluster.ApplyAsync("""
            {apiVersion: v1, kind: ServiceAccount, metadata: {name: reader}}
            ---
            {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: reader}, rules: [{apiGroups: [''], resources: [configmaps], verbs: [list]}]}
            ---
            {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: reader}, roleRef: {kind: Role, name: reader}, subjects: [{kind: ServiceAccount, name: reader}]}
            """, Stop);

        using var reader = new Kubernetes(await cluster.ConfigurationOfAsync("default", "reader", Stop));

        Assert.Empty(await reader.NamesAsync());
        Assert.Contains("system:serviceaccount:default:reader", await RefusedAsync(HttpStatusCode.Forbidden, () => reader.CreateAsync("a")));
    }

    [Fact]
    public async Task Pods_run_on_nodes_also_after_a_leap_of_the_clock_and_go_with_their_owner()
    {
        await using var cluster = await TestCluster.StartAsync(new() { Nodes = 2 }, Stop);
        await cluster.ApplyAsync(Deployment, Stop);
        await ReadyAsync(2);
        var first = (await PodsAsync()).Select(p => p.Uid()).ToHashSet();

        cluster.Clock.Advance(TimeSpan.FromDays(1));
        await cluster.ApplyAsync(Deployment.Replace("replicas: 2", "replicas: 3", StringComparison.Ordinal), Stop);
        await ReadyAsync(3);
        Assert.Subset((await PodsAsync()).Select(p => p.Uid()).ToHashSet(), first);

        await cluster.Client.AppsV1.DeleteNamespacedDeploymentAsync("web", "default", cancellationToken: Stop);
        await UntilAsync("the pods are gone", async () => (await PodsAsync()).Count == 0);

        async Task<IList<V1Pod>> PodsAsync() => (await cluster.Client.CoreV1.ListNamespacedPodAsync("default", cancellationToken: Stop)).Items;

        Task ReadyAsync(int replicas) =>
            UntilAsync($"{replicas} are ready", async () => (await cluster.Client.AppsV1.ReadNamespacedDeploymentAsync("web", "default", cancellationToken: Stop)).Status.ReadyReplicas == replicas);
    }

    [Fact]
    public async Task Pods_of_a_fork_get_addresses_that_those_it_has_inherited_have_not()
    {
        await using var prepared = await TestCluster.StartAsync(new() { Nodes = 1 }, Stop);
        await RunAsync(prepared, 2);
        await using var fork = await prepared.ForkAsync(Stop);

        Assert.Distinct(await RunAsync(fork, 3));

        static async Task<List<string>> RunAsync(TestCluster cluster, int replicas)
        {
            await cluster.ApplyAsync(Deployment.Replace("replicas: 2", $"replicas: {replicas}", StringComparison.Ordinal), Stop);
            List<string> addresses = [];
            await UntilAsync($"{replicas} pods have addresses", async () =>
                (addresses = [.. (await cluster.Client.CoreV1.ListNamespacedPodAsync("default", cancellationToken: Stop)).Items.Select(p => p.Status.PodIP).OfType<string>()]).Count == replicas);
            return addresses;
        }
    }

    [Fact]
    public async Task Only_the_controllers_that_are_named_run()
    {
        await using var cluster = await TestCluster.StartAsync(new() { Controllers = ["deployment"] }, Stop);

        await cluster.ApplyAsync(Deployment, Stop);

        await UntilAsync("there is a ReplicaSet", async () => (await cluster.Client.AppsV1.ListNamespacedReplicaSetAsync("default", cancellationToken: Stop)).Items.Count == 1);
        Assert.Empty((await cluster.Client.CoreV1.ListNamespacedServiceAccountAsync("default", cancellationToken: Stop)).Items);
    }

    [Fact]
    public async Task A_CronJob_is_due_when_the_clock_says_so()
    {
        await using var cluster = await TestCluster.StartAsync(cancellationToken: Stop);
        var due = cluster.Clock.GetUtcNow().AddHours(5);
        await cluster.ApplyAsync($$"""
            apiVersion: batch/v1
            kind: CronJob
            metadata: {name: nightly}
            spec: {schedule: '0 {{due.Hour}} * * *', timeZone: UTC, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: job}] } } } } }
            """, Stop);

        cluster.Clock.Advance(TimeSpan.FromHours(5));

        IList<V1Job> jobs = [];
        await UntilAsync("there is a Job", async () => (jobs = (await cluster.Client.BatchV1.ListNamespacedJobAsync("default", cancellationToken: Stop)).Items).Count > 0);
        Assert.True(jobs[0].Metadata.CreationTimestamp >= due.UtcDateTime.AddSeconds(-1));
    }

    [Fact]
    public async Task Three_servers_serve_while_one_of_them_runs()
    {
        using var deadline = Eventually.Deadline();
        await using var cluster = await TestCluster.StartAsync(ApiOnly with { Servers = 3 }, Stop);
        await cluster.Client.CreateAsync("a");
        await using var watch = await cluster.Client.WatchAsync(deadline.Token);

        for (var round = 0; round < 3; round++)
        {
            await Task.WhenAll(cluster.StopServerAsync(round), cluster.StopServerAsync((round + 1) % 3));
            await cluster.Client.SetAsync("a", $"{round}");
            await Task.WhenAll(cluster.StartServerAsync(round, Stop), cluster.StartServerAsync((round + 1) % 3, Stop));
            Assert.All(await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => cluster.Client.ValueAsync("a"))), value => Assert.Equal($"{round}", value));
        }

        while (await watch.MoveNextAsync())
        {
            // Until its server was stopped.
        }

        await Task.WhenAll(Enumerable.Range(0, 3).Select(cluster.StopServerAsync));
        await Assert.ThrowsAsync<HttpRequestException>(() => cluster.Client.ValueAsync("a"));
    }

    private static TempDirectory FolderOf(params (string Name, string Text)[] files)
    {
        var folder = new TempDirectory();
        foreach (var (name, text) in files)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(folder[name])!);
            File.WriteAllText(folder[name], text);
        }

        return folder;
    }

    /// <summary>For one address only: other tests run in the same process.</summary>
    private sealed class DeadProxy(Uri target) : IWebProxy
    {
        public ICredentials? Credentials { get; set; }

        public Uri GetProxy(Uri destination) => new("http://127.0.0.1:1");

        public bool IsBypassed(Uri host) => host.Port != target.Port;
    }
}
