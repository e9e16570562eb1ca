using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Schema;

namespace Trireme.Api.Discovery;

/// <summary>
/// What the API tells clients about itself: <c>/api</c>, <c>/apis</c>, <c>/apis/GROUP</c>, <c>/apis/GROUP/VERSION</c>, and the aggregated form of KEP-3352,
/// as functions of the resources that are served.
/// </summary>
public static class DiscoveryDocuments
{
    /// <summary>Media type parameters that ask for the aggregated form.</summary>
    public const string AggregatedMediaType = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

    // What Kubernetes gives the groups and versions of custom resources.
    private const int CustomGroupPriority = 1000;
    private const int CustomVersionPriority = 100;

    /// <summary>The order in which Kubernetes lists its groups; kubectl prefers earlier ones when a short name is ambiguous.</summary>
    private static readonly string[] s_groupOrder =
    [
        "", "apiregistration.k8s.io", "apps", "events.k8s.io", "authentication.k8s.io", "authorization.k8s.io", "autoscaling", "batch", "certificates.k8s.io",
        "networking.k8s.io", "policy", "rbac.authorization.k8s.io", "storage.k8s.io", "admissionregistration.k8s.io", "apiextensions.k8s.io",
        "scheduling.k8s.io", "coordination.k8s.io", "node.k8s.io", "discovery.k8s.io", "resource.k8s.io", "flowcontrol.apiserver.k8s.io", "storagemigration.k8s.io",
    ];

    /// <summary>Groups in Kubernetes' order, others behind them by name.</summary>
    public static IComparer<string> GroupComparer { get; } = Comparer<string>.Create(CompareGroups);

    /// <summary>Versions with the preferred one first: GA before beta before alpha, then the greater number (<c>v2</c>, <c>v1</c>, <c>v1beta2</c>).</summary>
    public static IComparer<string> VersionComparer { get; } = Comparer<string>.Create(CompareVersions);

    /// <summary><c>/api</c>.</summary>
    /// <param name="serverAddress">Address and port at which clients reach the server, for example <c>10.0.0.1:6443</c>.</param>
    public static byte[] ApiVersions(string serverAddress)
    {
        var address = new ApiObject();
        address.Set("clientCIDR", "0.0.0.0/0");
        address.Set("serverAddress", serverAddress);
        var root = new ApiObject();
        root.Set("kind", "APIVersions");
        root.Set("versions", new ApiArray(["v1"]));
        root.Set("serverAddressByClientCIDRs", new ApiArray([address]));
        return root.ToUtf8();
    }

    /// <summary><c>/apis</c>.</summary>
    public static byte[] ApiGroupList(IEnumerable<ResourceDefinition> resources, params IReadOnlyList<ExtensionVersion> extensions)
    {
        var groups = new ApiArray();
        foreach (var (group, versions) in Groups(resources, extensions))
        {
            if (group.Length > 0)
            {
                groups.Add(Group(group, versions, withKind: false));
            }
        }

        var root = Typed("APIGroupList");
        root.Set("groups", groups);
        return root.ToUtf8();
    }

    /// <summary><c>/apis/GROUP</c>; null when no resource is of that group.</summary>
    public static byte[]? ApiGroup(string group, IEnumerable<ResourceDefinition> resources, params IReadOnlyList<ExtensionVersion> extensions) =>
        Groups(resources, extensions).Where(g => g.Group == group).Select(g => Group(group, g.Versions, withKind: true).ToUtf8()).FirstOrDefault();

    /// <summary><c>/api/v1</c> or <c>/apis/GROUP/VERSION</c>; null when no resource is of that version.</summary>
    public static byte[]? ApiResourceList(GroupVersion groupVersion, IEnumerable<ResourceDefinition> resources)
    {
        var list = new APIResourceList { Kind = "APIResourceList", GroupVersion = groupVersion.ToString(), Resources = [.. Describe(groupVersion, resources)] };
        list.ApiVersion = groupVersion.Group.Length == 0 ? null : "v1";
        return list.Resources.Count == 0 ? null : ModelJson.ToUtf8(list);
    }

    /// <summary>The aggregated form of <c>/api</c> (core group only) or <c>/apis</c> (all others).</summary>
    public static byte[] Aggregated(IReadOnlyList<ResourceDefinition> resources, bool core, params IReadOnlyList<ExtensionVersion> extensions)
    {
        var items = new ApiArray();
        foreach (var (group, versions) in Groups(resources, extensions).Where(g => g.Group.Length == 0 == core))
        {
            var metadata = new ApiObject();
            metadata.SetOrRemove("name", group);
            var item = new ApiObject();
            item.Set("metadata", metadata);
            item.Set("versions", new ApiArray(versions.Select(v => AggregatedVersion(new GroupVersion(group, v), resources, extensions))));
            items.Add(item);
        }

        var root = new ApiObject();
        root.Set("kind", "APIGroupDiscoveryList");
        root.Set("apiVersion", "apidiscovery.k8s.io/v2");
        root.Set("metadata", new ApiObject());
        root.Set("items", items);
        return root.ToUtf8();
    }

    private static IEnumerable<(string Group, List<string> Versions)> Groups(IEnumerable<ResourceDefinition> resources, IReadOnlyList<ExtensionVersion> extensions) =>
        extensions.Select(e => (Name: e.GroupVersion, OfGroup: e.GroupPriority, OfVersion: e.VersionPriority))
            .Concat(resources.Select(r => (Name: r.GroupVersion, OfGroup: s_groupOrder.Contains(r.Group) ? int.MaxValue : CustomGroupPriority, OfVersion: CustomVersionPriority)))
            .DistinctBy(v => v.Name)
            .GroupBy(v => v.Name.Group)
            .OrderByDescending(g => g.Max(v => v.OfGroup)).ThenBy(g => g.Key, GroupComparer)
            .Select(g => (g.Key, g.OrderByDescending(v => v.OfVersion).ThenBy(v => v.Name.Version, VersionComparer).Select(v => v.Name.Version).ToList()));

    private static ApiObject Group(string group, List<string> versions, bool withKind)
    {
        var result = withKind ? Typed("APIGroup") : new ApiObject();
        result.Set("name", group);
        result.Set("versions", new ApiArray(versions.Select(v => GroupVersionNode(group, v))));
        result.Set("preferredVersion", GroupVersionNode(group, versions[0]));
        return result;
    }

    private static ApiObject GroupVersionNode(string group, string version)
    {
        var node = new ApiObject(2);
        node.Set("groupVersion", new GroupVersion(group, version).ToString());
        node.Set("version", version);
        return node;
    }

    /// <summary>Our own resources in the words in which other servers tell of theirs.</summary>
    private static IEnumerable<APIResource> Describe(GroupVersion version, IEnumerable<ResourceDefinition> resources)
    {
        foreach (var resource in resources.Where(r => r.GroupVersion == version).OrderBy(r => r.Plural, StringComparer.Ordinal))
        {
            yield return new APIResource
            {
                Name = resource.Plural,
                SingularName = resource.Singular,
                Namespaced = resource.Namespaced,
                Kind = resource.Kind,
                Verbs = [.. resource.Verbs],
                ShortNames = [.. resource.ShortNames],
                Categories = [.. resource.Categories],
                StorageVersionHash = resource.Supports("watch") && resource.StorageKind is var stored
                    ? Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes($"{stored.Group}/{stored.Version}/{stored.Kind}")), 0, 8)
                    : null,
            };
            foreach (var subresource in resource.Subresources.Values.OrderBy(s => resource.IsCustom ? "" : s.Name, StringComparer.Ordinal))
            {
                var kind = subresource.Kind ?? resource.GroupVersionKind;
                var isForeign = kind.GroupVersion != version;
                yield return new APIResource
                {
                    Name = $"{resource.Plural}/{subresource.Name}",
                    Namespaced = resource.Namespaced,
                    Group = isForeign ? kind.Group : null,
                    Version = isForeign ? kind.Version : null,
                    Kind = kind.Kind,
                    Verbs = [.. subresource.Verbs],
                };
            }
        }
    }

    private static ApiObject AggregatedVersion(GroupVersion version, IEnumerable<ResourceDefinition> resources, IReadOnlyList<ExtensionVersion> extensions)
    {
        var extension = extensions.FirstOrDefault(e => e.GroupVersion == version);
        var families = (extension?.Resources ?? Describe(version, resources)).Where(r => !string.IsNullOrEmpty(r.Name)).GroupBy(r => r.Name!.Split('/')[0]);
        var node = new ApiObject();
        node.Set("version", version.Version);

        // Built-in kinds name their version only where it is not that of their resource.
        var named = extension is null && !resources.Any(r => r.IsCustom && r.Group == version.Group && r.Version == version.Version) ? new GroupVersion("", "") : version;
        node.Set("resources", new ApiArray(families.Select(f => AggregatedResource(named, f))));
        node.Set("freshness", extension is { IsCurrent: false } ? "Stale" : "Current");
        return node;
    }

    // Servers of custom metrics have subresources (pods/requests) of resources that they do not have.
    private static ApiObject AggregatedResource(GroupVersion version, IGrouping<string, APIResource> family)
    {
        var resource = family.FirstOrDefault(r => r.Name == family.Key);
        var node = new ApiObject();
        node.Set("resource", family.Key);
        node.Set("responseKind", resource is null ? Kind(new GroupVersion("", ""), new APIResource()) : Kind(version, resource));
        node.Set("scope", family.First().Namespaced ? "Namespaced" : "Cluster");
        node.Set("singularResource", resource?.SingularName ?? "");
        node.Set("verbs", ApiArray.OfStrings(resource?.Verbs ?? []));
        SetStrings(node, "shortNames", resource?.ShortNames ?? []);
        SetStrings(node, "categories", resource?.Categories ?? []);
        var subresources = new ApiArray();
        foreach (var subresource in family.Where(r => r.Name != family.Key))
        {
            var entry = new ApiObject();
            entry.Set("subresource", subresource.Name![(family.Key.Length + 1)..]);
            entry.Set("responseKind", Kind(version, subresource));
            entry.Set("verbs", ApiArray.OfStrings(subresource.Verbs ?? []));
            subresources.Add(entry);
        }

        if (subresources.Count > 0)
        {
            node.Set("subresources", subresources);
        }

        return node;
    }

    private static ApiObject Kind(GroupVersion served, APIResource resource)
    {
        var version = resource.Version is { Length: > 0 } own ? new GroupVersion(resource.Group ?? "", own) : served;
        var node = new ApiObject(3);
        node.Set("group", version.Group);
        node.Set("version", version.Version);
        node.Set("kind", resource.Kind ?? "");
        return node;
    }

    private static ApiObject Typed(string kind)
    {
        var root = new ApiObject();
        root.Set("kind", kind);
        root.Set("apiVersion", "v1");
        return root;
    }

    private static void SetStrings(ApiObject node, string name, List<string> values)
    {
        if (values.Count > 0)
        {
            node.Set(name, ApiArray.OfStrings(values));
        }
    }

    private static int CompareGroups(string? left, string? right)
    {
        var a = Array.IndexOf(s_groupOrder, left);
        var b = Array.IndexOf(s_groupOrder, right);
        return (a, b) switch
        {
            ( < 0, < 0) => string.CompareOrdinal(left, right),
            ( < 0, _) => 1,
            (_, < 0) => -1,
            _ => a.CompareTo(b),
        };
    }

    private static int CompareVersions(string? left, string? right)
    {
        var a = KubernetesVersion.TryParse(left ?? "");
        var b = KubernetesVersion.TryParse(right ?? "");
        return (a, b) switch
        {
            (null, null) => string.CompareOrdinal(left, right),
            (null, _) => 1,
            (_, null) => -1,
            _ => b.Value.CompareTo(a.Value),
        };
    }

    /// <summary><c>v1</c>, <c>v2beta3</c>: stability (0 alpha, 1 beta, 2 GA), then numbers.</summary>
    private readonly record struct KubernetesVersion(int Stability, int Major, int Minor) : IComparable<KubernetesVersion>
    {
        public static KubernetesVersion? TryParse(string text)
        {
            if (text.Length < 2 || text[0] != 'v')
            {
                return null;
            }

            var rest = text.AsSpan(1);
            var digits = rest.IndexOfAnyExceptInRange('0', '9');
            if (digits < 0)
            {
                return int.TryParse(rest, out var ga) ? new(2, ga, 0) : null;
            }

            var (stability, length) = rest[digits..] switch
            {
                ['a', 'l', 'p', 'h', 'a', ..] => (0, 5),
                ['b', 'e', 't', 'a', ..] => (1, 4),
                _ => (-1, 0),
            };
            return stability >= 0 && int.TryParse(rest[..digits], out var major) && int.TryParse(rest[(digits + length)..], out var minor)
                ? new(stability, major, minor)
                : null;
        }

        public int CompareTo(KubernetesVersion other) =>
            (Stability, Major, Minor).CompareTo((other.Stability, other.Major, other.Minor));
    }
}
