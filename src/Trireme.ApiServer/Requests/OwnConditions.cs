using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Requests;

/// <summary>Conditions that the server itself reports of objects without a namespace.</summary>
internal static class OwnConditions
{
    /// <summary>Applies a condition to an object's status, unless that says it already. Of several servers that saw the same version one succeeds.</summary>
    /// <param name="loopback">The way to the registry.</param>
    /// <param name="obj">The object as it was seen.</param>
    /// <param name="manager">Who owns the condition.</param>
    /// <param name="condition">Without its time.</param>
    /// <param name="now">Its time, if its status changes.</param>
    /// <param name="cancellationToken">Ends the request.</param>
    /// <exception cref="ApiStatusException">It is refused, and not because the object has changed or gone meanwhile.</exception>
    public static async Task ReportAsync(this Loopback loopback, ApiDocument obj, string manager, ApiObject condition, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var former = obj.Status?.GetArray("conditions")?.Objects.FirstOrDefault(c => c.GetString("type") == condition.GetString("type"));
        if (condition.All(field => ApiNode.DeepEquals(field.Value, former?[field.Key])))
        {
            return;
        }

        condition["lastTransitionTime"] = (former?.GetString("status") == condition.GetString("status") ? former?.GetString("lastTransitionTime") : null) ?? KubernetesTime.Format(now);
        var applied = new ApiDocument(obj.ApiVersion, obj.Kind) { ["status"] = new ApiObject { ["conditions"] = new ApiArray { condition } } };
        (applied.Metadata.Name, applied.Metadata.ResourceVersion) = (obj.Metadata.Name, obj.Metadata.ResourceVersion);
        var resource = BuiltInResources.Get(obj.ApiVersion, obj.Kind);
        var path = $"{resource.ApiPath}/{resource.Plural}/{obj.Metadata.Name}/status?force=true&fieldManager={manager}";
        if (await loopback.SendAsync("PATCH", path, applied.ToUtf8(), "application/apply-patch+yaml", cancellationToken) is { Code: not (404 or 409) } answer)
        {
            answer.Demand();
        }
    }
}
