using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;

namespace Trireme.ApiServer.Admission;

/// <summary>Sets the <see cref="FencingGate"/> in the write that binds a pod, before its node can see it.</summary>
internal sealed class FencingGateAdmission(ResourceLookup lookup) : IAdmissionPlugin
{
    public string Name => "FencingGate";

    public async ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (
            request is not { Subresource: "binding", Resource.Plural: "pods", Object: { } pod }
            || pod.Spec?.GetString("nodeName") is not { Length: > 0 } nodeName
        )
        {
            return;
        }

        // Most pods have no annotation, and are spared the conversion to models.
        var podNamespace = await lookup.FindAsync("", "namespaces", null, pod.Metadata.Namespace!, cancellationToken);
        var isAnnotated =
            pod.Metadata.GetAnnotation(FailoverAnnotations.Failover) is not null
            || podNamespace?.Metadata.GetAnnotation(FailoverAnnotations.Failover) is not null;
        if (
            isAnnotated
            && podNamespace is not null
            && await lookup.FindAsync("", "nodes", null, nodeName, cancellationToken) is { } node
            && FencingGate.AppliesTo(
                ModelJson.Read<Pod>(pod.ToUtf8()),
                ModelJson.Read<Namespace>(podNamespace.ToUtf8()),
                ModelJson.Read<Node>(node.ToUtf8())
            )
        )
        {
            pod.Metadata.SetLabel(FencingGate.Label, "closed");
        }
    }
}
