using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Cluster.Manifests;

namespace Trireme.Cluster.Sections;

/// <summary>What <c>trireme failover enable</c> and <c>disable</c> change.</summary>
public sealed class FailoverSection() : ClusterSection("failover", "How applications fail over", Fast, Rebalancing)
{
    private static SectionField Fast { get; } =
        Switch("failover.fastFailover", "Whether stateless pods of a failed node are replaced at once");

    private static SectionField Rebalancing { get; } =
        Switch("failover.rebalancing", "Whether replicas are spread again after a node returns");

    /// <summary>Sets the switches that are not null, and returns both.</summary>
    public static async Task<FailoverSwitches> SetAsync(
        IApiClient client,
        bool? fastFailover,
        bool? rebalancing,
        CancellationToken stop
    )
    {
        var patch = new ApiObject();
        var annotations = patch.GetOrAddObject("metadata").GetOrAddObject("annotations");
        annotations.SetOrRemove(FailoverAnnotations.ClusterFastFailover, TextOf(fastFailover));
        annotations.SetOrRemove(FailoverAnnotations.ClusterRebalancing, TextOf(rebalancing));
        var merge = Patch.Merge(patch.ToUtf8());
        var stored = await client.PatchAsync<Namespace>(null, FailoverSwitches.NamespaceName, merge, null, stop);
        return FailoverSwitches.Of(stored.Metadata);

        static string? TextOf(bool? value) => value is { } isOn ? FieldSyntax.TextOf(isOn) : null;
    }

    internal override async Task<Dictionary<string, string>> ReadAsync(SectionContext context, CancellationToken stop)
    {
        var holder = await context.Client.GetAsync<Namespace>(null, FailoverSwitches.NamespaceName, stop);
        var switches = FailoverSwitches.Of(holder.Metadata);
        return new()
        {
            [Fast.Path] = FieldSyntax.TextOf(switches.FastFailover),
            [Rebalancing.Path] = FieldSyntax.TextOf(switches.Rebalancing),
        };
    }

    internal override Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    )
    {
        return ApiRetry.RunAsync(
            token => SetAsync(context.Client, ValueOf(Fast), ValueOf(Rebalancing), token),
            context.Time,
            stop
        );

        bool? ValueOf(SectionField field) => values.TryGetValue(field.Path, out var value) ? value == "true" : null;
    }

    private static SectionField Switch(string path, string meaning) =>
        new(path, meaning, FieldSyntax.Boolean) { Default = "true", InLab = SectionField.Unchanged };
}
