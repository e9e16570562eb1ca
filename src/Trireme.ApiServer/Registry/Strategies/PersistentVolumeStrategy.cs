using Trireme.Api.Documents;
using Trireme.Api.Models;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>A volume begins as pending, and says since when it is in its phase.</summary>
internal sealed class PersistentVolumeStrategy(TimeProvider time) : ResourceStrategy
{
    private const string Since = "lastPhaseTransitionTime";

    public override void PrepareForCreate(WriteRequest request, ApiDocument obj) => obj["status"] = new ApiObject { { "phase", "Pending" }, { Since, KubernetesTime.Format(time.GetUtcNow()) } };

    public override ApiDocument? Project(WriteRequest request, string subresource, ApiDocument old, ApiDocument incoming)
    {
        var result = base.Project(request, subresource, old, incoming);
        if (result?.Status is { } status && (status[Since] is null || status.GetString(Since) == old.Status?.GetString(Since)))
        {
            status.SetOrRemove(Since, status.GetString("phase") == old.Status?.GetString("phase") ? old.Status?.GetString(Since) : KubernetesTime.Format(time.GetUtcNow()));
        }

        return result;
    }
}
