using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Pods;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Admission;

/// <summary>What an object takes of the resources that a quota can limit.</summary>
/// <remarks>https://kubernetes.io/docs/concepts/policy/resource-quotas/</remarks>
internal static class QuotaUsage
{
    /// <summary>What a pod must say itself where a quota limits it: each of its containers, be it 0. Everything else counts as nothing when it is not said.</summary>
    private static readonly HashSet<string> s_mustSpecify =
        new(StringComparer.Ordinal) { "cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory" };

    /// <summary>What the object takes, by the names that quotas use.</summary>
    public static Dictionary<string, decimal> Of(ResourceDefinition definition, ApiDocument obj)
    {
        var usage = new Dictionary<string, decimal>(StringComparer.Ordinal) { [$"count/{definition.GroupResource}"] = 1 };
        switch (definition.Group, definition.Plural)
        {
            case ("", "pods"):
                AddPod(usage, obj);
                break;
            case ("", "persistentvolumeclaims"):
                AddClaim(usage, obj.Spec);
                break;
            case ("", "services"):
                AddService(usage, obj.Spec);
                break;
            case ("", "secrets" or "configmaps" or "replicationcontrollers" or "resourcequotas"):
                usage[definition.Plural] = 1;
                break;
        }

        return usage;
    }

    /// <summary>The resource of which the objects take what a quota calls so.</summary>
    public static (string Group, string Plural) TakenBy(string name)
    {
        const string count = "count/";
        if (name.StartsWith(count, StringComparison.Ordinal))
        {
            var kind = name[count.Length..];
            var dot = kind.IndexOf('.', StringComparison.Ordinal);
            return dot < 0 ? ("", kind) : (kind[(dot + 1)..], kind[..dot]);
        }

        return name switch
        {
            "secrets" or "configmaps" or "replicationcontrollers" or "resourcequotas" => ("", name),
            "services" or "services.nodeports" or "services.loadbalancers" => ("", "services"),
            "persistentvolumeclaims" or "requests.storage" => ("", "persistentvolumeclaims"),
            _ when name.Contains(".storageclass.storage.k8s.io/", StringComparison.Ordinal) => ("", "persistentvolumeclaims"),
            _ when name.EndsWith(DeviceQuota.ClassSuffix, StringComparison.Ordinal) => (DeviceQuota.Group, DeviceQuota.Claims),
            _ => ("", "pods"),
        };
    }

    /// <summary>A quantity as people write it: milli-cpu, mebibytes, or a plain number.</summary>
    public static string Text(string resource, decimal value)
    {
        var isBytes = resource.EndsWith("memory", StringComparison.Ordinal) || resource.EndsWith("storage", StringComparison.Ordinal)
            || resource.Contains("hugepages-", StringComparison.Ordinal);
        return Quantity.Of(value, isBytes ? QuantityFormat.BinarySI : QuantityFormat.DecimalSI).ToString();
    }

    /// <summary>What the containers of a pod would have to say and do not, in words; null when nothing is missing.</summary>
    public static string? Missing(ApiObject? spec, IEnumerable<string> limited)
    {
        if (spec?.GetObject("resources") is { Count: > 0 })
        {
            // The pod says it for all of them (KEP-2837).
            return null;
        }

        var missing = new SortedDictionary<string, SortedSet<string>>(StringComparer.Ordinal);
        foreach (var resource in limited.Where(s_mustSpecify.Contains))
        {
            var dot = resource.IndexOf('.', StringComparison.Ordinal);
            var (list, name) = dot < 0 ? ("requests", resource) : (resource[..dot], resource[(dot + 1)..]);
            foreach (var container in ResourceFields.ContainersOf(spec))
            {
                if (ResourceFields.Read(ResourceFields.Resources(container, list), name) is null)
                {
                    if (!missing.TryGetValue(resource, out var containers))
                    {
                        missing[resource] = containers = new SortedSet<string>(StringComparer.Ordinal);
                    }

                    containers.Add(container.GetString("name") ?? "");
                }
            }
        }

        return missing.Count == 0 ? null : $"must specify {string.Join("; ", missing.Select(m => $"{m.Key} for: {string.Join(',', m.Value)}"))}";
    }

    private static void AddPod(Dictionary<string, decimal> usage, ApiDocument pod)
    {
        if (pod.Status?.GetString("phase") is "Succeeded" or "Failed")
        {
            // It takes nothing of its node any more.
            return;
        }

        usage["pods"] = 1;
        var resources = ResourceFields.OfPod(pod);
        foreach (var name in PodResources.RequestedNames(resources.Spec))
        {
            var sum = PodResources.Requested(resources, name);
            usage["requests." + name] = sum;
            if (!name.Contains('/', StringComparison.Ordinal))
            {
                usage[name] = sum;
            }
        }

        foreach (var name in PodResources.LimitedNames(resources.Spec))
        {
            usage["limits." + name] = PodResources.Limits(resources, name);
        }
    }

    private static void AddClaim(Dictionary<string, decimal> usage, ApiObject? spec)
    {
        var size = ResourceFields.Read(spec?.GetObject("resources")?.GetObject("requests"), "storage") ?? 0;
        usage["persistentvolumeclaims"] = 1;
        usage["requests.storage"] = size;
        if (spec?.GetString("storageClassName") is { Length: > 0 } storageClass)
        {
            usage[$"{storageClass}.storageclass.storage.k8s.io/persistentvolumeclaims"] = 1;
            usage[$"{storageClass}.storageclass.storage.k8s.io/requests.storage"] = size;
        }
    }

    private static void AddService(Dictionary<string, decimal> usage, ApiObject? spec)
    {
        var ports = spec?.GetArray("ports");
        usage["services"] = 1;
        switch (spec?.GetString("type"))
        {
            case "NodePort":
                usage["services.nodeports"] = ports?.Count ?? 0;
                break;
            case "LoadBalancer":
                usage["services.loadbalancers"] = 1;
                usage["services.nodeports"] = spec.GetBoolean("allocateLoadBalancerNodePorts") == false
                    ? ports?.Objects.Count(p => p.GetInt64("nodePort") > 0) ?? 0
                    : ports?.Count ?? 0;
                break;
        }
    }
}
