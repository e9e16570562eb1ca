using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Channels;

namespace Trireme.Cluster.Authorities;

/// <summary>Tells how far a CA rotation has come.</summary>
public static class RotationProgress
{
    /// <summary>The state of each CA, for people.</summary>
    public static string Describe(AuthorityPlan plan) =>
        string.Join("; ", plan.Authorities.Select(ca => $"{ca.Key} {Describe(ca.Value)}"));

    /// <summary>The report of a machine that has applied a plan.</summary>
    internal static string ReportOf(AuthorityPlan plan) => plan.Revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>The nodes that have not applied a plan yet. Revision 0 is what they started with.</summary>
    internal static IReadOnlyList<string> Awaited(AuthorityPlan plan, IEnumerable<Node> nodes) =>
        [
            .. nodes
                .Where(node =>
                    node.Metadata.Annotations is { } annotations
                    && annotations.ContainsKey(MachineIdentity.IdAnnotation)
                    && annotations.GetValueOrDefault(RolloutTopic.RotationAnnotation, "0") != ReportOf(plan)
                )
                .Select(node => node.Metadata.Name!)
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>What an operator should act on.</summary>
    internal static IEnumerable<string> Warnings(AuthorityPlan plan, IEnumerable<Node> nodes)
    {
        var awaited = Awaited(plan, nodes);
        if (awaited.Count > 0)
        {
            yield return $"CA rotation is in progress, waiting for {string.Join(", ", awaited)}: "
                + "start stopped machines, or remove lost ones with 'kubectl delete node'";
        }
        else if (!plan.IsSettled)
        {
            yield return "CA rotation is in progress";
        }
        else if (plan.Authorities.Values.Any(trust => trust.Trusted.Count > 1))
        {
            yield return "the previous CAs are still trusted: run 'trireme certs rotate-ca --drop-former' on a server "
                + "once the old kubeconfigs are no longer needed";
        }
    }

    private static string Describe(AuthorityTrust trust) =>
        trust switch
        {
            { Trusted.Count: 1, IsSettled: true } => "is the only trusted CA",
            { IsSettled: true } => "is active; the previous CA is still trusted",
            _ when trust.Trusted[0].Id == trust.Wanted.Id => "is active; the previous CA is being removed",
            _ => "is being distributed to all machines",
        };
}
