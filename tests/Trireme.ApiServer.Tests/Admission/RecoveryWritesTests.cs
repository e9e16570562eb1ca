using System.Net;
using System.Text;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.ApiServer.Tests.Registry;
using Trireme.Component.Certificates;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class RecoveryWritesTests
{
    private const string Admission = "/apis/admissionregistration.k8s.io/v1/";
    private const string Everything = "[{apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*/*']}]";
    private const string Leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
    private const string Slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
    private const string Pods = "/api/v1/namespaces/default/pods";
    private const string Node = "/api/v1/nodes/one";

    private static readonly UserInfo s_node = new("system:node:one", UserInfo.NodesGroup);
    private static readonly UserInfo s_controllers = new(ClusterIdentities.ControllerManager);

    // A webhook that is never called cannot delay a write, however slow or silent it is.
    [Theory]
    [InlineData("validating", "Fail")]
    [InlineData("validating", "Ignore")]
    [InlineData("mutating", "Fail")]
    [InlineData("mutating", "Ignore")]
    public async Task A_catch_all_webhook_sees_everything_but_a_cold_start(string kind, string failurePolicy)
    {
        var calls = 0;
        await using var api = await ClusterAsync();
        await using var hook = OutsideServer.Reviewing(
            (_, _) =>
            {
                Interlocked.Increment(ref calls);
                return "allowed: false";
            }
        );
        await ConfigureAsync(api, kind + "webhookconfigurations", Webhooks(hook, failurePolicy));

        await ColdStartAsync(api);
        Assert.Equal(0, calls);
        await AssertNoBypassAsync(api);
    }

    [Fact]
    public async Task A_deny_all_policy_and_a_quota_do_not_stop_a_cold_start()
    {
        const string Quota = "{metadata: {name: q}, spec: {hard: {count/leases.coordination.k8s.io: '0'}}}";
        await using var api = await ClusterAsync();
        (await api.MakeAsync("/api/v1/namespaces/kube-system/resourcequotas", Quota)).Demand();
        await ConfigureAsync(
            api,
            "validatingadmissionpolicies",
            $"spec: {{matchConstraints: {{resourceRules: {Everything}}}, validations: [{{expression: 'false'}}]}}"
        );
        await ConfigureAsync(
            api,
            "validatingadmissionpolicybindings",
            "spec: {policyName: c, validationActions: [Deny]}"
        );

        await ColdStartAsync(api);
        await AssertNoBypassAsync(api);
    }

    [Fact]
    public async Task Neither_a_user_agent_nor_impersonation_bypasses_admission()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        await using var hook = OutsideServer.Reviewing((_, _) => "allowed: false");
        var host = await harness.StartAsync(store);
        using var admin = harness.Client(host, "kubernetes-admin", ClusterIdentities.Administrators);
        using var other = harness.Admin(host);
        Assert.Equal(
            HttpStatusCode.Created,
            await PostAsync(admin, Admission + "validatingwebhookconfigurations", Webhooks(hook, "Fail"))
        );
        await admin.GetStringAsync(
            Admission + "validatingwebhookconfigurations",
            TestContext.Current.CancellationToken
        );

        Assert.Equal(HttpStatusCode.BadRequest, await PostAsync(admin, Leases));
        admin.DefaultRequestHeaders.Add("User-Agent", "trireme-cluster/1");
        other.DefaultRequestHeaders.Add("User-Agent", "trireme-cluster/1");
        Assert.Equal(HttpStatusCode.Created, await PostAsync(admin, Leases));
        Assert.Equal(HttpStatusCode.BadRequest, await PostAsync(admin, "/api/v1/namespaces/default/secrets"));
        Assert.Equal(HttpStatusCode.BadRequest, await PostAsync(other, Leases));
        admin.DefaultRequestHeaders.Remove("User-Agent");
        admin.DefaultRequestHeaders.Add("User-Agent", "trireme-storage-agent/1");
        Assert.Equal(HttpStatusCode.Created, await PostAsync(admin, Leases));
        Assert.Equal(HttpStatusCode.BadRequest, await PostAsync(admin, "/api/v1/namespaces/default/secrets"));
        other.DefaultRequestHeaders.Add("Impersonate-User", ClusterIdentities.Scheduler);
        Assert.Equal(HttpStatusCode.BadRequest, await PostAsync(other, Leases));

        static async Task<HttpStatusCode> PostAsync(HttpClient client, string path, string yaml = "")
        {
            using var body = new StringContent(
                "metadata: {generateName: x}\n" + yaml,
                Encoding.UTF8,
                "application/yaml"
            );
            using var response = await client.PostAsync(path, body, TestContext.Current.CancellationToken);
            return response.StatusCode;
        }
    }

    private static async Task ColdStartAsync(RegistryHarness api)
    {
        UserInfo[] electors =
        [
            s_controllers,
            new(ClusterIdentities.Scheduler),
            new(ClusterIdentities.Ingress),
            new("supervisor", ClusterIdentities.Supervisors),
        ];
        foreach (var user in electors)
        {
            api.User = user;
            var name = (await api.MakeAsync(Leases, "metadata: {generateName: l}")).Demand().Text("metadata.name");
            (await api.MergeAsync($"{Leases}/{name}", """{"spec":{"holderIdentity":"me"}}""")).Demand();
        }

        api.User = s_node;
        (
            await api.MakeAsync(
                "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
                "metadata: {name: one}"
            )
        ).Demand();
        (await api.MergeAsync(Node + "/status", """{"status":{"capacity":{"cpu":"1"}}}""")).Demand();
        (await api.MergeAsync(Node, """{"metadata":{"annotations":{"network.trireme.io/overlay":"x"}}}""")).Demand();
        (await api.MergeAsync(Pods + "/running/status", """{"status":{"phase":"Running"}}""")).Demand();
        (await api.DeleteAsync(Pods + "/terminating?gracePeriodSeconds=0")).Demand();

        api.User = s_controllers;
        (await api.MergeAsync(Node, """{"spec":{"taints":null}}""")).Demand();
        (await api.MakeAsync(Slices, Slice("endpointslice-controller"))).Demand();
        (await api.MakeAsync("/api/v1/namespaces/default/endpoints", "metadata: {name: hook}")).Demand();
    }

    private static async Task AssertNoBypassAsync(RegistryHarness api)
    {
        api.User = new("tenant");
        Denied(await api.MakeAsync(Leases, "metadata: {name: mine}"));
        Denied(await api.MakeAsync(Slices, Slice("endpointslice-controller")));
        Denied(await api.MergeAsync(Pods + "/running/status", """{"status":{"message":"x"}}"""));

        api.User = s_controllers;
        Denied(await api.MakeAsync(Pods, Pod("replica")));
        Denied(await api.DeleteAsync(Pods + "/running"));
        Denied(await api.MakeAsync(Slices, Slice("endpointslicemirroring-controller")));

        api.User = s_node;
        Denied(await api.MergeAsync(Node, """{"metadata":{"labels":{"trusted":"true"}}}"""));
        Denied(await api.MergeAsync(Node + "/status", """{"metadata":{"labels":{"trusted":"true"}}}"""));

        static void Denied(Answer answer) => Assert.Contains("denied", answer.Message, StringComparison.Ordinal);
    }

    private static async Task<RegistryHarness> ClusterAsync()
    {
        var api = await new RegistryHarness().WithNamespaceAsync();
        await api.WithNamespaceAsync("kube-system");
        await api.WithNamespaceAsync("kube-node-lease");
        (await api.MakeAsync("/api/v1/nodes", "metadata: {name: one}")).Demand();
        (await api.MakeAsync(Pods, Pod("running"))).Demand();
        (await api.MakeAsync(Pods, Pod("terminating"))).Demand();
        (await api.DeleteAsync(Pods + "/terminating")).Demand();
        return api;
    }

    private static string Pod(string name) =>
        $"metadata: {{name: {name}}}\nspec: {{nodeName: one, containers: [{{name: c, image: i}}]}}";

    private static string Slice(string manager) =>
        "addressType: IPv4\n"
        + $"metadata: {{generateName: s, labels: {{endpointslice.kubernetes.io/managed-by: {manager}.k8s.io}}}}";

    private static string Webhooks(OutsideServer hook, string failurePolicy) =>
        $"webhooks: [{{name: all.example.com, clientConfig: {hook.ClientConfig()}, failurePolicy: {failurePolicy}, "
        + $"sideEffects: None, admissionReviewVersions: [v1], rules: {Everything}}}]";

    private static async Task ConfigureAsync(RegistryHarness api, string resource, string yaml)
    {
        (await api.MakeAsync(Admission + resource, "metadata: {name: c}\n" + yaml)).Demand();
        await api.GetAsync(Admission + resource); // waits for the cache
    }
}
