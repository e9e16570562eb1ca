using Trireme.Api.Documents;
using Trireme.Api.Selectors;

namespace Trireme.Api.Validation;

/// <summary>The kinds that keep pods running.</summary>
internal static class WorkloadValidation
{
    public static void Deployment(Place root)
    {
        var (spec, strategy) = (root["spec"], root["spec"]["strategy"]);
        var (rolling, deadline) = (strategy["rollingUpdate"], spec["progressDeadlineSeconds"]);
        ReplicaSet(root);
        spec.NoneNegative("revisionHistoryLimit", "progressDeadlineSeconds");
        deadline.InvalidIf(deadline.Number <= (spec["minReadySeconds"].Number ?? 0), "must be greater than minReadySeconds");
        if (strategy["type"].Text == "RollingUpdate")
        {
            rolling["maxUnavailable"].CountOrPercent();
            rolling["maxSurge"].CountOrPercent(capAtHundred: false);
            rolling["maxUnavailable"].InvalidIf(rolling["maxUnavailable"].IsZero() && rolling["maxSurge"].IsZero(), "may not be 0 when `maxSurge` is 0");
        }
        else if (strategy.UnsupportedIf(strategy["type"].Text != "Recreate", "Recreate", "RollingUpdate"))
        {
            rolling.Forbid("may not be specified when strategy `type` is 'Recreate'");
        }
    }

    public static void ReplicaSet(Place root)
    {
        var spec = root["spec"];
        spec.NoneNegative("replicas", "minReadySeconds");
        spec["selector"].Require();
        if (spec["selector"].InvalidIf(!Selector(spec, "deployment"), "invalid label selector"))
        {
            Template(spec["template"], "ReplicaSet");
        }
    }

    public static void DaemonSet(Place root)
    {
        var (spec, strategy) = (root["spec"], root["spec"]["updateStrategy"]);
        var (unavailable, surge) = (strategy["rollingUpdate"]["maxUnavailable"], strategy["rollingUpdate"]["maxSurge"]);
        spec.NoneNegative("minReadySeconds", "revisionHistoryLimit");
        Selector(spec, "daemonset");
        Template(spec["template"], "DaemonSet");
        if (strategy["type"].Text != "OnDelete" && strategy.UnsupportedIf(strategy["type"].Text != "RollingUpdate", "RollingUpdate", "OnDelete"))
        {
            unavailable.CountOrPercent();
            surge.CountOrPercent();
            surge.InvalidIf(!unavailable.IsZero() && !surge.IsZero(), "may not be set when maxUnavailable is non-zero");
            unavailable.RequiredIf(unavailable.IsZero() && surge.IsZero(), "cannot be 0 when maxSurge is 0");
        }
    }

    public static void StatefulSet(Place root)
    {
        var (spec, strategy) = (root["spec"], root["spec"]["updateStrategy"]);
        var rolling = strategy["rollingUpdate"];
        spec.NoneNegative("replicas", "minReadySeconds");
        spec["ordinals"]["start"].NotNegative();
        _ = spec["serviceName"].IsEmpty || spec["serviceName"].Check(NameRules.Dns1123Label);
        spec["podManagementPolicy"].InvalidIf(spec["podManagementPolicy"].Text is not ("OrderedReady" or "Parallel"), "must be 'OrderedReady' or 'Parallel'");
        spec["persistentVolumeClaimRetentionPolicy"].Each(["whenDeleted", "whenScaled"], policy => policy.OneOf("Retain", "Delete"));
        strategy.InvalidIf(strategy["type"].Text is not ("RollingUpdate" or "OnDelete"), "must be 'RollingUpdate' or 'OnDelete'");
        rolling.InvalidIf(rolling.IsSet && strategy["type"].Text == "OnDelete", "only allowed for updateStrategy 'RollingUpdate'");
        rolling["partition"].NotNegative();
        rolling["maxUnavailable"].CountOrPercent();
        rolling["maxUnavailable"].InvalidIf(rolling["maxUnavailable"].IsZero(), "cannot be 0");
        spec["selector"].Require();
        if (spec["selector"].InvalidIf(!Selector(spec, "statefulset"), ""))
        {
            Template(AsPodsWillBe(spec), "StatefulSet");
            spec["template"].Again(PodValidation.TemplateMetadata);
        }
    }

    public static void ClaimTemplates(Place set) => set["spec"]["volumeClaimTemplates"].Items.ForEach(claim => StorageValidation.Claim(claim["spec"]));

    public static void UpdateStatefulSet(Place now, Place old)
    {
        string[] free = ["replicas", "ordinals", "template", "updateStrategy", "revisionHistoryLimit", "persistentVolumeClaimRetentionPolicy", "minReadySeconds"];
        now["spec"].ForbiddenIf(
            now["spec"].Without(free).Differs(old["spec"].Without(free)), $"updates to statefulset spec for fields other than '{string.Join("', '", free[..^1])}' and '{free[^1]}' are forbidden");
    }

    public static void ReplicationController(Place root)
    {
        var spec = root["spec"];
        spec.NoneNegative("replicas", "minReadySeconds");
        spec["selector"].Require();
        if (spec["template"].Require())
        {
            Unselected(spec, spec["selector"].Entries.Any(label => label.Value.Differs(spec["template"]["metadata"]["labels"][label.Key.Text])));
            Template(spec["template"], "ReplicationController");
        }
    }

    public static void RevisionData(Place root) =>
        _ = root["data"].RequiredIf(!root["data"].IsSet, "data is mandatory") && root["data"].RequiredIf(root["data"].Value is not ApiObject, "data must be a valid JSON object");

    /// <summary>It must select the pods of the template: a missing one selects nothing.</summary>
    /// <returns>Whether it can be read.</returns>
    public static bool Selector(Place spec, string? kind)
    {
        var selector = spec["selector"];
        if (!selector.LabelSelector())
        {
            return false;
        }

        selector.InvalidIf(kind is not null && selector is { IsSet: true, Count: 0 }, $"empty selector is invalid for {kind}");
        Unselected(spec, selector.Value is not ApiObject given || !LabelRequirements.Of(given).Matches(spec["template"]["metadata"]["labels"].Value?.AsObject()));
        return true;
    }

    private static void Unselected(Place spec, bool isWrong) => spec["template"]["metadata"]["labels"].InvalidIf(isWrong, "`selector` does not match template `labels`");

    private static void Template(Place template, string kind)
    {
        PodValidation.Template(template);
        template["spec"]["restartPolicy"].OneOf("Always");
        template["spec"]["activeDeadlineSeconds"].Forbid($"activeDeadlineSeconds in {kind} is not Supported");
    }

    /// <summary>The controller names the pods of a StatefulSet, and gives them a volume for each template of claims.</summary>
    private static Place AsPodsWillBe(Place spec)
    {
        var template = spec["template"].Without();
        var pod = template["spec"].Value?.AsObject() ?? [];
        var claims = spec["volumeClaimTemplates"].Items.Select(claim => claim["metadata"]["name"].Text).ToHashSet();
        pod.RemoveAll(name => name is "hostname" or "subdomain");
        pod["volumes"] = new ApiArray(claims.Select(name => new ApiObject { { "name", name }, { "persistentVolumeClaim", new ApiObject { { "claimName", name } } } })
            .Concat(pod.GetArray("volumes")?.Objects.Where(volume => !claims.Contains(volume.GetString("name") ?? "")) ?? []));
        return template;
    }
}
