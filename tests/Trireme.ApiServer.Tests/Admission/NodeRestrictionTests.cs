using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

/// <summary>What the agent of node <c>a</c> may write, and what would let it out of its machine.</summary>
public sealed class NodeRestrictionTests
{
    private const string Pods = "/api/v1/namespaces/default/pods";
    private const string Nodes = "/api/v1/nodes";

    [Theory]
    [InlineData("""{"serviceAccountName":"admin"}""", "serviceaccounts")]
    [InlineData("""{"imagePullSecrets":[{"name":"s"}]}""", "secrets")]
    [InlineData("""{"containers":[{"name":"c","image":"i","env":[{"name":"A","valueFrom":{"secretKeyRef":{"name":"s","key":"k"}}}]}]}""", "secrets")]
    [InlineData("""{"initContainers":[{"name":"i","image":"i","envFrom":[{"secretRef":{"name":"s"}}]}]}""", "secrets")]
    [InlineData("""{"containers":[{"name":"c","image":"i","envFrom":[{"configMapRef":{"name":"m"}}]}]}""", "configmaps")]
    [InlineData("""{"volumes":[{"name":"v","secret":{"secretName":"s"}}]}""", "secrets")]
    [InlineData("""{"volumes":[{"name":"v","configMap":{"name":"m"}}]}""", "configmaps")]
    [InlineData("""{"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"c"}}]}""", "persistentvolumeclaims")]
    [InlineData("""{"volumes":[{"name":"v","projected":{"sources":[{"secret":{"name":"s"}}]}}]}""", "secrets")]
    [InlineData("""{"volumes":[{"name":"v","projected":{"sources":[{"serviceAccountToken":{"path":"t"}}]}}]}""", "projected")]
    [InlineData("""{"volumes":[{"name":"v","csi":{"driver":"d"}}]}""", "csi")]
    [InlineData("""{"volumes":[{"name":"v","cephfs":{"monitors":["m"],"secretRef":{"name":"s"}}}]}""", "secrets")]
    [InlineData("""{"resourceClaims":[{"name":"r","resourceClaimName":"c"}]}""", "resourceclaims")]
    [InlineData("""{"resourceClaims":[{"name":"r","resourceClaimTemplateName":"t"}]}""", "resourceclaims")]
    public async Task A_mirror_pod_names_nothing_of_the_API(string spec, string what)
    {
        await using var api = await WithNodeAsync();
        var refused = (await api.PostAsync(Pods, await MirrorAsync(api, spec))).Demand(403);
        Assert.Contains("a mirror pod may not reference", refused.Message, StringComparison.Ordinal);
        Assert.Contains(what, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_static_pod_is_shown_by_its_own_node_alone()
    {
        await using var api = await WithNodeAsync();
        var local = """{"volumes":[{"name":"h","hostPath":{"path":"/tmp"}},{"name":"e","emptyDir":{}},{"name":"d","projected":{"sources":[{"downwardAPI":{"items":[]}}]}}]}""";
        var mirror = await MirrorAsync(api, local);
        (await api.PostAsync(Pods, mirror)).Demand(201);
        (await api.PostAsync(Pods, mirror.Replace("kubernetes.io/config.mirror", "other", StringComparison.Ordinal))).Demand(403);
        (await api.PostAsync(Pods, mirror.Replace("\"nodeName\":\"a\"", "\"nodeName\":\"b\"", StringComparison.Ordinal))).Demand(403);
        (await api.PostAsync(Pods, mirror.Replace("\"controller\":true", "\"controller\":false", StringComparison.Ordinal))).Demand(403);
        (await api.PostAsync(Pods, mirror.Replace("\"uid\":\"", "\"uid\":\"x", StringComparison.Ordinal))).Demand(403);
        api.User = Node("b");
        (await api.DeleteAsync(Pods + "/m")).Demand(403);
        (await api.PostAsync(Pods + "/m/eviction", """{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"m"}}""")).Demand(403);
        api.User = Node("a");
        (await api.DeleteAsync(Pods + "/m", """{"gracePeriodSeconds":0}""")).Demand(200);
    }

    [Theory]
    [InlineData("""{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Namespace","name":"gone","uid":"u"}]}}""", "ownerReferences")]
    [InlineData("""{"metadata":{"labels":{"node-restriction.kubernetes.io/trusted":"yes"}}}""", "node-restriction.kubernetes.io/trusted")]
    [InlineData("""{"metadata":{"labels":{"team.node-restriction.kubernetes.io/kept":null}}}""", "team.node-restriction.kubernetes.io/kept")]
    [InlineData("""{"metadata":{"labels":{"kubernetes.io/hostname":"b"}}}""", "kubernetes.io/hostname")]
    [InlineData("""{"metadata":{"labels":{"node-role.kubernetes.io/control-plane":""}}}""", "node-role.kubernetes.io/control-plane")]
    [InlineData("""{"metadata":{"labels":{"x.k8s.io/y":"z"}}}""", "x.k8s.io/y")]
    [InlineData("""{"spec":{"taints":null}}""", "taints")]
    [InlineData("""{"spec":{"podCIDR":"10.244.9.0/24","podCIDRs":["10.244.9.0/24"]}}""", "podCIDR")]
    public async Task A_node_does_not_change_what_decides_about_its_pods(string change, string what)
    {
        await using var api = await WithNodeAsync();
        var refused = (await api.MergeAsync(Nodes + "/a", change)).Demand(403);
        Assert.Contains(what, refused.Message, StringComparison.Ordinal);
        (await api.MergeAsync(Nodes + "/a", """{"metadata":{"labels":{"topology.kubernetes.io/zone":"z","node.kubernetes.io/x":"y","example.com/rack":"1"}}}""")).Demand(200);
    }

    [Theory]
    [InlineData("trireme.dev/last-evacuation")]
    [InlineData("trireme.dev/cordoned-for")]
    public async Task A_node_neither_writes_nor_removes_the_records_that_hold_up_other_nodes(string name)
    {
        await using var api = await WithNodeAsync();
        string With(string value) => $$"""{"metadata":{"annotations":{"{{name}}":{{value}} } } }""";
        (await api.MergeAsync(Nodes + "/a", With("\"x\""))).Demand(403);
        (await api.MergeAsync(Nodes + "/a/status", With("\"x\""))).Demand(403);
        api.User = Node("b");
        (await api.PostAsync(Nodes, $$"""{"metadata":{"name":"b","annotations":{"{{name}}":"x"} } }""")).Demand(403);
        api.User = new UserInfo("system:kube-controller-manager");
        (await api.MergeAsync(Nodes + "/a", With("\"x\""))).Demand(200);

        api.User = Node("a");
        (await api.MergeAsync(Nodes + "/a", With("null"))).Demand(403);
        (await api.MergeAsync(Nodes + "/a/status", """{"metadata":{"annotations":{"other":"y"}}}""")).Demand(200);
    }

    // A kubelet reads again after a conflict, and not after a refusal.
    [Fact]
    public async Task A_status_from_before_an_evacuation_is_a_conflict_and_passes_once_it_is_read_again()
    {
        await using var api = await WithNodeAsync();
        var stale = (await api.GetAsync(Nodes + "/a")).Body.GetRawText();
        api.User = new UserInfo("system:kube-controller-manager");
        (await api.MergeAsync(Nodes + "/a", """{"metadata":{"annotations":{"trireme.dev/last-evacuation":"x"}}}""")).Demand(200);

        api.User = Node("a");
        (await api.PutAsync(Nodes + "/a/status", stale)).Demand(409);
        (await api.PutAsync(Nodes + "/a/status", (await api.GetAsync(Nodes + "/a")).Body.GetRawText())).Demand(200);
    }

    [Theory]
    [InlineData("""{"metadata":{"name":"b","ownerReferences":[{"apiVersion":"v1","kind":"Namespace","name":"gone","uid":"u"}]}}""")]
    [InlineData("""{"metadata":{"name":"b","labels":{"node-restriction.kubernetes.io/trusted":"yes"}}}""")]
    [InlineData("""{"metadata":{"name":"b","labels":{"node-role.kubernetes.io/control-plane":""}}}""")]
    [InlineData("""{"metadata":{"name":"b"},"spec":{"podCIDR":"10.244.9.0/24"}}""")]
    [InlineData("""{"metadata":{"name":"c"}}""")]
    public async Task A_node_that_registers_gives_itself_nothing_either(string node)
    {
        await using var api = await WithNodeAsync();
        api.User = Node("b");
        (await api.PostAsync(Nodes, node)).Demand(403);
        (await api.PostAsync(Nodes, """{"metadata":{"name":"b","labels":{"kubernetes.io/hostname":"b"}},"spec":{"taints":[{"key":"own","effect":"NoSchedule"}]}}""")).Demand(201);
        (await api.DeleteAsync(Nodes + "/b")).Demand(403);
    }

    [Fact]
    public async Task The_status_of_a_pod_is_written_by_its_node_and_gives_it_no_claims()
    {
        await using var api = await WithNodeAsync();
        api.User = new UserInfo("admin", UserInfo.SystemMasters);
        (await api.PostAsync(Pods, """{"metadata":{"name":"p"},"spec":{"nodeName":"a","containers":[{"name":"c","image":"i"}]}}""")).Demand(201);
        api.User = Node("a");
        (await api.MergeAsync(Pods + "/p/status", """{"status":{"phase":"Running"}}""")).Demand(200);
        (await api.MergeAsync(Pods + "/p/status", """{"metadata":{"labels":{"app":"web"}}}""")).Demand(403);
        (await api.MergeAsync(Pods + "/p/status", """{"status":{"resourceClaimStatuses":[{"name":"r","resourceClaimName":"theirs"}]}}""")).Demand(403);
        (await api.MergeAsync(Pods + "/p/ephemeralcontainers", """{"spec":{"ephemeralContainers":[{"name":"e","image":"i"}]}}""")).Demand(403);
        (await api.MergeAsync(Pods + "/p", """{"metadata":{"labels":{"app":"web"}}}""")).Demand(403);
        api.User = Node("b");
        (await api.MergeAsync(Pods + "/p/status", """{"status":{"phase":"Failed"}}""")).Demand(403);
    }

    [Fact]
    public async Task Leases_driver_lists_and_slices_belong_to_the_node_of_their_name()
    {
        await using var api = await WithNodeAsync();
        const string Leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
        const string CsiNodes = "/apis/storage.k8s.io/v1/csinodes";
        const string Slices = "/apis/resource.k8s.io/v1/resourceslices";
        static string Slice(string node) => $$$"""{"metadata":{"name":"s-{{{node}}}"},"spec":{"driver":"d.example.com","nodeName":"{{{node}}}","pool":{"name":"p","generation":1,"resourceSliceCount":1} } }""";
        (await api.PostAsync(Leases, """{"metadata":{"name":"a"}}""")).Demand(201);
        (await api.PostAsync(Leases, """{"metadata":{"name":"b"}}""")).Demand(403);
        (await api.PostAsync(Leases, """{"metadata":{"name":"a.fencing.trireme.dev"}}""")).Demand(201);
        (await api.PostAsync(Leases, """{"metadata":{"name":"b.fencing.trireme.dev"}}""")).Demand(403);
        (await api.PostAsync(CsiNodes, """{"metadata":{"name":"a"},"spec":{"drivers":[]}}""")).Demand(201);
        (await api.PostAsync(CsiNodes, """{"metadata":{"name":"b"},"spec":{"drivers":[]}}""")).Demand(403);
        (await api.PostAsync(Slices, Slice("a"))).Demand(201);
        (await api.PostAsync(Slices, Slice("b"))).Demand(403);
        api.User = Node("b");
        (await api.DeleteAsync(Slices + "/s-a")).Demand(403);
    }

    [Fact]
    public async Task Of_a_claim_a_node_reports_the_size_and_nothing_else()
    {
        await using var api = await WithNodeAsync();
        const string Claim = "/api/v1/namespaces/default/persistentvolumeclaims/c";
        api.User = new UserInfo("admin", UserInfo.SystemMasters);
        (await api.PostAsync(
            "/api/v1/namespaces/default/persistentvolumeclaims",
            """{"metadata":{"name":"c"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}""")).Demand(201);
        api.User = Node("a");
        (await api.MergeAsync(Claim + "/status", """{"status":{"capacity":{"storage":"1Gi"}}}""")).Demand(200);
        (await api.MergeAsync(Claim + "/status", """{"status":{"phase":"Bound"}}""")).Demand(403);
        (await api.MergeAsync(Claim + "/status", """{"metadata":{"labels":{"a":"b"}}}""")).Demand(403);
    }

    [Fact]
    public async Task A_node_makes_volumes_on_itself_for_claims_that_it_was_selected_for_and_removes_no_others()
    {
        await using var api = await WithNodeAsync();
        const string Claims = "/api/v1/namespaces/default/persistentvolumeclaims";
        const string Volumes = "/api/v1/persistentvolumes";
        api.User = new UserInfo("admin", UserInfo.SystemMasters);
        async Task<PersistentVolumeClaim> ClaimAsync(string name, string node) => ModelJson.Read<PersistentVolumeClaim>(System.Text.Encoding.UTF8.GetBytes((await api.PostAsync(Claims, $$"""
            {"metadata":{"name":"{{name}}","annotations":{"volume.kubernetes.io/selected-node":"{{node}}","volume.kubernetes.io/storage-provisioner":"trireme.dev/local"} },
             "spec":{"accessModes":["ReadWriteOnce"],"storageClassName":"local","resources":{"requests":{"storage":"1Gi"} } } }
            """)).Demand(201).Body.GetRawText()));
        var (own, other) = (await ClaimAsync("own", "a"), await ClaimAsync("other", "b"));
        (await api.PostAsync(Volumes, Json(LocalVolumes.Make(other, "b", "/d", "Delete")))).Demand(201);
        api.User = Node("a");

        // That of another node; one elsewhere; one that labels, sizes or claims more than was asked for.
        (await api.PostAsync(Volumes, Json(LocalVolumes.Make(other, "a", "/d", "Delete")))).Demand(403);
        (await api.PostAsync(Volumes, Json(LocalVolumes.Make(own, "b", "/d", "Delete")))).Demand(403);
        foreach (var change in new Action<PersistentVolume>[]
        {
            v => v.Metadata.Labels = new() { ["app"] = "db" },
            v => v.Metadata.Name = "free",
            v => v.Spec!.ClaimRef = null,
            v => v.Spec!.ClaimRef!.Name = "other",
            v => v.Spec!.Capacity!["storage"] = "9Ti",
            v => v.Spec!.NodeAffinity!.Required!.NodeSelectorTerms!.Add(new NodeSelectorTerm { MatchExpressions = [new NodeSelectorRequirement { Key = "x", Operator = "Exists" }] }),
            v => (v.Spec!.Local, v.Spec.HostPath) = (null, new HostPathVolumeSource { Path = "/" }),
        })
        {
            var volume = LocalVolumes.Make(own, "a", "/d", "Delete");
            change(volume);
            (await api.PostAsync(Volumes, Json(volume))).Demand(403);
        }

        (await api.PostAsync(Volumes, Json(LocalVolumes.Make(own, "a", "/d", "Delete")))).Demand(201);
        (await api.MergeAsync($"{Volumes}/pvc-{own.Metadata.Uid}", """{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}""")).Demand(403);
        (await api.DeleteAsync($"{Volumes}/pvc-{other.Metadata.Uid}")).Demand(403);
        (await api.DeleteAsync($"{Volumes}/pvc-{own.Metadata.Uid}")).Demand(200);

        // A choice that it cannot follow is given back, and nothing else is changed with it.
        (await api.MergeAsync(Claims + "/other", """{"metadata":{"annotations":{"volume.kubernetes.io/selected-node":null}}}""")).Demand(403);
        (await api.MergeAsync(Claims + "/own", """{"metadata":{"annotations":{"volume.kubernetes.io/selected-node":"b"}}}""")).Demand(403);
        (await api.MergeAsync(Claims + "/own", """{"metadata":{"annotations":{"volume.kubernetes.io/selected-node":null},"finalizers":null}}""")).Demand(403);
        (await api.MergeAsync(Claims + "/own", """{"metadata":{"annotations":{"volume.kubernetes.io/selected-node":null}}}""")).Demand(200);

        static string Json(PersistentVolume volume) => System.Text.Encoding.UTF8.GetString(ModelJson.ToUtf8(volume));
    }

    [Fact]
    public async Task A_node_writes_no_event_in_the_name_of_another()
    {
        const string Events = "/api/v1/namespaces/default/events";
        const string NewEvents = "/apis/events.k8s.io/v1/namespaces/default/events";
        await using var api = await WithNodeAsync();

        (await api.PostAsync(Events, From("b"))).Demand(403);
        (await api.PostAsync(Events, From("a"))).Demand(201);
        (await api.MergeAsync(Events + "/e", """{"count":2}""")).Demand(200);
        (await api.MergeAsync(Events + "/e", """{"source":{"host":"b"}}""")).Demand(403);

        api.User = Node("b");
        (await api.MergeAsync(Events + "/e", """{"message":"other"}""")).Demand(403);
        (await api.MergeAsync(Events + "/e", """{"source":{"host":"b"}}""")).Demand(403);
        (await api.MergeAsync(NewEvents + "/e", """{"metadata":{"labels":{"a":"b"}}}""")).Demand(403);

        static string From(string host) =>
            $$"""{"metadata":{"name":"e"},"source":{"host":"{{host}}"},"involvedObject":{"kind":"Pod","namespace":"default","name":"p"} }""";
    }

    private static UserInfo Node(string name) => new($"system:node:{name}", UserInfo.NodesGroup);

    /// <summary>An API that knows node <c>a</c>, spoken to by that node.</summary>
    private static async Task<RegistryHarness> WithNodeAsync()
    {
        var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync("/api/v1/namespaces", """{"metadata":{"name":"kube-node-lease"}}""")).Demand(201);
        (await api.PostAsync(
            Nodes, """{"metadata":{"name":"a","labels":{"team.node-restriction.kubernetes.io/kept":"yes"}},"spec":{"taints":[{"key":"dedicated","effect":"NoSchedule"}]}}""")).Demand(201);
        api.User = Node("a");
        return api;
    }

    private static async Task<string> MirrorAsync(RegistryHarness api, string spec)
    {
        var uid = (await api.GetAsync(Nodes + "/a")).Text("metadata.uid");
        var containers = spec.Contains("\"containers\"", StringComparison.Ordinal) ? "" : "\"containers\":[{\"name\":\"c\",\"image\":\"i\"}],";
        return $$"""
            {"metadata":{"name":"m","annotations":{"kubernetes.io/config.mirror":"x"},
             "ownerReferences":[{"apiVersion":"v1","kind":"Node","name":"a","uid":"{{uid}}","controller":true}]},
             "spec":{"nodeName":"a",{{containers}}{{spec[1..]}} }
            """;
    }
}
