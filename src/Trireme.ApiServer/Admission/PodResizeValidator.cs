using System.Globalization;
using Trireme.Api;
using Trireme.Api.Pods;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>Refuses a resize that the pod's node could never grant, not even with nothing else on it (KEP-1287).</summary>
internal sealed class PodResizeValidator(ResourceLookup lookup) : IAdmissionPlugin
{
    // With the unit in which each is told.
    private static readonly (string Name, int Scale)[] s_resources = [("cpu", 1000), ("memory", 1)];

    /// <inheritdoc/>
    public string Name => "PodResizeValidator";

    /// <inheritdoc/>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request is not { Subresource: "resize", Object: { } pod, OldObject: { } old } || pod.Metadata.Generation == old.Metadata.Generation
            || pod.Spec?.GetString("nodeName") is not { Length: > 0 } name)
        {
            return;
        }

        var node = await lookup.FindAsync("", "nodes", null, name, cancellationToken) ?? throw request.Forbidden($"node \"{name}\" not found");
        var spec = ResourceFields.OfPod(pod.Spec);
        var lacking = (
            from resource in s_resources
            let asked = PodResources.Requested(spec, resource.Name)
            let has = ResourceFields.Read(node.Status?.GetObject("allocatable"), resource.Name) ?? 0
            where asked > has
            select string.Create(CultureInfo.InvariantCulture, $"{resource.Name}, requested: {Whole(asked, resource.Scale)}, allocatable: {Whole(has, resource.Scale)}")).ToList();
        if (lacking.Count > 0)
        {
            var refusal = request.Forbidden($"node didn't have enough allocatable resources: {string.Join("; ", lacking)}").Status;
            throw new ApiStatusException(refusal with { Causes = [new StatusCause("NodeCapacity", "", "")] });
        }
    }

    private static decimal Whole(decimal amount, int scale) => decimal.Ceiling(Math.Min(amount, long.MaxValue) * scale);
}
