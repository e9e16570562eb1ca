using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Import.Reading;

namespace Trireme.Import.Planning;

/// <summary>Keeps a Service's node ports, and a cluster IP that its manifest chose, where the target allows.</summary>
internal static class ServiceAddresses
{
    // Only a field that a client has set has a manager.
    public static string? PinnedClusterIP(ImportItem item)
    {
        var address = item.Source.Spec.Text("clusterIP");
        var isChosen = item
            .Source.Metadata.Node.Objects("managedFields")
            .Any(entry => entry.Find("fieldsV1", "f:spec", "f:clusterIP") is not null);
        return item.Kind == "Service" && isChosen && address is not ("" or "None") ? address : null;
    }

    /// <summary>Removes the address or port that the target refused. Returns false if the error is about something else.</summary>
    public static bool TryRelease(ImportItem item, ApiDocument body, ApiException error)
    {
        if (item.Kind != "Service" || body.Spec is not { } spec)
        {
            return false;
        }

        var refused = (error.Status.Details?.Causes ?? []).ConvertAll(cause => cause.Field ?? "");
        if (
            refused.Exists(path => path.StartsWith("spec.clusterIP", StringComparison.Ordinal))
            && spec.Text("clusterIP") is not ("" or "None") and var address
        )
        {
            spec.RemoveAll(name => name is "clusterIP" or "clusterIPs");
            item.Warnings.Add(
                $"Cluster IP {address} is not available in the target, so the Service gets another. Update its manifest and clients"
            );
            return true;
        }

        if (refused.Contains("spec.healthCheckNodePort") && spec.Remove("healthCheckNodePort"))
        {
            item.Warnings.Add("Its health check node port is not available in the target, so the Service gets another");
            return true;
        }

        foreach (var (index, port) in spec.Objects("ports").Index())
        {
            if (refused.Contains($"spec.ports[{index}].nodePort") && port.GetInt32("nodePort") is { } number)
            {
                item.Warnings.Add($"Node port {number} is not available in the target, so the Service gets another");
                return port.Remove("nodePort");
            }
        }

        return false;
    }
}
