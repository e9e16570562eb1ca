using Trireme.Api.Documents;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Holding;

namespace Trireme.Import.Restoring.Copies;

/// <summary>Confines the pods of a copy, which have the original's Secrets and addresses, to their namespace.</summary>
internal static class CopyNetwork
{
    public const string PolicyName = "trireme-copy";

    private const string Policy = """
        apiVersion: networking.k8s.io/v1
        kind: NetworkPolicy
        spec:
          podSelector: {}
          policyTypes: [Egress]
          egress:
            - to: [{podSelector: {}}]
            - to:
                - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
                  podSelector: {matchLabels: {k8s-app: kube-dns}}
              ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
        """;

    /// <summary>Adds the policy to the items. Returns why it would not work in that namespace, if it would not.</summary>
    public static async Task<Obstacle?> ConfineAsync(
        ObjectClient client,
        List<ImportItem> items,
        string space,
        CopyAccess allowed,
        CancellationToken cancellationToken
    )
    {
        var copied = items.FindAll(item => item.Namespace == space && !item.IsSkipped);
        var canRun = copied.Exists(item => item.PodSpec is not null || !ImportItem.IsBuiltIn(item.Resource.Group));
        if (allowed.HasFlag(CopyAccess.Network) || !canRun)
        {
            return null;
        }

        var policy = new ImportItem(NetworkPolicy.Resource, YamlDocuments.Parse(Policy));
        (policy.Source.Metadata.Name, policy.Source.Metadata.Namespace) = (PolicyName, space);
        var mayUseApi = allowed.HasFlag(CopyAccess.Api);
        if (mayUseApi)
        {
            var slices = await client.ListAsync(EndpointSlice.Resource, "default", cancellationToken);
            if (!slices.Exists(IsOfApi))
            {
                return new("--copy-allow api cannot be granted: the Service default/kubernetes has no endpoints");
            }

            foreach (var slice in slices.Where(IsOfApi))
            {
                policy.Source.Spec!.GetOrAddArray("egress").Add(RuleFor(slice.Source.Root));
            }
        }

        policy.Warnings.Add(
            mayUseApi
                ? "The copy's pods reach only each other, DNS and the Kubernetes API. --copy-allow network lifts that"
                : "The copy's pods reach only each other and DNS. --copy-allow api or --copy-allow network adds more"
        );
        items.Add(policy);

        var names = copied.Select(item => (item.Kind, item.Name)).ToHashSet();
        var workloads = await LiveWorkload.ListAsync(client, space, cancellationToken);
        var policies = await client.ListAsync(NetworkPolicy.Resource, space, cancellationToken);
        var other = workloads
            .Where(workload => workload.Unfinished.Any() && !names.Contains((workload.Kind, workload.Name)))
            .Where(_ => !policies.Exists(live => live.Name == PolicyName))
            .Select(workload => $"{workload} would lose its connections too")
            .Concat(policies.Where(Opens).Select(live => $"NetworkPolicy {live.Name} allows outgoing connections"))
            .FirstOrDefault();
        return other is null
            ? null
            : new(
                $"The copy cannot be confined to {space}: {other}. Choose a new namespace, or pass --copy-allow network"
            );
    }

    private static bool Opens(ImportItem policy) =>
        policy.Name != PolicyName && policy.Source.Spec.Objects("egress").Any();

    // A rule without peers would allow every address.
    private static bool IsOfApi(ImportItem slice) =>
        slice.Source.Metadata.GetLabel(Api.WellKnownLabels.ServiceName) == "kubernetes"
        && slice.Source.Root.Objects("endpoints").Any();

    private static ApiObject RuleFor(ApiObject slice)
    {
        var bits = slice.Text("addressType") == "IPv6" ? 128 : 32;
        var servers = slice
            .Objects("endpoints")
            .SelectMany(endpoint => endpoint.Strings("addresses"))
            .Select(address => new ApiObject { ["ipBlock"] = new ApiObject { ["cidr"] = $"{address}/{bits}" } });
        var ports = slice
            .Objects("ports")
            .Select(port => new ApiObject { ["port"] = port["port"]?.DeepClone(), ["protocol"] = "TCP" });
        return new() { ["to"] = new ApiArray(servers), ["ports"] = new ApiArray(ports) };
    }
}
