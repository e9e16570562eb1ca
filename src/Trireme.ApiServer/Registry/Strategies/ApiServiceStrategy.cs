using Trireme.Api.Documents;
using Trireme.Api.Models;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>An APIService without a service is available from its first moment.</summary>
internal sealed class ApiServiceStrategy(TimeProvider time) : ResourceStrategy
{
    /// <inheritdoc/>
    public override void PrepareForCreate(WriteRequest request, ApiDocument obj)
    {
        base.PrepareForCreate(request, obj);
        if (obj.Spec?["service"] is null)
        {
            obj.Root.GetOrAddObject("status").GetOrAddArray("conditions").Add(new ApiObject
            {
                ["type"] = "Available",
                ["status"] = "True",
                ["lastTransitionTime"] = KubernetesTime.Format(time.GetUtcNow()),
                ["reason"] = "Local",
                ["message"] = "Local APIServices are always available",
            });
        }
    }
}
