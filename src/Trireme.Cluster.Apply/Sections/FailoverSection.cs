using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Cluster.Manifests;

namespace Trireme.Cluster.Sections;

/// <summary>What <c>trireme failover enable</c> and <c>disable</c> change.</summary>
public sealed class FailoverSection()
    : ClusterSection("failover", "How applications fail over", [.. FailoverSwitch.All.Select(FieldOf)])
{
    /// <summary>Sets some switches, and returns the metadata that holds all.</summary>
    public static async Task<ObjectMeta> SetAsync(
        IApiClient client,
        IEnumerable<(FailoverSwitch Switch, bool IsOn)> changes,
        CancellationToken stop
    )
    {
        var patch = new ApiObject();
        var annotations = patch.GetOrAddObject("metadata").GetOrAddObject("annotations");
        foreach (var (setting, isOn) in changes)
        {
            annotations.Set(setting.Annotation, FieldSyntax.TextOf(isOn));
        }

        var merge = Patch.Merge(patch.ToUtf8());
        return (await client.PatchAsync<Namespace>(null, FailoverSwitches.NamespaceName, merge, null, stop)).Metadata;
    }

    internal override async Task<Dictionary<string, string>> ReadAsync(SectionContext context, CancellationToken stop)
    {
        var holder = await context.Client.GetAsync<Namespace>(null, FailoverSwitches.NamespaceName, stop);
        return FailoverSwitch.All.ToDictionary(PathOf, setting => FieldSyntax.TextOf(setting.IsOn(holder.Metadata)));
    }

    internal override Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    )
    {
        var changes =
            from setting in FailoverSwitch.All
            where values.ContainsKey(PathOf(setting))
            select (setting, values[PathOf(setting)] == "true");
        return ApiRetry.RunAsync(token => SetAsync(context.Client, changes, token), context.Time, stop);
    }

    private static string PathOf(FailoverSwitch setting) => $"failover.{setting.Field}";

    private static SectionField FieldOf(FailoverSwitch setting) =>
        new(PathOf(setting), setting.Meaning, FieldSyntax.Boolean) { Default = "true", InLab = SectionField.Unchanged };
}
