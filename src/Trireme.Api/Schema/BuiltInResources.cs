using System.Collections.Frozen;
using System.Text.Json;

namespace Trireme.Api.Schema;

/// <summary>All resources that Kubernetes 1.36 serves by default, which are the GA kinds, and those of its metrics-server. Custom resources are not in here.</summary>
public static class BuiltInResources
{
    private static readonly FrozenDictionary<GroupVersionKind, ResourceDefinition> s_byKind;
    private static readonly FrozenDictionary<(string Group, string Version, string Plural), ResourceDefinition> s_byPlural;

    static BuiltInResources()
    {
        All = [.. ApiFacts.Root.GetProperty("resources").EnumerateArray().Where(IsServed).Select(Read)];
        Optional = [.. ApiFacts.Root.GetProperty("resources").EnumerateArray().Where(r => !IsServed(r)).Select(Read)];
        s_byKind = All.Concat(Optional).ToFrozenDictionary(d => d.GroupVersionKind);
        s_byPlural = All.Concat(Optional).ToFrozenDictionary(d => (d.Group, d.Version, d.Plural));
    }

    /// <summary>Every resource in every served version, in the order of the facts.</summary>
    public static IReadOnlyList<ResourceDefinition> All { get; }

    /// <summary>Beta kinds, which are served only where somebody asks for them. They are found like the others.</summary>
    public static IReadOnlyList<ResourceDefinition> Optional { get; }

    /// <summary>The optional resources that entries of <c>--runtime-config</c> switch on, such as <c>GROUP/VERSION=true</c> or <c>api/beta</c>; of two the later counts.</summary>
    /// <remarks>A feature gate switches on every version of its kind. PodCertificateRequests and the versions of 1.37 need their gate.</remarks>
    /// <exception cref="FormatException">An entry names nothing that can be switched, or has another value than true or false.</exception>
    public static IReadOnlyList<ResourceDefinition> SwitchedOn(IEnumerable<string> runtimeConfig, FeatureGates gates = default)
    {
        var beta = Optional.Where(d => d.Version == "v1beta1").ToList();
        var on = new HashSet<GroupResource>();
        foreach (var entry in runtimeConfig.SelectMany(entries => entries.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)))
        {
            var (key, value) = entry.Split('=', 2) is [var left, var right] ? (left, right) : (entry, "true");
            var named = beta.Where(d => key is "api/all" or "api/beta" || key == d.ApiVersion || key == $"{d.ApiVersion}/{d.Plural}").Select(d => d.GroupResource).ToList();
            if (named.Count == 0 || value is not ("true" or "false") || (key, value) is ("api/all", "false"))
            {
                throw new FormatException($"invalid runtime-config \"{entry}\": only {string.Join(" and ", beta.Select(d => d.ApiVersion).Distinct())} can be set to true or false");
            }

            named.ForEach(resource => _ = value == "true" ? on.Add(resource) : on.Remove(resource));
        }

        return [.. Optional.Where(IsOn)];

        bool IsOn(ResourceDefinition resource) => resource.Kind switch
        {
            "PodCertificateRequest" => gates.HasFlag(FeatureGates.PodCertificates),
            "ClusterTrustBundle" when gates.HasFlag(FeatureGates.TrustBundles) => true,
            _ => resource.Version == "v1beta1" && on.Contains(resource.GroupResource),
        };
    }

    /// <summary>The resource at <c>/apis/GROUP/VERSION/…/PLURAL</c>; null when there is none.</summary>
    public static ResourceDefinition? Find(string group, string version, string plural) => s_byPlural.GetValueOrDefault((group, version, plural));

    /// <summary>The resource that serves a kind; null when there is none.</summary>
    public static ResourceDefinition? Find(GroupVersionKind kind) => s_byKind.GetValueOrDefault(kind);

    /// <summary>The resource that serves a kind; throws for a kind that is not built in.</summary>
    /// <exception cref="ArgumentException">There is no such kind: a mistake in the caller.</exception>
    public static ResourceDefinition Get(string apiVersion, string kind) =>
        Find(GroupVersionKind.Of(apiVersion, kind)) ?? throw new ArgumentException($"No built-in kind {kind} in {apiVersion}");

    private static bool IsServed(JsonElement resource) =>
        resource.GetProperty("servedByDefault").GetBoolean() && !resource.GetProperty("version").GetString()!.Contains("alpha", StringComparison.Ordinal);

    private static ResourceDefinition Read(JsonElement facts)
    {
        var group = facts.GetProperty("group").GetString()!;
        var version = facts.GetProperty("version").GetString()!;
        var kind = facts.GetProperty("kind").GetString()!;
        var plural = facts.GetProperty("plural").GetString()!;
        var hasStrategy = facts.TryGetProperty("strategy", out var strategy);
        return new ResourceDefinition(() => ReadSchema(group, version, kind))
        {
            Group = group,
            Version = version,
            Kind = kind,
            ListKind = kind + "List",
            Plural = plural,
            Singular = facts.GetProperty("singular").GetString()!,
            Namespaced = facts.GetProperty("namespaced").GetBoolean(),
            ShortNames = Strings(facts, "shortNames"),
            Categories = Strings(facts, "categories"),
            Verbs = Strings(facts, "verbs"),
            Subresources = facts.GetProperty("subresources").EnumerateObject().ToDictionary(
                s => s.Name,
                s => new SubresourceDefinition(
                    s.Name,
                    s.Value.TryGetProperty("kind", out var k) ? SubresourceKind(k.GetString()!) : null,
                    Strings(s.Value, "verbs")),
                StringComparer.Ordinal),
            FieldSelectors = Strings(facts, "fieldSelectors"),
            FieldSelectorAliases = facts.TryGetProperty("fieldSelectorAliases", out var aliases)
                ? aliases.EnumerateObject().ToDictionary(a => a.Name, a => a.Value.GetString()!, StringComparer.Ordinal)
                : new Dictionary<string, string>(),
            Columns = BuiltInColumns.For(group, kind),
            IsComputed = Flag(facts, "computed"),
            IntroducedMinor = EmulatedVersion.MinorIn(facts, "introduced"),
            AllowCreateOnUpdate = hasStrategy && Flag(strategy, "allowCreateOnUpdate"),
            AllowUnconditionalUpdate = hasStrategy && Flag(strategy, "allowUnconditionalUpdate"),
            TracksGeneration = hasStrategy && Flag(strategy, "generation"),
            GracefulDelete = hasStrategy && Flag(strategy, "gracefulDelete"),
            DefaultPropagation = !hasStrategy || !strategy.TryGetProperty("defaultPropagation", out var propagation)
                ? DeletePropagation.Background
                : propagation.GetString() == "orphan" ? DeletePropagation.Orphan : DeletePropagation.Unsupported,
            StorageKind = (group, version, kind) switch
            {
                ("events.k8s.io", _, "Event") => new GroupVersionKind("", "v1", "Event"),
                ("autoscaling", "v1", "HorizontalPodAutoscaler") => new GroupVersionKind("autoscaling", "v2", kind),
                ("certificates.k8s.io", _, "ClusterTrustBundle" or "PodCertificateRequest") => new GroupVersionKind(group, "v1beta1", kind),
                _ => new GroupVersionKind(group, version, kind),
            },
            StorageResource = group == "events.k8s.io" ? new GroupResource("", "events") : new GroupResource(group, plural),
        };
    }

    private static ResourceSchema ReadSchema(string group, string version, string kind)
    {
        var type = SchemaCatalog.TypePrefix(group) is { } prefix ? SchemaCatalog.Find($"{prefix}.{version}.{kind}") : null;
        return type is null ? ResourceSchema.Untyped : new ResourceSchema(type, isCustom: false);
    }

    /// <summary>Facts write the kind of a subresource as <c>GROUP/VERSION/KIND</c>, without GROUP for the core group.</summary>
    private static GroupVersionKind SubresourceKind(string text)
    {
        var slash = text.LastIndexOf('/');
        return GroupVersionKind.Of(text[..slash], text[(slash + 1)..]);
    }

    private static List<string> Strings(JsonElement element, string name) =>
        element.TryGetProperty(name, out var value) ? [.. value.EnumerateArray().Select(v => v.GetString()!)] : [];

    private static bool Flag(JsonElement element, string name) => element.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.True;
}
