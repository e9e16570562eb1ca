namespace Trireme.Api.Validation;

/// <summary>Where a pod may run: selectors, affinities, tolerations, spread and gates.</summary>
internal static class SchedulingValidation
{
    public const string Required = "requiredDuringSchedulingIgnoredDuringExecution";
    public const string Preferred = "preferredDuringSchedulingIgnoredDuringExecution";

    public static void Pod(Place spec)
    {
        spec["nodeSelector"].Labels();
        spec["preemptionPolicy"].OneOf("PreemptLowerPriority", "Never");
        spec["tolerations"].Items.ForEach(Toleration);
        spec["schedulingGates"].Items.ForEach(gate => gate["name"].At(gate).Check(NameRules.QualifiedName));
        spec["schedulingGates"].Repeated(gate => gate["name"].Text).ForEach(gate => gate["name"].At(gate).DuplicateIf(true));
        spec.Each(["affinity"], Affinity);
        spec.Each(["topologySpreadConstraints"], Spread);
    }

    public static void NodeSelector(Place selector)
    {
        selector["nodeSelectorTerms"].Require("must have at least one node selector term");
        selector["nodeSelectorTerms"].Items.ForEach(term => NodeTerm(term, isRequired: true));
    }

    public static void Toleration(Place toleration)
    {
        var (how, value) = (toleration["operator"], toleration["value"]);
        toleration["key"].CheckIfSet(NameRules.QualifiedName);
        how.InvalidIf(toleration["key"].IsEmpty && how.Text != "Exists", "operator must be Exists when `key` is empty, which means \"match all values and all keys\"");
        toleration["effect"].InvalidIf(toleration["tolerationSeconds"].IsSet && toleration["effect"].Text != "NoExecute", "effect must be 'NoExecute' when `tolerationSeconds` is set");
        Effect(toleration["effect"]);

        // Kubernetes names the two that compare numbers also while they are switched off.
        if (how.UnsupportedIf(how.Text is "Lt" or "Gt", "Equal", "Exists", "Lt", "Gt") && how.OneOf("Equal", "Exists") && value.IsSet)
        {
            _ = value.At(how).InvalidIf(how.Text == "Exists", "value must be empty when `operator` is 'Exists'") && value.At(how).Check(NameRules.LabelValue);
        }
    }

    public static bool Effect(Place effect) => effect.OneOf("NoSchedule", "PreferNoSchedule", "NoExecute");

    /// <summary>All terms of an affinity that are about other pods.</summary>
    public static IEnumerable<Place> PodTerms(Place affinity) =>
        affinity.Given("podAffinity", "podAntiAffinity").SelectMany(kind => affinity[kind][Required].Items.Concat(affinity[kind][Preferred].Items.Select(term => term["podAffinityTerm"])));

    private static void Affinity(Place affinity)
    {
        affinity["nodeAffinity"].Each([Required], NodeSelector);
        affinity["nodeAffinity"][Preferred].Items.ForEach(term => NodeTerm(term["preference"], isRequired: false));
        foreach (var term in affinity.Given("nodeAffinity", "podAffinity", "podAntiAffinity").SelectMany(kind => affinity[kind][Preferred].Items))
        {
            term["weight"].InvalidIf(term["weight"].Number is not (>= 1 and <= 100), "must be in the range 1-100");
        }

        foreach (var term in PodTerms(affinity))
        {
            var mismatched = term["mismatchLabelKeys"].Texts.ToHashSet();
            Selection(term);
            term["namespaceSelector"].LabelSelector();
            term["namespaces"].Items.ForEach(name => name.At(term["namespace"]).Check(NameRules.Dns1123Label));
            term["matchLabelKeys"].Items.ForEach(key => key.InvalidIf(mismatched.Contains(key.Text), "exists in both matchLabelKeys and mismatchLabelKeys"));
            term["topologyKey"].Check(NameRules.QualifiedName);
        }
    }

    private static void NodeTerm(Place term, bool isRequired)
    {
        term["matchExpressions"].Items.ForEach(expression => expression.Requirement(compares: true, ofLabelValues: isRequired));
        foreach (var field in term["matchFields"].Items)
        {
            if (field["operator"].InvalidIf(field["operator"].Text is not ("In" or "NotIn"), "not a valid selector operator"))
            {
                field["values"].RequiredIf(field["values"].Count != 1, "must be only one value when `operator` is 'In' or 'NotIn' for node field selector");
            }

            if (field["key"].InvalidIf(field["key"].Text != "metadata.name", "not a valid field selector key"))
            {
                field["values"].Items.ForEach(name => name.Check(NameRules.Dns1123Subdomain));
            }
        }
    }

    private static void Selection(Place term)
    {
        term["labelSelector"].LabelSelector();
        term["topologyKey"].Require("can not be empty");
        foreach (var keys in term.Given("matchLabelKeys", "mismatchLabelKeys"))
        {
            if (term[keys].Forbid("must not be specified when labelSelector is not set", !term["labelSelector"].IsSet))
            {
                term[keys].Items.ForEach(key => key.Check(NameRules.QualifiedName));
            }
        }
    }

    private static void Spread(Place constraints)
    {
        foreach (var same in constraints.Items.GroupBy(c => $"{{{c["topologyKey"].Text}, {c["whenUnsatisfiable"].Text}}}"))
        {
            same.SkipLast(1).ToList().ForEach(c => c["{topologyKey, whenUnsatisfiable}"].With(same.Key).DuplicateIf(true));
        }

        foreach (var constraint in constraints.Items)
        {
            var (domains, action) = (constraint["minDomains"], constraint["whenUnsatisfiable"].Text);
            Selection(constraint);
            constraint.Each(["maxSkew", "minDomains"], number => number.Positive());
            constraint.Each(["whenUnsatisfiable", "nodeAffinityPolicy", "nodeTaintsPolicy"], choice => choice.OneOfSchema());
            domains.InvalidIf(domains.IsSet && action != "DoNotSchedule", $"can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {action}");
        }
    }
}
