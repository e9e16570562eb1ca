using Trireme.Api.Documents;

namespace Trireme.ApiServer.Admission;

/// <summary>A pod that names a runtime class bears what that costs beside its containers, and runs only where the class can.</summary>
/// <remarks>https://kubernetes.io/docs/concepts/containers/runtime-class/</remarks>
internal sealed class RuntimeClassAdmission(ResourceLookup lookup) : IAdmissionPlugin
{
    /// <inheritdoc/>
    public string Name => "RuntimeClass";

    /// <inheritdoc/>
    public async ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.Operation != AdmissionOperation.Create || !request.IsCore("pods") || request.Object?.Spec is not { } spec)
        {
            return;
        }

        var runtime = await ClassOfAsync(request, spec, cancellationToken);
        if (OverheadOf(runtime) is { Count: > 0 } overhead)
        {
            DemandOverhead(request, spec, overhead);
            spec.Set("overhead", overhead.DeepClone());
        }

        if (runtime?["scheduling"]?.AsObject() is { } scheduling)
        {
            SetNodeSelector(request, spec, scheduling);
            foreach (var toleration in scheduling.GetArray("tolerations")?.Objects ?? [])
            {
                if (spec.GetArray("tolerations")?.Objects.Any(t => ApiNode.DeepEquals(t, toleration)) != true)
                {
                    spec.GetOrAddArray("tolerations").Add(toleration.Clone());
                }
            }
        }
    }

    /// <summary>Neither the pod's author nor a webhook may make up an overhead.</summary>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.Operation == AdmissionOperation.Create && request.IsCore("pods") && request.Object?.Spec is { } spec && spec["overhead"] is not null)
        {
            DemandOverhead(request, spec, OverheadOf(await ClassOfAsync(request, spec, cancellationToken)));
        }
    }

    private async ValueTask<ApiDocument?> ClassOfAsync(AdmissionRequest request, ApiObject spec, CancellationToken cancellationToken) =>
        spec.GetString("runtimeClassName") is not { Length: > 0 } name ? null
        : await lookup.FindAsync("node.k8s.io", "runtimeclasses", null, name, cancellationToken) ?? throw request.Forbidden($"pod rejected: RuntimeClass \"{name}\" not found");

    private static ApiObject? OverheadOf(ApiDocument? runtime) => runtime?["overhead"]?["podFixed"]?.AsObject();

    private static void DemandOverhead(AdmissionRequest request, ApiObject spec, ApiObject? wanted)
    {
        var given = spec.GetObject("overhead");
        if (given is { Count: > 0 } && !ApiNode.DeepEquals(given, wanted))
        {
            throw request.Forbidden(wanted is null
                ? "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead"
                : "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead");
        }
    }

    private static void SetNodeSelector(AdmissionRequest request, ApiObject spec, ApiObject scheduling)
    {
        foreach (var (label, value) in scheduling.GetObject("nodeSelector") ?? [])
        {
            var selector = spec.GetOrAddObject("nodeSelector");
            if (selector[label] is { } own && !ApiNode.DeepEquals(own, value))
            {
                throw request.Forbidden($"conflict: runtimeClass.scheduling.nodeSelector[{label}] = {value.AsString()}; pod.spec.nodeSelector[{label}] = {own.AsString()}");
            }

            selector.Set(label, value);
        }
    }
}
