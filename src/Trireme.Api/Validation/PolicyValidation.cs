namespace Trireme.Api.Validation;

/// <summary>Small kinds that say how a cluster is to be used: namespaces, nodes, budgets, classes, leases.</summary>
internal static class PolicyValidation
{
    private const long HighestUserPriority = 1_000_000_000;

    public static void Namespace(Place root)
    {
        foreach (var name in root["spec"]["finalizers"].Items.Select(name => name.At(root["spec"]["finalizers"])))
        {
            name.Check(NameRules.QualifiedName);
            MetadataValidation.QualifiedFinalizer(name);
        }
    }

    public static void Node(Place node)
    {
        var ranges = node["spec"]["podCIDRs"];
        Taints(node);
        ranges.Items.ForEach(range => range.Range());
        ranges.InvalidIf(Checks.RepeatsFamily(ranges.Texts), "may specify no more than one CIDR for each IP family");
    }

    public static void UpdateNode(Place node, Place old)
    {
        node.Again(Taints);
        old["spec"].Given("podCIDRs", "providerID").ForEach(field =>
            node["spec"][field].ForbiddenIf(node["spec"][field].Differs(old["spec"][field]), $"node updates may not change {field.TrimEnd('s')} except from \"\" to valid"));
    }

    public static void DisruptionBudget(Place budget)
    {
        var spec = budget["spec"];
        spec.InvalidIf(spec["minAvailable"].IsSet && spec["maxUnavailable"].IsSet, "minAvailable and maxUnavailable cannot be both set");
        spec.Each(["minAvailable", "maxUnavailable"], bound => bound.CountOrPercent());
        spec["selector"].LabelSelector();
        spec["unhealthyPodEvictionPolicy"].OneOfSchema();
    }

    public static void PriorityClass(Place root)
    {
        var name = root["metadata"]["name"];
        root["preemptionPolicy"].OneOf("PreemptLowerPriority", "Never");
        _ = name.Text.StartsWith("system-", StringComparison.Ordinal)
            ? name.ForbiddenIf(
                name.Text is not ("system-node-critical" or "system-cluster-critical"),
                $"priority class names with 'system-' prefix are reserved for system use only. error: {name.Text} is not a known system priority class")
            : root["value"].ForbiddenIf(root["value"].Number > HighestUserPriority, $"maximum allowed value of a user defined priority is {HighestUserPriority}");
    }

    public static void RuntimeClass(Place root)
    {
        var tolerations = root["scheduling"]["tolerations"];
        root["handler"].Require(NameRules.Dns1123Label);
        ResourceValidation.Overhead(root["overhead"]["podFixed"].At(root["overhead"]));
        root["scheduling"]["nodeSelector"].Labels();
        tolerations.Items.ForEach(SchedulingValidation.Toleration);
        tolerations.Repeated(toleration => toleration.Without("tolerationSeconds").Value!.ToString()).ForEach(toleration => toleration.DuplicateIf(true));
    }

    public static void Lease(Place lease)
    {
        lease["spec"]["leaseDurationSeconds"].Positive("must be greater than 0");
        lease["spec"]["leaseTransitions"].NotNegative();
    }

    private static void Taints(Place node)
    {
        // Taints were an annotation once, and are still named so.
        var taints = node["spec"]["taints"].At(node["metadata"]["taints"]);
        foreach (var taint in taints.Items)
        {
            taint["key"].Check(NameRules.QualifiedName);
            taint["value"].Check(NameRules.LabelValue);
            _ = taint["effect"].Require() && SchedulingValidation.Effect(taint["effect"]);
        }

        taints.Repeated(t => (t["key"].Text, t["effect"].Text)).ForEach(t => t.Add(FieldError.Duplicate(t.Path, t.Shown, "taints must be unique by key and effect pair")));
    }
}
