using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Primitives;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Bootstrap;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Requests;

namespace Trireme.ApiServer.Tests.Authz;

public sealed class NodeAuthorizerTests
{
    private readonly FakeResourceReader _reader = new();
    private readonly NodeAuthorizer _authorizer;

    public NodeAuthorizerTests() =>
        _authorizer = new NodeAuthorizer(new NodeGraph(_reader, NullLogger<NodeGraph>.Instance), BootstrapPolicy.Embedded.NodeRules);

    [Fact]
    public void A_node_reads_its_own_storage_secret_and_no_other()
    {
        Assert.True(May("a", "get", "secrets", "kube-system", "trireme-storage-node-a"));
        Assert.True(May("a", "watch", "secrets", "kube-system", "trireme-storage-node-a"));
        Assert.False(May("a", "list", "secrets", "kube-system", ""));
        Assert.False(May("b", "watch", "secrets", "kube-system", "trireme-storage-node-a"));
        Assert.False(May("b", "get", "secrets", "kube-system", "trireme-storage-node-a"));
        Assert.False(May("a", "update", "secrets", "kube-system", "trireme-storage-node-a"));
        Assert.False(May("a", "get", "secrets", "ns", "trireme-storage-node-a"));
        Assert.False(May("cluster", "get", "secrets", "kube-system", "trireme-storage-cluster"));
    }

    [Fact]
    public void A_node_reads_what_its_own_pods_need_and_only_for_as_long()
    {
        Assert.False(May("a", "get", "secrets", "ns", "key"));
        _reader.Set(PodWithSecret("p", "a", "key"));
        Assert.True(May("a", "get", "secrets", "ns", "key"));
        Assert.True(May("a", "watch", "secrets", "ns", "key"));
        Assert.False(May("b", "get", "secrets", "ns", "key"));
        Assert.False(May("a", "list", "secrets", "ns", ""));
        Assert.False(May("a", "update", "secrets", "ns", "key"));
        _reader.Remove<Pod>("ns", "p");
        Assert.False(May("a", "get", "secrets", "ns", "key"));
    }

    [Fact]
    public void What_a_node_may_read_follows_each_change_of_a_pod_that_it_has_asked_about()
    {
        _reader.Set(PodWithSecret("p", "a", "key"));
        Assert.True(May("a", "get", "secrets", "ns", "key"));
        _reader.Set(PodWithSecret("p", "a", "other"));
        Assert.Equal((false, true), (May("a", "get", "secrets", "ns", "key"), May("a", "get", "secrets", "ns", "other")));
        _reader.Set(PodWithSecret("p", "b", "other"));
        Assert.Equal((false, true), (May("a", "get", "secrets", "ns", "other"), May("b", "get", "secrets", "ns", "other")));
    }

    [Fact]
    public void A_mirror_pod_stays_its_nodes_when_the_last_other_pod_has_gone()
    {
        var mirror = PodWithSecret("mirror", "a", "key");
        mirror.Metadata.Annotations = new() { ["kubernetes.io/config.mirror"] = "x" };
        _reader.Set(mirror);
        _reader.Set(PodWithSecret("p", "a", "key"));
        _reader.Remove<Pod>("ns", "p");
        _reader.Set(mirror);
        Assert.True(May("a", "get", "pods", "ns", "mirror"));
    }

    [Fact]
    public void Two_pods_that_need_one_object_keep_it_readable_until_both_are_gone()
    {
        _reader.Set(PodWithSecret("p", "a", "key"));
        _reader.Set(PodWithSecret("q", "a", "key"));
        _reader.Remove<Pod>("ns", "p");
        Assert.True(May("a", "get", "secrets", "ns", "key"));
        _reader.Remove<Pod>("ns", "q");
        Assert.False(May("a", "get", "secrets", "ns", "key"));
    }

    [Fact]
    public void A_volume_and_its_secrets_are_reached_through_the_claim_that_it_is_bound_to()
    {
        _reader.Set(PodWithClaim("p", "a", "data"));
        _reader.Set(Volume("pv1", "ns", "data"));
        Assert.True(May("a", "get", "persistentvolumeclaims", "ns", "data"));
        Assert.True(May("a", "get", "persistentvolumes", "", "pv1"));
        Assert.False(May("b", "get", "persistentvolumes", "", "pv1"));
        Assert.True(May("a", "get", "secrets", "ns", "mount"));
        Assert.False(May("b", "get", "secrets", "ns", "mount"));
        Assert.False(May("a", "get", "secrets", "ns", "attach"));
        _reader.Remove<PersistentVolume>(null, "pv1");
        Assert.False(May("a", "get", "persistentvolumes", "", "pv1"));
        Assert.False(May("a", "get", "secrets", "ns", "mount"));
    }

    [Fact]
    public void Somebody_elses_claim_on_a_volume_takes_nothing_from_its_owner()
    {
        _reader.Set(PodWithClaim("p", "a", "data"));
        _reader.Set(Volume("pv1", "ns", "data"));
        _reader.Set(new PersistentVolumeClaim { Metadata = new ObjectMeta { Namespace = "thief", Name = "mine" }, Spec = new PersistentVolumeClaimSpec { VolumeName = "pv1" } });
        Assert.True(May("a", "get", "persistentvolumes", "", "pv1"));
        _reader.Remove<PersistentVolumeClaim>("thief", "mine");
        Assert.True(May("a", "get", "persistentvolumes", "", "pv1"));
    }

    [Fact]
    public void A_node_sees_the_claims_that_it_makes_volumes_for_and_those_volumes()
    {
        var chosen = new Dictionary<string, string> { ["volume.kubernetes.io/selected-node"] = "a" };
        _reader.Set(new PersistentVolumeClaim { Metadata = new ObjectMeta { Namespace = "ns", Name = "c", Annotations = chosen } });
        _reader.Set(new PersistentVolume { Metadata = new ObjectMeta { Name = "v", Annotations = chosen } });
        foreach (var (resource, ns, name, verb) in new[] { ("persistentvolumeclaims", "ns", "c", "patch"), ("persistentvolumes", "", "v", "delete") })
        {
            Assert.True(May("a", verb, resource, ns, name));
            Assert.False(May("b", verb, resource, ns, name));
            Assert.False(May("a", "update", resource, ns, name));
            Assert.False(May("a", "deletecollection", resource, "", ""));
            Assert.True(Authorize("a", "watch", resource, "", "", fieldSelector: "metadata.annotations[volume.kubernetes.io/selected-node]=a").IsAllowed);
            Assert.False(Authorize("a", "watch", resource, "", "", fieldSelector: "metadata.annotations[volume.kubernetes.io/selected-node]=b").IsAllowed);
            Assert.False(Authorize("a", "list", resource, "", "").IsAllowed);
        }
    }

    [Fact]
    public void A_mirror_pod_gives_its_node_no_rights()
    {
        var mirror = PodWithSecret("p", "a", "key");
        mirror.Metadata.Annotations = new() { ["kubernetes.io/config.mirror"] = "x" };
        _reader.Set(mirror);
        Assert.False(May("a", "get", "secrets", "ns", "key"));
        Assert.False(May("a", "create", "serviceaccounts", "ns", "robot", subresource: "token"));
        Assert.True(May("a", "get", "pods", "ns", "p"));
    }

    [Fact]
    public void A_node_writes_its_own_node_lease_and_pods()
    {
        _reader.Set(PodWithSecret("p", "a", "key"));
        Assert.True(May("a", "patch", "nodes", "", "a", subresource: "status"));
        Assert.False(May("a", "patch", "nodes", "", "b", subresource: "status"));
        Assert.True(May("a", "update", "leases", "kube-node-lease", "a", group: "coordination.k8s.io"));
        Assert.False(May("a", "update", "leases", "kube-node-lease", "b", group: "coordination.k8s.io"));
        const string Fencing = "a.fencing.trireme.dev";
        Assert.True(May("a", "update", "leases", "kube-node-lease", Fencing, group: "coordination.k8s.io"));
        Assert.False(May("b", "update", "leases", "kube-node-lease", Fencing, group: "coordination.k8s.io"));
        Assert.False(May(Fencing, "update", "leases", "kube-node-lease", Fencing, group: "coordination.k8s.io"));
        Assert.False(May("a", "update", "leases", "kube-system", "a", group: "coordination.k8s.io"));
        Assert.True(May("a", "patch", "pods", "ns", "p", subresource: "status"));
        Assert.False(May("b", "patch", "pods", "ns", "p", subresource: "status"));
    }

    [Fact]
    public void A_node_reads_its_own_node_only()
    {
        Assert.True(May("a", "get", "nodes", "", "a"));
        Assert.False(May("a", "get", "nodes", "", "b"));
        Assert.False(May("a", "list", "nodes", "", ""));
        Assert.False(May("a", "delete", "nodes", "", "a"));
    }

    [Theory]
    [InlineData("metadata.name=theirs")]
    [InlineData("metadata.name=pending")]
    [InlineData(@"metadata.name!=x\,spec.nodeName=a")]
    [InlineData("spec.nodeName!=a")]
    public void No_selector_shows_a_node_the_pods_of_others(string selector)
    {
        _reader.Set(PodWithSecret("theirs", "b", "key"));
        _reader.Set(PodWithSecret("pending", "", "key"));
        var info = RequestInfoFactory.Create("GET", "/api/v1/namespaces/ns/pods", new QueryCollection(new Dictionary<string, StringValues> { ["fieldSelector"] = selector }));
        Assert.False(_authorizer.Authorize(AuthorizationAttributes.Of(info, new UserInfo("system:node:a", UserInfo.NodesGroup))).IsAllowed);
    }

    [Fact]
    public void A_node_lists_its_own_pods_only()
    {
        _reader.Set(PodWithSecret("p", "a", "key"));
        Assert.True(May("a", "get", "pods", "ns", "p"));
        Assert.True(May("a", "list", "pods", "ns", "p"));
        Assert.False(May("b", "get", "pods", "ns", "p"));
        Assert.True(Authorize("a", "list", "pods", "", "", fieldSelector: "spec.nodeName=a").IsAllowed);
        Assert.False(Authorize("a", "list", "pods", "", "", fieldSelector: "spec.nodeName=b").IsAllowed);
        Assert.False(Authorize("a", "list", "pods", "", "").IsAllowed);
    }

    [Fact]
    public void A_node_gets_tokens_for_accounts_of_its_pods()
    {
        _reader.Set(PodWithSecret("p", "a", "key"));
        Assert.True(May("a", "create", "serviceaccounts", "ns", "robot", subresource: "token"));
        Assert.False(May("a", "create", "serviceaccounts", "ns", "other", subresource: "token"));
    }

    [Fact]
    public void Somebody_with_a_nodes_name_but_not_of_its_group_is_nobody()
    {
        _reader.Set(PodWithSecret("p", "a", "key"));
        var attributes = Ask("a", "get", "secrets", "ns", "key") with { User = new UserInfo("system:node:a", "others") };
        Assert.Equal(AuthorizationDecision.NoOpinion, _authorizer.Authorize(attributes).Decision);
    }

    private bool May(string node, string verb, string resource, string ns, string name, string group = "", string subresource = "") =>
        Authorize(node, verb, resource, ns, name, group, subresource).IsAllowed;

    private Authorization Authorize(string node, string verb, string resource, string ns, string name, string group = "", string subresource = "", string fieldSelector = "") =>
        _authorizer.Authorize(Ask(node, verb, resource, ns, name, group, subresource, fieldSelector));

    private static AuthorizationAttributes Ask(
        string node, string verb, string resource, string ns, string name, string group = "", string subresource = "", string fieldSelector = "") => new()
    {
        User = new UserInfo($"system:node:{node}", UserInfo.NodesGroup),
        Verb = verb,
        IsResourceRequest = true,
        Group = group,
        Resource = resource,
        Subresource = subresource,
        Namespace = ns,
        Name = name,
        FieldSelector = fieldSelector,
    };

    private static Pod PodWithClaim(string name, string node, string claim) => new()
    {
        Metadata = new ObjectMeta { Namespace = "ns", Name = name },
        Spec = new PodSpec
        {
            NodeName = node,
            Volumes = [new Volume { Name = "d", PersistentVolumeClaim = new PersistentVolumeClaimVolumeSource { ClaimName = claim } }],
        },
    };

    private static PersistentVolume Volume(string name, string ns, string claim) => new()
    {
        Metadata = new ObjectMeta { Name = name },
        Spec = new PersistentVolumeSpec
        {
            ClaimRef = new Trireme.Api.Models.Core.V1.ObjectReference { Namespace = ns, Name = claim },
            Csi = new CSIPersistentVolumeSource
            {
                Driver = "d",
                VolumeHandle = name,
                NodePublishSecretRef = new SecretReference { Name = "mount" },
                ControllerPublishSecretRef = new SecretReference { Name = "attach" },
            },
        },
    };

    private static Pod PodWithSecret(string name, string node, string secret) => new()
    {
        Metadata = new ObjectMeta { Namespace = "ns", Name = name },
        Spec = new PodSpec
        {
            NodeName = node,
            ServiceAccountName = "robot",
            Containers = [new Container { Name = "c" }],
            Volumes = [new Volume { Name = "s", Secret = new SecretVolumeSource { SecretName = secret } }],
        },
    };
}
