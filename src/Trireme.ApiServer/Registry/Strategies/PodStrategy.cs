using Trireme.Api.Documents;
using Trireme.Api.Pods;
using Trireme.Api.Validation;
using Trireme.ApiServer.Admission;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>Pods: their first status, graceful deletion, and the parts that ephemeralcontainers and resize may change.</summary>
internal sealed class PodStrategy(TimeProvider time) : ResourceStrategy
{
    /// <inheritdoc/>
    public override void PrepareForCreate(WriteRequest request, ApiDocument obj)
    {
        MirrorServiceAccount(obj);
        var status = new ApiObject();
        status.Set("phase", "Pending");
        status.Set("qosClass", PodResources.QosClass(ResourceFields.OfPod(obj.Spec)));
        if (obj.Spec?.GetArray("schedulingGates") is { Count: > 0 })
        {
            var condition = new ApiObject();
            condition.Set("type", "PodScheduled");
            condition.Set("status", "False");
            condition.Set("lastProbeTime", ApiScalar.Null);
            condition.Set("lastTransitionTime", Api.Models.KubernetesTime.Format(time.GetUtcNow()));
            condition.Set("reason", "SchedulingGated");
            condition.Set("message", "Scheduling is blocked due to non-empty scheduling gates");
            status.Set("conditions", new ApiArray([condition]));
        }

        obj["status"] = status;
    }

    /// <inheritdoc/>
    public override void PrepareForUpdate(WriteRequest request, ApiDocument obj, ApiDocument old)
    {
        base.PrepareForUpdate(request, obj, old);
        MirrorServiceAccount(obj);
    }

    /// <summary>The scheduler's choice of a node is none: a pod begins with generation 1, wherever it runs (KEP-5067).</summary>
    public override bool IsNewGeneration(ApiDocument obj, ApiDocument old) =>
        base.IsNewGeneration(obj, old) && (obj.Spec?.GetString("nodeName") ?? "") == (old.Spec?.GetString("nodeName") ?? "");

    /// <inheritdoc/>
    public override ApiDocument? Project(WriteRequest request, string subresource, ApiDocument old, ApiDocument incoming)
    {
        switch (subresource)
        {
            case "status":
                var result = base.Project(request, subresource, old, incoming)!;
                if (result.Status is { } status && old.Status?.GetString("qosClass") is { Length: > 0 } qos)
                {
                    status.Set("qosClass", qos);
                }

                // Where the two fields disagree the older one counts: its writer may not know the other.
                if (result.Status?.GetString("podIP") is { Length: > 0 } address && result.Status.GetArray("podIPs") is [var first, ..] && first["ip"]?.AsString() != address)
                {
                    result.Status.Set("podIPs", new ApiArray([new ApiObject { { "ip", address } }]));
                }

                return result;
            case "ephemeralcontainers":
                var debugged = old.Clone();
                debugged.Root.GetOrAddObject("spec")["ephemeralContainers"] = incoming.Spec?["ephemeralContainers"]?.DeepClone();
                return debugged;
            case "resize":
                var resized = old.Clone();
                TakeResources(resized, incoming, "containers");
                TakeResources(resized, incoming, "initContainers");
                if (old.Spec?["resources"] is not null || incoming.Spec?["resources"] is not null)
                {
                    resized.Root.GetOrAddObject("spec")["resources"] = incoming.Spec?["resources"]?.DeepClone();
                }

                return resized;
            default:
                return null;
        }
    }

    /// <inheritdoc/>
    public override void Validate(WriteRequest request, ApiDocument obj, ApiDocument? old, List<FieldError> errors)
    {
        if (old is null || request.Info.Subresource != "resize")
        {
            return;
        }

        // The class decides where the node keeps the pod and when it is evicted: both are settled when it starts.
        var qos = PodResources.QosClass(ResourceFields.OfPod(obj.Spec));
        if (qos != (old.Status?.GetString("qosClass") ?? PodResources.QosClass(ResourceFields.OfPod(old.Spec))))
        {
            errors.Add(FieldError.Invalid(FieldPath.Of("spec"), qos, "Pod QOS Class may not change as a result of resizing"));
        }
    }

    /// <inheritdoc/>
    public override long GracePeriodSeconds(ApiDocument obj, long? requested)
    {
        // What no node agent runs has nobody to end it: KEP-less rule of pkg/registry/core/pod since 1.0.
        if (string.IsNullOrEmpty(obj.Spec?.GetString("nodeName")) || obj.Status?.GetString("phase") is "Succeeded" or "Failed")
        {
            return 0;
        }

        var grace = requested ?? obj.Spec!.GetInt64("terminationGracePeriodSeconds") ?? 30;
        return grace < 0 ? 1 : grace;
    }

    private static void MirrorServiceAccount(ApiDocument obj)
    {
        if (obj.Spec is { } spec)
        {
            spec.SetOrRemove("serviceAccount", spec.GetString("serviceAccountName"));
        }
    }

    /// <summary>The containers as they were with the resources that are wanted now. Names and number are the wanted ones too: validation refuses what changes them.</summary>
    private static void TakeResources(ApiDocument target, ApiDocument source, string list)
    {
        if (target.Spec?.GetArray(list) is not { } before || source.Spec?.GetArray(list) is not { } wanted)
        {
            return;
        }

        var old = before.Objects.ToList();
        before.Clear();
        foreach (var (i, other) in wanted.Objects.Index())
        {
            if (i >= old.Count)
            {
                before.Add(other.DeepClone());
                continue;
            }

            foreach (var field in (ReadOnlySpan<string>)["name", "resources", "resizePolicy"])
            {
                old[i][field] = other[field]?.DeepClone();
            }

            before.Add(old[i]);
        }
    }
}
