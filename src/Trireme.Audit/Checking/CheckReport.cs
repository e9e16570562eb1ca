using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;
using Trireme.Audit.Reading;
using Trireme.Audit.Rules;

namespace Trireme.Audit.Checking;

/// <summary>Which findings are wanted.</summary>
public sealed record CheckOptions
{
    /// <summary>Names of rules that are not.</summary>
    public IReadOnlyCollection<string> Ignore { get; init; } = [];

    /// <summary>Only those in this namespace; null for all.</summary>
    public string? Namespace { get; init; }

    /// <summary>Only those of objects that were made or changed since, and all critical ones; null for all.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>Levels by <see cref="Finding.Id"/> of an earlier report: only what is new or worse is wanted.</summary>
    public IReadOnlyDictionary<string, Level> Known { get; init; } = new Dictionary<string, Level>();

    /// <summary>Flags of kubectl that name this cluster, for the mends.</summary>
    public IReadOnlyList<string> KubectlFlags { get; init; } = [];

    /// <summary>Findings that the settings file ignores.</summary>
    public IReadOnlyList<Exclusion> Exclusions { get; init; } = [];
}

/// <summary>The JSON of <c>trireme check -o json</c>; fields are only ever added.</summary>
/// <param name="Findings">The worst first.</param>
/// <param name="Ignored">How many more were ignored, by annotation, by name, or as not new.</param>
/// <param name="Unseen">What could not be looked at: no finding there means nothing.</param>
public sealed record CheckReport(IReadOnlyList<Finding> Findings, int Ignored, IReadOnlyList<string> Unseen)
{
    /// <summary>Names of rules, with commas, or <c>*</c>: at an object or its Namespace. For what is in no namespace, <c>kube-system</c> counts.</summary>
    public const string IgnoreAnnotation = "check.trireme.dev/ignore";

    /// <summary>How many objects the rules were applied to.</summary>
    public int Checked { get; init; }

    /// <summary>Known flaws of the cluster's runtime and engines, a line each. They are no findings, so they never fail a check.</summary>
    public IReadOnlyList<string> Advisories { get; init; } = [];

    /// <summary>Which machines and zones can be lost. The findings say what to do about those that cannot.</summary>
    public IReadOnlyList<Tolerance> Tolerances { get; init => field = value ?? []; } = [];

    /// <summary>Runs every rule.</summary>
    public static CheckReport Of(Inventory inventory, CheckOptions options) => Of(new ClusterModel(inventory), options);

    /// <summary>Reads <see cref="CheckOptions.Known"/> of an earlier report.</summary>
    /// <exception cref="JsonException">It is none.</exception>
    public static Dictionary<string, Level> KnownOf(string json) =>
        (JsonSerializer.Deserialize(json, ReportJson.Default.CheckReport)?.Findings ?? throw new JsonException("not a report of 'trireme check -o json'"))
        .Where(f => f?.Subject is not null).DistinctBy(f => f.Id).ToDictionary(f => f.Id, f => f.Level);

    /// <summary>Indented.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, ReportJson.Default.CheckReport);

    internal static CheckReport Of(ClusterModel cluster, CheckOptions options)
    {
        var all = RuleTable.All.SelectMany(rule => rule.Check(cluster), (rule, f) => Located(f with { Rule = rule.Name }, cluster.Inventory))
            .OrderByDescending(f => f.Level).DistinctBy(f => f.Id).Where(f => options.Namespace is null || f.Subject.Namespace == options.Namespace)
            .ToLookup(f => options.Ignore.Contains(f.Rule) || options.Exclusions.Any(e => e.Covers(f)) || IsIgnored(f, cluster) || IsOld(f, options),
                f => f with { Mend = f.Mend.In(options.KubectlFlags) });
        return new CheckReport([.. all[false]], all[true].Count(), [.. cluster.Inventory.Unseen, .. cluster.Inventory.Skipped, .. BlindSpots(cluster)])
        {
            Checked = cluster.Inventory.Objects.Count(o => o is not Event && (options.Namespace is null || o.Namespace == options.Namespace)),
            Advisories = options.Namespace is null ? [.. ClusterAdvisories.Of(cluster)] : [],
            Tolerances = options.Namespace is null && cluster.Knows<Node>() ? Tolerance.Of(cluster) : [],
        };
    }

    private static Finding Located(Finding finding, Inventory inventory) =>
        finding.Subject.Object is { } obj && inventory.Sources.TryGetValue(obj, out var source) ? finding with { File = source.File, Line = source.Line } : finding;

    private static bool IsOld(Finding finding, CheckOptions options) => (options.Known.TryGetValue(finding.Id, out var before) && before >= finding.Level)
        || (finding is { Level: < Level.Critical, Subject.Object: { } obj }
            && finding.Subject.Pods.SelectMany(p => p.Status?.Conditions ?? []).Select(c => c.LastTransitionTime).Append(obj.LastChange).Max() < options.Since);

    private static bool IsIgnored(Finding finding, ClusterModel cluster)
    {
        var said = new[] { finding.Subject.Object, cluster.Find<Namespace>(null, finding.Subject.Namespace ?? ClusterModel.System) }.Select(o => o?.Annotation(IgnoreAnnotation) ?? "");
        return said.SelectMany(names => names.Split(',', StringSplitOptions.TrimEntries)).Any(name => name == finding.Rule || name == "*");
    }

    private static IEnumerable<string> BlindSpots(ClusterModel cluster)
    {
        if (cluster.Knows<Node>() && cluster.Knows<Pod>() && cluster.ControlPlane is { Members.Count: 0, IsSingleProcess: false })
        {
            yield return cluster.ControlPlane.Servers.Count == 0 ? "the control plane, which runs on no node. If it is managed, ask the provider whether it spans zones"
                : "the datastore: no node reports an etcd member";
        }

        if (cluster.Knows<Service>() && cluster.Dns.Count == 0)
        {
            yield return "cluster DNS: no DNS workload was found in kube-system";
        }

        if (cluster.Inventory.Entry is { IsProxied: true })
        {
            yield return "the addresses and certificate of the API server, which is behind a proxy";
        }

        var groups = cluster.All<CustomResourceDefinition>().Select(d => d.Spec?.Group).Where(group => group != GatewayDocument.Group).Listed();
        if (cluster.Knows<Pod>() && groups.Length > 0)
        {
            yield return $"custom resources of {groups}; only their pods are checked";
        }

        if (cluster.Backends.Where(b => b is { IsNeeded: true, Webhook.MatchConditions.Count: > 0 }).Select(b => b.Webhook!.Name).Listed() is [_, ..] conditional)
        {
            yield return $"whether webhooks with matchConditions can block recovery: {conditional}";
        }

        if (cluster.Nodes.Except(cluster.Machines.Select(m => m.Node)).ToList() is { Count: > 0 } silent)
        {
            yield return $"disks, clocks, resolvers and certificates of {silent.Select(n => n.Name).Listed()}. Run 'trireme check machine > FILE' on each and pass --machine FILE";
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true, UseStringEnumConverter = true)]
[JsonSerializable(typeof(CheckReport))]
internal sealed partial class ReportJson : JsonSerializerContext;
