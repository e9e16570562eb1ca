using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;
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

    /// <summary>The file that each object came from.</summary>
    public IReadOnlyDictionary<object, string> Files { get; init; } = new Dictionary<object, string>();
}

/// <summary>The JSON of <c>trireme check -o json</c>; fields are only ever added.</summary>
/// <param name="Findings">The worst first.</param>
/// <param name="Ignored">How many more were ignored, by annotation, by name, or as not new.</param>
/// <param name="Unseen">What could not be looked at: no finding there means nothing.</param>
public sealed record CheckReport(IReadOnlyList<Finding> Findings, int Ignored, IReadOnlyList<string> Unseen)
{
    /// <summary>Names of rules, with commas, or <c>*</c>: at an object or its Namespace. For what is in no namespace, <c>kube-system</c> counts.</summary>
    public const string IgnoreAnnotation = "check.trireme.dev/ignore";

    /// <summary>Runs every rule.</summary>
    public static CheckReport Of(Inventory inventory, CheckOptions options) => Of(new ClusterModel(inventory), options);

    /// <summary>Reads <see cref="CheckOptions.Known"/> of an earlier report.</summary>
    /// <exception cref="JsonException">It is none.</exception>
    public static Dictionary<string, Level> KnownOf(string json) =>
        (JsonSerializer.Deserialize(json, ReportJson.Default.CheckReport)?.Findings ?? throw new JsonException("it is no report of 'trireme check -o json'"))
        .Where(f => f?.Subject is not null).DistinctBy(f => f.Id).ToDictionary(f => f.Id, f => f.Level);

    /// <summary>Indented.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, ReportJson.Default.CheckReport);

    internal static CheckReport Of(ClusterModel cluster, CheckOptions options)
    {
        var all = RuleTable.All.SelectMany(rule => rule.Check(cluster), (rule, f) => f with { Rule = rule.Name, File = f.Subject.Object is { } obj ? options.Files.GetValueOrDefault(obj) : null })
            .OrderByDescending(f => f.Level).DistinctBy(f => f.Id).Where(f => options.Namespace is null || f.Subject.Namespace == options.Namespace)
            .ToLookup(f => options.Ignore.Contains(f.Rule) || IsIgnored(f, cluster) || IsOld(f, options), f => f with { Mend = f.Mend.In(options.KubectlFlags) });
        return new CheckReport([.. all[false]], all[true].Count(), [.. cluster.Inventory.Unseen, .. BlindSpots(cluster)]);
    }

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
        if (cluster.Knows<Node>() && cluster.Knows<Pod>() && cluster.ControlPlane.Members.Count == 0)
        {
            yield return cluster.ControlPlane.Servers.Count == 0 ? "the control plane: no node is a server. If a provider runs it, ask whether it spans zones" : "the store: no node shows a member";
        }

        if (cluster.Nodes.Except(cluster.Machines.Select(m => m.Node)).ToList() is { Count: > 0 } silent)
        {
            yield return $"disks, clocks, resolvers and certificates of {silent.Select(n => n.Name).Listed()}: 'trireme check machine > FILE' there, and --machine FILE here";
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true, UseStringEnumConverter = true)]
[JsonSerializable(typeof(CheckReport))]
internal sealed partial class ReportJson : JsonSerializerContext;
