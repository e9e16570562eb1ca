using System.Net;
using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Controllers.GarbageCollection;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Tests.GarbageCollection;

public sealed class GarbageCollectorTests
{
    [Fact]
    public async Task What_an_object_owned_goes_after_it_to_the_last_generation()
    {
        await using var harness = await StartAsync();
        var (deployment, replicaSet, _) = Family(harness);

        await harness.Api.DeleteAsync<Deployment>(Objects.Ns, deployment.Metadata.Name!, new DeleteRequest(PropagationPolicy: "Background"), harness.Token);

        await harness.UntilAsync(() => harness.Api.Peek<ReplicaSet>(Objects.Ns, replicaSet.Metadata.Name!) is null && harness.Api.PeekAll<Pod>().Count == 0);
    }

    [Fact]
    public async Task A_new_leader_does_not_ask_for_each_object_whose_owners_it_sees()
    {
        await using var harness = await StartAsync();
        await harness.EndTermAsync();
        var owner = harness.Api.Seed(Objects.ReplicaSet(1, "rs"));
        harness.Api.Seed(Owned(Objects.Pod("kept", node: null), owner));
        harness.Api.Seed(Owned(Objects.Pod("lost", node: null), new ReplicaSet { Metadata = new ObjectMeta { Name = "ghost", Uid = "no-such-uid" } }));
        harness.StartTerm();

        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "lost") is null, TimeSpan.FromMilliseconds(10));
        Assert.DoesNotContain(harness.Api.Requests, r => r.Key.Name == "kept");
    }

    [Fact]
    public async Task An_object_whose_owner_never_existed_goes()
    {
        await using var harness = await StartAsync();
        harness.Api.Seed(Owned(Objects.Pod("lost", node: null), new ReplicaSet { Metadata = new ObjectMeta { Name = "ghost", Uid = "no-such-uid" } }));

        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "lost") is null);
    }

    [Fact]
    public async Task An_owner_that_only_an_old_cache_does_not_show_is_not_taken_for_gone()
    {
        await using var harness = await StartAsync();
        harness.Api.Unconfirmed = true;
        harness.Api.Seed(Owned(Objects.Pod("lost", node: null), new ReplicaSet { Metadata = new ObjectMeta { Name = "ghost", Uid = "no-such-uid" } }));

        await harness.StaysAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "lost") is not null, TimeSpan.FromSeconds(5));
        harness.Api.Unconfirmed = false;
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "lost") is null);
    }

    [Fact]
    public async Task An_owner_that_was_made_anew_under_the_same_name_is_not_the_owner()
    {
        await using var harness = await StartAsync();
        var owner = harness.Api.Seed(Objects.ReplicaSet(1, "rs"));
        var old = new ReplicaSet { Metadata = new ObjectMeta { Name = "rs", Uid = "uid-of-the-one-before" } };
        harness.Api.Seed(Owned(Objects.Pod("of-old", node: null), old));
        harness.Api.Seed(Owned(Objects.Pod("of-new", node: null), owner));

        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "of-old") is null);
        await harness.StaysAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "of-new") is not null, TimeSpan.FromSeconds(5));
    }

    [Fact]
    public async Task An_object_lives_as_long_as_one_of_its_owners_does()
    {
        await using var harness = await StartAsync();
        var (a, b) = (harness.Api.Seed(Objects.ReplicaSet(1, "a")), harness.Api.Seed(Objects.ReplicaSet(1, "b")));
        var pod = Owned(Objects.Pod("shared", node: null), a);
        pod.Metadata.OwnerReferences!.Add(Reference(b, block: false));
        harness.Api.Seed(pod);
        await harness.StaysAsync(() => true, TimeSpan.FromSeconds(1));

        await harness.Api.DeleteAsync<ReplicaSet>(Objects.Ns, "a", null, harness.Token);
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "shared")!.Metadata.OwnerReferences is [{ Name: "b" }]);

        await harness.Api.DeleteAsync<ReplicaSet>(Objects.Ns, "b", null, harness.Token);
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "shared") is null);
    }

    [Fact]
    public async Task Deleting_in_the_foreground_lets_the_owner_go_last()
    {
        await using var harness = new ControllerHarness();
        var (deployment, replicaSet, pod) = Family(harness);

        // So that the first lists have them: a dependent of which no watch has told yet is neither waited for nor kept.
        await StartAsync(harness);
        await harness.StaysAsync(() => true, TimeSpan.FromSeconds(1));

        await harness.Api.DeleteAsync<Deployment>(Objects.Ns, deployment.Metadata.Name!, new DeleteRequest(PropagationPolicy: "Foreground"), harness.Token);

        await harness.UntilAsync(() =>
        {
            var owner = harness.Api.Peek<Deployment>(Objects.Ns, deployment.Metadata.Name!);
            var (middle, leaf) = (harness.Api.Peek<ReplicaSet>(Objects.Ns, replicaSet.Metadata.Name!), harness.Api.Peek<Pod>(Objects.Ns, pod.Metadata.Name!));
            Assert.True(owner is not null || (middle is null && leaf is null), "the owner went before what it owned");
            return owner is null;
        });
    }

    [Fact]
    public async Task Who_names_an_owner_in_another_namespace_does_not_hold_up_its_deletion()
    {
        await using var harness = await StartAsync();
        var owner = harness.Api.Seed(Objects.ReplicaSet(1, "rs"));
        var stranger = Owned(Objects.Pod("stranger", node: null), owner);
        stranger.Metadata.Namespace = "elsewhere";
        stranger.Metadata.Finalizers = ["example.com/never"];
        harness.Api.Seed(stranger);
        await harness.StaysAsync(() => true, TimeSpan.FromSeconds(1));

        await harness.Api.DeleteAsync<ReplicaSet>(Objects.Ns, "rs", new DeleteRequest(PropagationPolicy: "Foreground"), harness.Token);
        await harness.UntilAsync(() => harness.Api.Peek<ReplicaSet>(Objects.Ns, "rs") is null);
    }

    [Fact]
    public async Task Deleting_with_orphans_keeps_what_was_owned_and_cuts_the_tie()
    {
        await using var harness = new ControllerHarness();
        var (deployment, replicaSet, _) = Family(harness);
        await StartAsync(harness);
        await harness.StaysAsync(() => true, TimeSpan.FromSeconds(1));

        await harness.Api.DeleteAsync<Deployment>(Objects.Ns, deployment.Metadata.Name!, new DeleteRequest(PropagationPolicy: "Orphan"), harness.Token);

        await harness.UntilAsync(() => harness.Api.Peek<Deployment>(Objects.Ns, deployment.Metadata.Name!) is null);
        Assert.Empty(harness.Api.Peek<ReplicaSet>(Objects.Ns, replicaSet.Metadata.Name!)!.Metadata.OwnerReferences ?? []);
        await harness.StaysAsync(() => harness.Api.PeekAll<Pod>().Count == 1, TimeSpan.FromSeconds(5));
    }

    [Fact]
    public async Task Nothing_is_concluded_from_an_owner_of_a_kind_that_is_not_served()
    {
        await using var harness = await StartAsync();
        var pod = Objects.Pod("p", node: null);
        pod.Metadata.OwnerReferences = [new OwnerReference { ApiVersion = "example.com/v1", Kind = "Widget", Name = "w", Uid = "widget-uid" }];
        harness.Api.Seed(pod);

        await harness.StaysAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "p") is not null, TimeSpan.FromSeconds(10));
    }

    [Fact]
    public async Task A_kind_that_is_defined_is_watched_before_the_next_round_of_discovery()
    {
        await using var harness = await StartAsync();
        var began = harness.Time.GetUtcNow();
        await harness.UntilAsync(() => harness.Api.Requests.Any(r => r is { Verb: "watch", Resource: "configmaps" }), TimeSpan.FromMilliseconds(1));

        await harness.Api.CreateAsync(Widgets(served: "v1"), harness.Token);

        await harness.UntilAsync(() => harness.Api.Requests.Any(r => r is { Verb: "watch", Resource: "widgets.example.com" }), TimeSpan.FromMilliseconds(5));
        Assert.InRange((harness.Time.GetUtcNow() - began).TotalSeconds, 0, 14); // a round is 15 s
    }

    [Fact]
    public async Task A_kind_is_followed_into_another_version_when_its_own_is_no_longer_served()
    {
        await using var harness = await StartAsync();
        await harness.Api.CreateAsync(Widgets(served: "v1"), harness.Token);
        await harness.UntilAsync(() => harness.Api.Requests.Any(r => r is { Verb: "watch", Resource: "widgets.example.com" }));
        foreach (var name in (string[])["early", "late"])
        {
            var made = await SendAsync(HttpMethod.Post, "v1", null, $$$"""{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "{{{name}}}"}}""");
            var pod = Objects.Pod(name, node: null);
            pod.Metadata.OwnerReferences = [new OwnerReference { ApiVersion = "example.com/v1", Kind = "Widget", Name = name, Uid = ModelJson.Read<PartialObjectMetadata>(made).Metadata.Uid }];
            harness.Api.Seed(pod);
        }

        await harness.StaysAsync(() => harness.Api.PeekAll<Pod>().Count == 2, TimeSpan.FromSeconds(5));

        // One owner goes while nobody watches: the old version is no longer served, and the new one cannot be listed yet.
        harness.Api.Intercept = r => r is { Resource: "widgets.example.com", Verb: "list" or "watch" } ? new ApiUnavailableException("gone for now") : null;
        var change = Patch.Merge(ModelJson.ToUtf8(Widgets(served: "v2")));
        await harness.Api.PatchAsync<CustomResourceDefinition>(null, "widgets.example.com", change, null, harness.Token);
        harness.Api.CloseWatches();
        await harness.UntilAsync(() => harness.Api.Requests.Any(r => r.Resource == "apis/example.com/v2"), TimeSpan.FromMilliseconds(200));
        await SendAsync(HttpMethod.Delete, "v2", "early", "{}");
        harness.Api.Intercept = null;
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "early") is null, TimeSpan.FromMilliseconds(200), "the owner is missed in the first list");
        Assert.NotNull(harness.Api.Peek<Pod>(Objects.Ns, "late"));

        await SendAsync(HttpMethod.Delete, "v2", "late", "{}");
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "late") is null, because: "the new version is watched");

        async Task<byte[]> SendAsync(HttpMethod method, string version, string? name, string body)
        {
            var path = new ResourceInfo("example.com", version, "Widget", "widgets", Namespaced: true).Path(Objects.Ns, name);
            using var response = await harness.Api.SendAsync(method, path, Encoding.UTF8.GetBytes(body), "application/json", harness.Token);
            return await response.EnsureSuccessStatusCode().Content.ReadAsByteArrayAsync(harness.Token);
        }
    }

    [Theory]
    [InlineData("apis")]
    [InlineData("apis/apps/v1")]
    public async Task A_discovery_that_breaks_off_is_tried_again(string path)
    {
        await using var harness = await StartAsync();
        harness.Api.Intercept = r => r.Verb == "discover" && r.Resource == path ? new HttpRequestException("the response ended prematurely") : null;
        await harness.StaysAsync(() => true, TimeSpan.FromSeconds(40));

        // A kind that comes later is collected all the same.
        harness.Api.Intercept = null;
        harness.Api.Seed(Owned(new ConfigMap { Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = "lost" } }, Ghost));
        await harness.UntilAsync(() => harness.Api.Peek<ConfigMap>(Objects.Ns, "lost") is null, TimeSpan.FromMilliseconds(200));
    }

    [Fact]
    public async Task A_kind_that_cannot_be_listed_does_not_keep_the_others_from_being_collected()
    {
        await using var harness = new ControllerHarness();
        harness.Api.Intercept = r => r is { Verb: "list", Resource: "replicasets.apps" } ? new ApiUnavailableException("its server is down") : null;
        harness.Api.Seed(Owned(Objects.Pod("lost", node: null), new Deployment { Metadata = new ObjectMeta { Name = "ghost", Uid = "no-such-uid" } }));
        harness.Add(c => new GarbageCollector(c));
        await harness.StartAsync();

        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "lost") is null, TimeSpan.FromMilliseconds(200));
    }

    [Fact]
    public async Task An_object_of_the_cluster_that_names_an_owner_in_a_namespace_stays()
    {
        await using var harness = await StartAsync();
        var volume = new PersistentVolume
        {
            Metadata = new ObjectMeta { Name = "pv" },
            Spec = new PersistentVolumeSpec { AccessModes = ["ReadWriteOnce"], Capacity = new() { ["storage"] = "1Gi" }, HostPath = new HostPathVolumeSource { Path = "/srv/pv" } },
        };
        harness.Api.Seed(Owned(volume, Ghost));

        await harness.StaysAsync(() => harness.Api.Peek<PersistentVolume>(null, "pv") is not null, TimeSpan.FromSeconds(20));
    }

    [Fact]
    public async Task An_owner_in_another_namespace_does_not_count()
    {
        await using var harness = await StartAsync();
        var owner = Objects.ReplicaSet(1, "rs");
        owner.Metadata.Namespace = "elsewhere";
        owner = harness.Api.Seed(owner);
        harness.Api.Seed(Owned(Objects.Pod("stranger", node: null), owner));

        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "stranger") is null);
    }

    [Fact]
    public async Task A_reference_with_the_uid_of_another_kind_does_not_take_that_object_from_others()
    {
        await using var harness = await StartAsync();
        var wrong = new Deployment { Metadata = new ObjectMeta { Name = "rs", Uid = "real-uid" } };
        harness.Api.Seed(Owned(Objects.Pod("wrong", node: null), wrong));
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "wrong") is null);

        // Made while its informer is not looking, so that only a live look can tell that it is there.
        harness.Api.Intercept = r => r is { Resource: "replicasets.apps", Verb: "list" or "watch" } ? new ApiUnavailableException("gone for now") : null;
        harness.Api.CloseWatches();
        var real = Objects.ReplicaSet(1, "rs");
        real.Metadata.Uid = "real-uid";
        harness.Api.Seed(real);
        harness.Api.Seed(Owned(Objects.Pod("right", node: null), real));
        await harness.StaysAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "right") is not null, TimeSpan.FromSeconds(20));
    }

    [Fact]
    public async Task An_owner_that_goes_before_its_informer_has_shown_it_takes_its_dependents_along()
    {
        await using var harness = await StartAsync();
        harness.Api.Intercept = r => r is { Resource: "replicasets.apps", Verb: "list" or "watch" } ? new ApiUnavailableException("gone for now") : null;
        harness.Api.CloseWatches();
        var owner = harness.Api.Seed(Objects.ReplicaSet(1, "rs"));
        harness.Api.Seed(Owned(Objects.Pod("p", node: null), owner));
        await harness.StaysAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "p") is not null, TimeSpan.FromSeconds(10));

        harness.Api.Remove<ReplicaSet>(Objects.Ns, "rs");
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "p") is null, TimeSpan.FromMilliseconds(200));
    }

    [Fact]
    public async Task Nothing_is_concluded_from_an_answer_that_does_not_name_the_object()
    {
        await using var harness = await StartAsync();
        harness.Api.Intercept = r => r is { Verb: "get", Resource: "replicasets.apps" }
            ? new ApiException(HttpStatusCode.NotFound, new Status { Kind = "Status", Code = 404, Reason = "NotFound", Message = "the server could not find the requested resource" })
            : null;
        harness.Api.Seed(Owned(Objects.Pod("p", node: null), Ghost));

        await harness.StaysAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "p") is not null, TimeSpan.FromSeconds(10));
        harness.Api.Intercept = null;
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "p") is null, TimeSpan.FromMilliseconds(200));
    }

    [Fact]
    public async Task In_a_second_term_collecting_goes_on()
    {
        await using var harness = await StartAsync();
        await harness.EndTermAsync();
        harness.Api.Seed(Owned(Objects.Pod("lost", node: null), Ghost));
        harness.StartTerm();

        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "lost") is null);
    }

    [Fact]
    public void The_graph_forgets_a_virtual_owner_with_its_last_dependent()
    {
        var graph = new OwnerGraph();
        var meta = new ObjectMeta { Name = "p", Uid = "p", OwnerReferences = [new OwnerReference { Kind = "X", Name = "o", Uid = "o" }] };
        var location = new ObjectLocation(Pod.Resource, new NamespacedName("ns", "p"));
        Assert.Contains("o", graph.Put(location, meta, (_, ns) => new ObjectLocation(null, new NamespacedName(ns, "o"))));
        Assert.True(graph.Find("o")!.IsVirtual);

        graph.Remove("p");

        Assert.Equal(0, graph.Count);
    }

    private static ReplicaSet Ghost => new() { Metadata = new ObjectMeta { Name = "ghost", Uid = "no-such-uid" } };

    private static CustomResourceDefinition Widgets(string served)
    {
        var widgets = ModelJson.Read<CustomResourceDefinition>("""
            {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "widgets.example.com"},
             "spec": {"group": "example.com", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
                      "versions": [{"name": "v1", "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}},
                                   {"name": "v2", "storage": false, "schema": {"openAPIV3Schema": {"type": "object"}}}]}}
            """u8);
        widgets.Spec!.Versions!.ForEach(version => version.Served = version.Name == served);
        return widgets;
    }

    private static (Deployment, ReplicaSet, Pod) Family(ControllerHarness harness)
    {
        var deployment = harness.Api.Seed(Objects.Deployment(1));
        var replicaSet = harness.Api.Seed(Owned(Objects.ReplicaSet(1, "web-1"), deployment));
        var pod = harness.Api.Seed(Owned(Objects.Pod("web-1-a", node: null), replicaSet));
        return (deployment, replicaSet, pod);
    }

    private static T Owned<T>(T obj, IKubernetesObject owner)
        where T : IKubernetesObject
    {
        obj.Metadata.OwnerReferences = [Reference(owner, block: true)];
        return obj;
    }

    private static OwnerReference Reference(IKubernetesObject owner, bool block)
    {
        var reference = OwnerReferences.ToController(owner);
        reference.BlockOwnerDeletion = block;
        reference.Controller = block;
        return reference;
    }

    private static Task<ControllerHarness> StartAsync() => StartAsync(new ControllerHarness());

    private static async Task<ControllerHarness> StartAsync(ControllerHarness harness)
    {
        harness.Add(c => new GarbageCollector(c));
        await harness.StartAsync();
        return harness;
    }
}
