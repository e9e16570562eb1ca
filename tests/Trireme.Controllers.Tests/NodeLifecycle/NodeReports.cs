using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Tests.NodeLifecycle;

internal static class NodeReports
{
    /// <summary>Replaces the node's conditions. A null type reports no problem.</summary>
    public static Node Report(this Node node, string? type, string reason = "Failing", string ready = "True")
    {
        node.Status!.Conditions = [new() { Type = "Ready", Status = ready }];
        if (type is not null)
        {
            node.Status.Conditions.Add(
                new()
                {
                    Type = type,
                    Status = "True",
                    Reason = reason,
                }
            );
        }

        return node;
    }
}
