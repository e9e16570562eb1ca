using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;

namespace Trireme.ApiServer.Admission;

/// <summary>A namespace's LimitRanges give containers default requests and limits, and bound those of containers, pods and claims.</summary>
internal sealed class LimitRanger(ResourceLookup lookup) : IAdmissionPlugin
{
    /// <inheritdoc/>
    public string Name => "LimitRanger";

    /// <inheritdoc/>
    public ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.Operation != AdmissionOperation.Create || !request.IsCore("pods") || request.Object?.Spec is not { } spec)
        {
            return ValueTask.CompletedTask;
        }

        foreach (var item in Items(request, "Container"))
        {
            var set = new List<string>();
            foreach (var (list, sort) in (ReadOnlySpan<(string, string)>)[("containers", "container"), ("initContainers", "init container")])
            {
                foreach (var container in spec.GetArray(list)?.Objects ?? [])
                {
                    Default(container, sort, "request", item.GetObject("defaultRequest") ?? item.GetObject("default"), set);
                    Default(container, sort, "limit", item.GetObject("default"), set);
                }
            }

            if (set.Count > 0)
            {
                request.Object.Root.GetOrAddObject("metadata").GetOrAddObject("annotations")["kubernetes.io/limit-ranger"] = "LimitRanger plugin set: " + string.Join("; ", set);
            }
        }

        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        var isResize = request is { Operation: AdmissionOperation.Update, Subresource: "resize", Resource: { Group: "", Plural: "pods" } };
        if ((request.Operation != AdmissionOperation.Create && !isResize) || request.Object is not { } obj)
        {
            return ValueTask.CompletedTask;
        }

        var problems = new List<string>();
        if (isResize || request.IsCore("pods"))
        {
            foreach (var item in Items(request, "Container"))
            {
                foreach (var container in ResourceFields.ContainersOf(obj.Spec))
                {
                    Check(
                        "Container",
                        item,
                        (list, resource) => ResourceFields.Read(ResourceFields.Resources(container, list), resource),
                        problems);
                }
            }

            foreach (var item in Items(request, "Pod"))
            {
                Check("Pod", item, (list, resource) => Whole(obj.Spec, list, resource), problems);
            }
        }
        else if (request.IsCore("persistentvolumeclaims"))
        {
            foreach (var item in Items(request, "PersistentVolumeClaim"))
            {
                Check(
                    "PersistentVolumeClaim",
                    item,
                    (list, resource) => ResourceFields.Read(obj.Spec?.GetObject("resources")?.GetObject("requests"), resource),
                    problems);
            }
        }

        return problems.Count == 0
            ? ValueTask.CompletedTask
            : throw request.Forbidden(problems.Count == 1 ? problems[0] : $"[{string.Join(", ", problems)}]");
    }

    private static void Default(ApiObject container, string sort, string bound, ApiObject? defaults, List<string> set)
    {
        var missing = (defaults ?? []).Select(d => d.Key).Where(resource => container.Find("resources", bound + "s", resource) is null).Order(StringComparer.Ordinal).ToList();
        missing.ForEach(resource => container.GetOrAddObject("resources").GetOrAddObject(bound + "s")[resource] = defaults![resource]);
        if (missing.Count > 0)
        {
            set.Add($"{string.Join(", ", missing)} {bound} for {sort} {container.GetString("name")}");
        }
    }

    private static void Check(string kind, ApiObject item, Func<string, string, decimal?> used, List<string> problems)
    {
        foreach (var (resource, quantity) in item.GetObject("min") ?? [])
        {
            var bound = ResourceFields.Read(item.GetObject("min"), resource) ?? 0;
            var request = used("requests", resource);
            if (request is null)
            {
                problems.Add($"minimum {resource} usage per {kind} is {quantity.AsString()}.  No request is specified");
            }
            else if (request < bound)
            {
                problems.Add($"minimum {resource} usage per {kind} is {quantity.AsString()}, but request is {QuotaUsage.Text(resource, request.Value)}");
            }
        }

        foreach (var (resource, quantity) in item.GetObject("max") ?? [])
        {
            var bound = ResourceFields.Read(item.GetObject("max"), resource) ?? 0;
            var limit = used("limits", resource);
            if (limit is null)
            {
                problems.Add($"maximum {resource} usage per {kind} is {quantity.AsString()}.  No limit is specified");
            }
            else if (limit > bound)
            {
                problems.Add($"maximum {resource} usage per {kind} is {quantity.AsString()}, but limit is {QuotaUsage.Text(resource, limit.Value)}");
            }
        }

        foreach (var (resource, quantity) in item.GetObject("maxLimitRequestRatio") ?? [])
        {
            var bound = ResourceFields.Read(item.GetObject("maxLimitRequestRatio"), resource) ?? 0;
            var request = used("requests", resource) ?? 0;
            var limit = used("limits", resource) ?? 0;
            if (request > 0 && limit / request > bound)
            {
                problems.Add($"{resource} max limit to request ratio per {kind} is {quantity.AsString()}, but provided ratio is {Text(limit / request)}");
            }
        }
    }

    private static decimal? Whole(ApiObject? spec, string list, string resource)
    {
        var pod = new Pod { Spec = ResourceFields.OfPod(spec) };
        return (list == "limits" ? PodResources.Limits(pod.Spec, resource) : PodResources.Requested(pod, resource)) is var sum and > 0 ? sum : null;
    }

    private static string Text(decimal? value) => (value ?? 0).ToString("0.######", System.Globalization.CultureInfo.InvariantCulture);

    private IEnumerable<ApiObject> Items(AdmissionRequest request, string type) =>
        lookup.List("", "limitranges", request.Namespace)
            .SelectMany(r => r.Spec?.GetArray("limits")?.Objects ?? [])
            .Where(i => i.GetString("type") == type);
}
