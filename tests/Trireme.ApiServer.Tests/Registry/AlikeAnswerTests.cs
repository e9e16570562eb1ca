using System.Net;
using System.Text;
using Trireme.Client;

namespace Trireme.ApiServer.Tests.Registry;

/// <summary>Pages, media types and odd changes are answered as Kubernetes answers them.</summary>
public sealed class AlikeAnswerTests
{
    private const string Maps = "/api/v1/namespaces/default/configmaps";
    private const string Pods = "/api/v1/namespaces/default/pods";
    private const string Strategic = "application/strategic-merge-patch+json";
    private const string Meta = "application/json;g=meta.k8s.io;";

    [Fact]
    public async Task A_pod_keeps_its_priority_when_an_update_leaves_it_out()
    {
        await using var api = await WithPodAsync();

        var kept = (await api.MergeAsync(Pods + "/p", """{"spec":{"priority":null,"preemptionPolicy":null}}""")).Demand();

        Assert.Equal(("0", "PreemptLowerPriority"), (kept.Text("spec.priority"), kept.Text("spec.preemptionPolicy")));
        Assert.Contains("\n- \"Priority\": 0,\n+ \"Priority\": 5,\n", (await api.MergeAsync(Pods + "/p", """{"spec":{"priority":5}}""")).Demand(422).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "/apis/batch/v1/namespaces/default/jobs",
        "{metadata: {name: '-x'}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}",
        "metadata.name spec.template.labels")]
    [InlineData(
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        "{metadata: {name: as.ex.com}, spec: {group: ex.com, scope: Cluster, names: {plural: as, kind: A}, versions: [{served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}",
        "spec.versions[0].name")]
    public async Task A_wrong_name_is_not_blamed_on_what_the_server_makes_of_it(string path, string yaml, string fields)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();

        var refused = (await api.MakeAsync(path, yaml)).Demand(422);

        Assert.Equal(fields.Split(' '), refused["details.causes"].EnumerateArray().Select(cause => cause.GetProperty("field").GetString()).Distinct().Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task The_name_of_a_class_of_devices_is_measured_in_bytes()
    {
        await using var api = new RegistryHarness();

        var refused = (await api.MakeAsync("/apis/resource.k8s.io/v1/deviceclasses", $"{{metadata: {{name: {new string('a', 254)}}}, spec: {{}}}}")).Demand(422);

        Assert.EndsWith("must be no more than 253 bytes", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_older_field_of_a_pods_address_counts()
    {
        await using var api = await WithPodAsync();

        var pod = (await api.MergeAsync(Pods + "/p/status", """{"status":{"podIP":"10.0.0.1","podIPs":[{"ip":"10.0.0.2"}]}}""")).Demand();

        Assert.Equal("""[{"ip":"10.0.0.1"}]""", pod.Text("status.podIPs"));
    }

    [Fact]
    public async Task A_patch_for_another_object_of_the_name_is_invalid_and_a_conflict_to_our_client()
    {
        await using var api = await WithMapsAsync();

        var refused = (await api.MergeAsync(Maps + "/a", """{"metadata":{"uid":"other"},"data":{"k":"new"}}""")).Demand(422);
        var invalid = (await api.MergeAsync(Maps + "/a", """{"data":{"/":""}}""")).Demand(422);

        Assert.Equal((true, false), (IsConflict(refused), IsConflict(invalid)));
        Assert.Equal("v", (await api.GetAsync(Maps + "/a")).Text("data.k"));

        static bool IsConflict(Answer answer) => ApiException.From((HttpStatusCode)answer.Code, Encoding.UTF8.GetBytes(answer.Body.GetRawText())).IsConflict;
    }

    [Fact]
    public async Task A_limit_holds_in_a_deletion_and_not_in_a_list_of_any_state()
    {
        await using var api = await WithMapsAsync();

        Assert.Equal(["a"], Names(await api.GetAsync(Maps + "?limit=1")));
        Assert.Equal(["a", "b", "c"], Names(await api.GetAsync(Maps + "?limit=1&resourceVersion=0")));
        Assert.Equal(["a"], Names(await api.DeleteAsync(Maps + "?limit=1&resourceVersion=0&dryRun=All")));
        var first = await api.DeleteAsync(Maps + "?limit=1&dryRun=All");
        Assert.Equal(["b"], Names(await api.DeleteAsync($"{Maps}?limit=1&continue={Uri.EscapeDataString(first.Text("metadata.continue"))}")));
        Assert.Equal(["a", "c"], Names(await api.GetAsync(Maps)));

        static IEnumerable<string> Names(Answer list) => list.Demand()["items"].EnumerateArray().Select(item => item.GetProperty("metadata").GetProperty("name").ToString());
    }

    [Theory]
    [InlineData("/a", Meta + "as=Table;v=v1beta1", 200, "rows.0.object.apiVersion", "meta.k8s.io/v1beta1")]
    [InlineData("", Meta + "as=Table;v=v1beta1", 200, "apiVersion", "meta.k8s.io/v1beta1")]
    [InlineData("", Meta + "as=Table;v=v1," + Meta + "as=Table;v=v1beta1", 200, "apiVersion", "meta.k8s.io/v1")]
    [InlineData("", Meta + "as=PartialObjectMetadata;v=v1", 406, "message", "you requested PartialObjectMetadata, but the requested object is a list (*core.ConfigMapList)")]
    [InlineData("/a", Meta + "as=PartialObjectMetadataList;v=v1", 406, "reason", "NotAcceptable")]
    [InlineData("/a", "application/*", 406, "reason", "NotAcceptable")]
    [InlineData("/a", "application/*, */*", 200, "kind", "ConfigMap")]
    public async Task What_is_accepted_decides(string name, string accept, int code, string field, string value)
    {
        await using var api = await WithMapsAsync();
        api.Accept = accept;

        Assert.Equal(value, (await api.GetAsync(Maps + name)).Demand(code).Text(field));
    }

    [Theory]
    [InlineData(Strategic, """{"data":{"k":1}}""", "cannot convert int64 to string")]
    [InlineData(Strategic, """{"immutable":"yes"}""", "unrecognized type: bool")]
    [InlineData("application/merge-patch+json", """{"data":{"k":1}}""", "cannot unmarshal number")]
    [InlineData("application/merge-patch+json", """{"apiVersion":"v3"}""", "no kind \"ConfigMap\" is registered for version \"v3\"")]
    public async Task What_a_patch_makes_unreadable_is_refused(string type, string patch, string why)
    {
        await using var api = await WithMapsAsync();

        Assert.Contains(why, (await api.SendAsync("PATCH", Maps + "/a", patch, type)).Demand(422).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("hostPath: {path: /x}, flexVolume: {driver: d}", 201)]
    [InlineData("hostPath: {path: /x}, flexVolume: {}", 422)]
    [InlineData("flexVolume: {driver: d}, csi: {driver: d, volumeHandle: h}", 422)]
    public async Task A_flexVolume_may_stand_beside_an_earlier_source(string sources, int code)
    {
        await using var api = new RegistryHarness();

        (await api.MakeAsync("/api/v1/persistentvolumes", $"{{metadata: {{name: v}}, spec: {{capacity: {{storage: 1Gi}}, accessModes: [ReadWriteOnce], {sources}}}}}")).Demand(code);
    }

    private static async Task<RegistryHarness> WithPodAsync()
    {
        var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.MakeAsync(Pods, "{metadata: {name: p}, spec: {containers: [{name: c, image: i}]}}")).Demand();
        return api;
    }

    private static async Task<RegistryHarness> WithMapsAsync()
    {
        var api = await new RegistryHarness().WithNamespaceAsync();
        foreach (var name in "abc")
        {
            (await api.MakeAsync(Maps, $"{{metadata: {{name: {name}}}, data: {{k: v}}}}")).Demand();
        }

        return api;
    }
}
