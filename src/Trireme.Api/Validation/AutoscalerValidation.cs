using Trireme.Api.Conversion;
using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>HorizontalPodAutoscalers, all in the terms of autoscaling/v2.</summary>
internal static class AutoscalerValidation
{
    private static readonly string[] s_sources = ["object", "external", "pods", "resource", "containerResource"];

    public static void Validate(Place root)
    {
        if (root["apiVersion"].Text == "autoscaling/v1")
        {
            var (copy, newer) = (new ApiDocument(root.Value!.AsObject()!.Clone()), BuiltInResources.Get("autoscaling/v2", "HorizontalPodAutoscaler"));
            ObjectConverter.Convert(copy, newer.GroupVersionKind);

            // Its annotations become fields.
            var error = ObjectDecoder.Decode(copy, newer).Error;
            root["metadata"]["annotations"].InvalidIf(error is not null, error!);
            ObjectDefaults.Apply(copy, newer);
            root = new(copy.Root, root.Path, newer.Schema.Root, root.Errors, root.Version);
        }

        var spec = root["spec"];
        var (min, max, metrics, target) = (spec["minReplicas"], spec["maxReplicas"], spec["metrics"], spec["scaleTargetRef"]);
        min.Positive("must be greater than or equal to 1");
        _ = max.RequiredIf(max.Number == 0, "must be set and greater than 0") && max.Positive("must be greater than or equal to 1");
        max.InvalidIf(max.Number < min.Number, "must be greater than or equal to `minReplicas`");
        Reference(target, needsGroup: target["kind"].Text != "ReplicationController");
        metrics.Items.ForEach(Metric);
        metrics.ForbiddenIf(
            min.Number == 0 && !metrics.Items.Exists(m => m["type"].Text is "Object" or "External"), "must specify at least one Object or External metric to support scaling to zero replicas");
        spec["behavior"].Each(["scaleUp", "scaleDown"], Rules);
    }

    private static void Reference(Place target, bool needsGroup)
    {
        var version = target["apiVersion"];
        target["kind"].Require(NameRules.PathSegmentName);
        target["name"].Require(NameRules.PathSegmentName);
        _ = version.InvalidIf(version.Text.Split('/').Length > 2, "unexpected GroupVersion string: " + version.Text)
            && version.InvalidIf(needsGroup && version.Text.Split('/') is not [[_, ..], _], "apiVersion must specify API group");
    }

    private static void Metric(Place metric)
    {
        var (type, given) = (metric["type"], metric.Given(s_sources));
        type.Require("must specify a metric source type");
        type.Twice(t => t.OneOf("ContainerResource", "External", "Object", "Pods", "Resource"));
        var wanted = Array.Find(s_sources, s => char.ToUpperInvariant(s[0]) + s[1..] == type.Text);
        _ = wanted is null || metric[wanted].Require("must populate information for the given metric source");
        given.ForEach(source => metric[source].Forbid("must populate the given metric source only", given.Count > 1 && source != wanted));
        if (given is [var first, ..])
        {
            Source(first, metric[first]);
        }
    }

    private static void Source(string kind, Place source)
    {
        var target = source["target"];
        var (value, average, share) = (target["value"], target["averageValue"], target["averageUtilization"]);
        target["type"].Require("must specify a metric target type");
        target["type"].InvalidIf(target["type"].Text is not ("Utilization" or "Value" or "AverageValue"), "must be either Utilization, Value, or AverageValue");
        target.Each(["value", "averageValue"], amount => amount.Positive("must be positive"));
        share.Positive("must be greater than 0");
        source.Each(["describedObject"], described => Reference(described, needsGroup: false));
        source.Each(["metric"], metric => _ = metric["name"].Require("must specify a metric name") && metric["name"].Check(NameRules.PathSegmentName));
        source.Each(["container"], name => _ = name.Require("must specify a container") && name.Check(NameRules.Dns1123Label));
        if (source["name"].IsSet && source["name"].Require("must specify a resource name") && kind == "containerResource")
        {
            ResourceValidation.ContainerResource(source["name"]);
        }

        _ = kind switch
        {
            "object" => value.IsSet || average.Require("must set either a target value or averageValue"),
            "external" when value.IsSet => value.Forbid("may not set both a target value for metric and a per-pod target", average.IsSet),
            "external" => average.Require("must set either a target value for metric or a per-pod target"),
            "pods" => average.Require("must specify a positive target averageValue"),
            _ when average.IsSet => average.Forbid("may not set both a target raw value and a target utilization", share.IsSet),
            _ => share.Require("must set either a target raw value or a target utilization"),
        };
    }

    private static void Rules(Place rules)
    {
        var window = rules["stabilizationWindowSeconds"];
        window.NotNegative("must be greater than or equal to zero");
        window.InvalidIf(window.Number > 3600, "must be less than or equal to 3600");
        rules["selectPolicy"].OneOf("Disabled", "Max", "Min");
        rules["policies"].RequiredIf(rules["policies"].WasEmpty, "must specify at least one Policy");
        rules["tolerance"].NotNegative();
        foreach (var policy in rules["policies"].Items)
        {
            policy["type"].OneOf("Percent", "Pods");
            policy.Each(["value", "periodSeconds"], number => number.Positive());
            policy["periodSeconds"].InvalidIf(policy["periodSeconds"].Number > 1800, "must be less than or equal to 1800");
        }
    }
}
