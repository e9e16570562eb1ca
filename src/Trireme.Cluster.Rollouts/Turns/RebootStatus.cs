using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Drains;

namespace Trireme.Cluster.Turns;

/// <summary>The state of reboots. Printed as JSON: only add fields.</summary>
/// <param name="Rollout">The current or last reboot.</param>
/// <param name="Failure">The failure that suspends automatic reboots.</param>
/// <param name="Required">The nodes whose operating system asks for a reboot.</param>
/// <param name="Cordoned">The nodes that a reboot has cordoned.</param>
public sealed record RebootStatus(
    Rollout? Rollout,
    string? Failure,
    IReadOnlyList<string> Required,
    IReadOnlyList<string> Cordoned
)
{
    /// <summary>What an operator should act on.</summary>
    public IEnumerable<string> Warnings()
    {
        if (Rollout is { IsActive: true })
        {
            yield break;
        }

        if (Failure is not null)
        {
            yield return $"a reboot failed ({Failure}): automatic reboots are off until 'trireme rollout cancel'";
        }

        if (Cordoned.Count > 0)
        {
            yield return $"a reboot left {string.Join(", ", Cordoned)} cordoned: 'trireme rollout cancel' undoes that";
        }

        if (Required.Count > 0)
        {
            yield return $"system updates need a reboot: run 'trireme reboot {string.Join(' ', Required)}'";
        }
    }

    internal static RebootStatus Of(RolloutRecord record, IReadOnlyList<Node> nodes) =>
        new(
            Array.Find([record.Latest, record.Previous], rollout => rollout?.IsReboot == true),
            record.RebootFailure,
            [.. nodes.Where(node => TurnReport.Of(node)?.NeedsReboot == true).Select(node => node.Metadata.Name!)],
            [.. nodes.Where(Cordon.IsOurs).Select(node => node.Metadata.Name!)]
        );
}
