namespace Trireme.ApiServer.Tests.Registry;

/// <summary>Small things in which writes are answered as Kubernetes answers them.</summary>
public sealed class AnswerTests
{
    private const string Core = "/api/v1/namespaces/default/";
    private const string Apply = "application/apply-patch+yaml";
    private const string Jobs = "/apis/batch/v1/namespaces/default/jobs";
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const string Pod = "spec: {restartPolicy: Never, containers: [{name: c, image: i}]}";

    private const string Things = """
        metadata: {name: things.ex.com}
        spec:
          group: ex.com
          scope: Cluster
          names: {plural: things, kind: Thing}
          versions:
          - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {a: {type: integer}}}}}
          - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object, properties: {a: {type: integer}, b: {type: integer}}}}}
        """;

    [Theory]
    [InlineData(
        "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers",
        "spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: d}, behavior: {scaleUp: {policies: []}}}", 422, "must specify at least one Policy")]
    [InlineData("/apis/networking.k8s.io/v1/namespaces/default/ingresses", "spec: {rules: []}", 422, "Invalid value: []: either")]
    [InlineData("/apis/networking.k8s.io/v1/namespaces/default/ingresses", "spec: {}", 422, "Invalid value: null: either")]
    [InlineData("/apis/coordination.k8s.io/v1/namespaces/default/leases", "spec: {renewTime: '2026-01-01T00:00:00Z'}", 400, "cannot parse \"Z\" as \".000000\"")]
    [InlineData(Jobs, "spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, " + Pod + "}}", 422, "`selector` not auto-generated")]
    [InlineData(Core + "pods", "spec: {serviceAccountName: a/b, containers: [{name: c, image: i}]}", 403, "invalid resource name \"a/b\"")]
    public async Task A_mistake_is_refused(string path, string content, int code, string why)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();

        Assert.Contains(why, (await api.MakeAsync(path, $"{{metadata: {{name: x}}, {content}}}")).Demand(code).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Core + "limitranges", "{spec: {limits: [{type: Container, max: {cpu: 2}}]}}", "metadata.name", "-")]
    [InlineData("/apis/storage.k8s.io/v1/volumeattributesclasses", "{metadata: {name: x}, driverName: d, parameters: {a: b}}", "metadata.finalizers", "kubernetes.io/vac-protection")]
    [InlineData("/api/v1/nodes", "{metadata: {name: x}, spec: {configSource: {}}}", "metadata.managedFields", "f:configSource")]
    [InlineData(
        "/apis/resource.k8s.io/v1/resourceslices",
        "{metadata: {name: x}, spec: {driver: a.b, nodeName: x, pool: {name: p, resourceSliceCount: 1}, devices: [{name: d, taints: [{key: k, effect: NoExecute}]}]}}", "spec.devices", "timeAdded")]
    public async Task The_server_adds_its_part(string path, string obj, string field, string added)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();

        Assert.Contains(added, (await api.MakeAsync(path, obj)).Demand(201).Text(field), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_last_owner_goes_with_its_last_field()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.SendAsync("PATCH", Core + "configmaps/m?fieldManager=a", "{apiVersion: v1, kind: ConfigMap, data: {x: z}}", Apply)).Demand(201);

        Assert.False((await api.SendAsync("PATCH", Core + "configmaps/m?fieldManager=a", "{apiVersion: v1, kind: ConfigMap}", Apply)).Demand(200).Has("metadata.managedFields"));
    }

    [Fact]
    public async Task The_server_owns_the_names_that_it_accepted_and_a_write_is_answered_with_what_was_stored()
    {
        await using var api = new RegistryHarness();
        Assert.DoesNotContain("f:acceptedNames", (await api.MakeAsync(Definitions, Things)).Demand(201).Text("metadata.managedFields"), StringComparison.Ordinal);
        Assert.Contains("f:acceptedNames", (await api.GetAsync(Definitions + "/things.ex.com")).Demand().Text("metadata.managedFields"), StringComparison.Ordinal);

        var made = (await api.MakeAsync("/apis/ex.com/v2/things", "{metadata: {name: t}, a: 1, b: 2}")).Demand(201);
        Assert.Equal(("ex.com/v2", true, false), (made.Text("apiVersion"), made.Has("a"), made.Has("b")));
        Assert.Contains("must be Thing", (await api.MergeAsync("/apis/ex.com/v1/things/t", """{"kind":"Other"}""")).Demand(422).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_driver_of_a_node_keeps_its_id_and_may_take_more_volumes()
    {
        const string Nodes = "/apis/storage.k8s.io/v1/csinodes";
        await using var api = new RegistryHarness();
        (await api.MakeAsync(Nodes, "{metadata: {name: x}, spec: {drivers: [{name: a.b, nodeID: one}]}}")).Demand(201);

        (await api.MergeAsync(Nodes + "/x", """{"spec":{"drivers":[{"name":"a.b","nodeID":"one","allocatable":{"count":3}}]}}""")).Demand(200);
        (await api.MergeAsync(Nodes + "/x", """{"spec":{"drivers":[{"name":"a.b","nodeID":"two"}]}}""")).Demand(422);
    }

    [Fact]
    public async Task A_patch_that_cannot_be_decoded_is_shown_and_all_faults_of_a_query_are_named()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.MakeAsync(Core + "configmaps", "{metadata: {name: m}}")).Demand(201);

        var refused = await api.SendAsync("PATCH", Core + "configmaps/m", """{"data":{"a":1}}""", "application/strategic-merge-patch+json");
        Assert.Contains("\"map[data:map[a:1]]\"", refused.Demand(422).Message, StringComparison.Ordinal);
        Assert.Equal(2, (await api.GetAsync(Core + "configmaps?resourceVersionMatch=Exact&continue=x")).Demand(422)["details.causes"].GetArrayLength());
    }
}
