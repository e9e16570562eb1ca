using Trireme.Api.Balancers;
using Trireme.Api.Documents;

namespace Trireme.Cluster.Sections;

/// <summary>The address pool of LoadBalancer Services.</summary>
internal sealed class LoadBalancerSection()
    : ClusterSection("loadBalancer", "How Services of type LoadBalancer get addresses", Addresses)
{
    public static SectionField Addresses { get; } =
        new(
            "loadBalancer.addresses",
            "Addresses, ranges and CIDRs; or machines for the nodes' own addresses, or none",
            FieldSyntax.Scalar("""{"type":["string","array"],"items":{"type":"string"}}""", Parse, value => value)
        )
        {
            Default = $"{AddressPool.Machines}",
            Respell = value =>
                string.Join(
                    ',',
                    value.Split([',', '\n'], StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                ),
            InLab = (entries, lab) =>
                [KeyValuePair.Create("", entries[""] is "machines" or "none" ? entries[""] : lab.Pool)],
        };

    internal override async Task<Dictionary<string, string>> ReadAsync(SectionContext context, CancellationToken stop)
    {
        var data = await SystemConfigMap.ReadAsync(context.Client, LoadBalancers.Settings, stop);
        return new() { [Addresses.Path] = data.GetValueOrDefault(LoadBalancers.AddressesKey, Addresses.Default) };
    }

    internal override Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    ) =>
        SystemConfigMap.ChangeAsync(
            context,
            LoadBalancers.Settings,
            new() { [LoadBalancers.AddressesKey] = values[Addresses.Path] },
            stop
        );

    private static string Parse(ApiNode node)
    {
        var text =
            node is ApiArray items && items.All(item => item.AsString() is not null)
                ? string.Join(',', items.Strings)
                : node.AsString();
        return AddressPool.Parse(text ?? throw new FormatException("must be text or a list of addresses")).ToString();
    }
}
