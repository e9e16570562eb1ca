using Trireme.Api.Documents;
using Trireme.Api.Models;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>Taints of devices are told when they were added: tolerations count from then.</summary>
internal sealed class ResourceSliceStrategy(TimeProvider time) : ResourceStrategy
{
    /// <inheritdoc/>
    public override void PrepareForCreate(WriteRequest request, ApiDocument obj) => Date(obj);

    /// <inheritdoc/>
    public override void PrepareForUpdate(WriteRequest request, ApiDocument obj, ApiDocument old) => Date(obj);

    private void Date(ApiDocument slice)
    {
        foreach (var taint in slice.Spec?.GetArray("devices")?.Objects.SelectMany(device => device.GetArray("taints")?.Objects ?? []) ?? [])
        {
            taint["timeAdded"] ??= KubernetesTime.Format(time.GetUtcNow());
        }
    }
}
