using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Api.Jobs;
using Trireme.Api.Selectors;

namespace Trireme.Api.Validation;

/// <summary>Jobs and CronJobs.</summary>
internal static partial class JobValidation
{
    // Upstream's bounds: they keep the status of a Job below what the store takes.
    private const int Many = 100_000;
    private const int MaxWithManyCompletions = 10_000;

    public static void Job(Place job)
    {
        var (spec, name) = (job["spec"], job["metadata"]["name"]);
        SpecAndSelector(spec);

        // Pods of an Indexed Job are called by their index.
        if (IsIndexed(spec) && spec["completions"].Number > 0 && $"{name.Text}-{spec["completions"].Number - 1}" is var host)
        {
            name.InvalidIf(NameRules.Dns1123Label(host).Count > 0, $"will not able to create pod with invalid DNS label: {host}");
        }
    }

    /// <summary>Unless its author takes the risk, a job selects by nothing but the labels that the server gives its pods.</summary>
    public static void Create(Place job)
    {
        var (selector, metadata) = (job["spec"]["selector"], job["metadata"]);
        if (!job["spec"]["manualSelector"].IsTrue && selector.Value is ApiObject given && (selector with { Errors = [] }).LabelSelector())
        {
            var generated = new ApiObject();
            foreach (var prefix in (string[])["", "batch.kubernetes.io/"])
            {
                (generated[prefix + "controller-uid"], generated[prefix + "job-name"]) = (metadata["uid"].Text, metadata["name"].Text);
            }

            selector.InvalidIf(!LabelRequirements.Of(given).Matches(generated), "`selector` not auto-generated");
        }
    }

    public static void Update(Place job, Place stored)
    {
        var (spec, old, status) = (job["spec"], stored["spec"], stored["status"]);
        var completions = spec["completions"];
        spec.Again(SpecAndSelector);
        if (!spec["selector"].IsSet && !spec["manualSelector"].IsTrue)
        {
            // Only a new job is given one.
            spec.Twice(RequireSelector);
        }

        spec.Keep(old, "selector", "completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "successPolicy");
        if (completions.Differs(old["completions"]) && completions.InvalidIf(!IsIndexed(spec), Checks.Immutable))
        {
            completions.InvalidIf(completions.IsSet && completions.Differs(spec["parallelism"]), "can only be modified in tandem with spec.parallelism");
        }

        var hasBegun = status["startTime"].IsSet && (job.Version.Lacks("MutableSchedulingDirectivesForSuspendedJobs") || !StatusValidation.Holds(stored, "Suspended"));
        if (!old["suspend"].IsTrue || status["active"].Number > 0 || hasBegun)
        {
            spec.Keep(old, "template");
            return;
        }

        // A job without pods may still be steered to nodes (KEP-2926), and be given other resources.
        var (undone, before) = (spec["template"]["spec"].Without(), old["template"]["spec"]);
        PodUpdateValidation.Undo(undone, before, "tolerations", "schedulingGates");
        PodUpdateValidation.UndoPlacement(undone, before);
        if (job.Version.Lacks("MutablePodResourcesForSuspendedJobs"))
        {
            spec["template"].InvalidIf(undone.Differs(before), Checks.Immutable);
            return;
        }

        PodUpdateValidation.Pairs(undone, before).ToList().ForEach(pair => PodUpdateValidation.Undo(pair.Now, pair.Old, "resources"));
        spec["template"]["spec"].InvalidIf(undone.Differs(before), Checks.Immutable);
    }

    public static void CronJob(Place job)
    {
        var (spec, template) = (job["spec"], job["spec"]["jobTemplate"]["spec"]);
        spec["schedule"].Require(Schedule);
        spec["timeZone"].CheckIfSet(TimeZone);
        spec["concurrencyPolicy"].OneOfSchema();
        spec.NoneNegative("startingDeadlineSeconds", "successfulJobsHistoryLimit", "failedJobsHistoryLimit");
        Spec(template);
        template["selector"].InvalidIf(template["selector"].IsSet, "`selector` will be auto-generated");
        template["manualSelector"].UnsupportedIf(template["manualSelector"].IsTrue, "nil", "false");
    }

    private static string[] Schedule(string schedule)
    {
        if (schedule.Contains("TZ", StringComparison.Ordinal))
        {
            return ["cannot use TZ or CRON_TZ in schedule, use timeZone field instead"];
        }

        try
        {
            CronSchedule.Parse(schedule);
            return [];
        }
        catch (FormatException e)
        {
            return [e.Message];
        }
    }

    // The name becomes the path of a file.
    private static string[] TimeZone(string zone) => zone.Length == 0 ? ["timeZone must be nil or non-empty string"]
        : zone.Equals("Local", StringComparison.OrdinalIgnoreCase) ? ["timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones"]
        : zone.Split('/').All(p => p is not ("." or "..") && ZonePart().IsMatch(p)) && TimeZoneInfo.TryFindSystemTimeZoneById(zone, out _) ? [] : [$"unknown time zone {zone}"];

    private static bool IsIndexed(Place spec) => spec["completionMode"].Text == "Indexed";

    private static void SpecAndSelector(Place spec)
    {
        Spec(spec);
        if (spec["selector"].IsSet || spec["manualSelector"].IsTrue)
        {
            RequireSelector(spec);
        }
    }

    private static void RequireSelector(Place spec)
    {
        spec["selector"].Require();
        WorkloadValidation.Selector(spec, null);
    }

    private static void Spec(Place spec)
    {
        var (restart, hasPolicy) = (spec["template"]["spec"]["restartPolicy"], spec["podFailurePolicy"].IsSet);
        spec.NoneNegative("parallelism", "completions", "activeDeadlineSeconds", "backoffLimit", "ttlSecondsAfterFinished", "backoffLimitPerIndex", "maxFailedIndexes");
        _ = spec["maxFailedIndexes"].IsSet && spec["backoffLimitPerIndex"].Require("when maxFailedIndexes is specified");
        spec.Each(["managedBy"], Checks.DomainPrefixedPath);
        spec["managedBy"].MaxBytes(NameRules.LabelMaxLength);
        if (IsIndexed(spec))
        {
            Indexed(spec);
        }
        else
        {
            var isKnown = spec["completionMode"].OneOf("NonIndexed", "Indexed");
            spec.Each(isKnown ? ["backoffLimitPerIndex", "maxFailedIndexes", "successPolicy"] : ["successPolicy"], field => field.InvalidIf(true, "requires indexed completion mode"));
        }

        PodValidation.Template(spec["template"]);
        _ = restart.RequiredIf(restart.Text is "" or "Always", "valid values: \"OnFailure\", \"Never\"") && restart.OneOf("OnFailure", "Never")
            && restart.InvalidIf(hasPolicy && restart.Text != "Never", "only \"Never\" is supported when podFailurePolicy is specified");
        _ = hasPolicy ? spec["podReplacementPolicy"].OneOf("Failed") : spec["podReplacementPolicy"].OneOfSchema();
        Failure(spec["podFailurePolicy"]["rules"], spec);
    }

    private static void Indexed(Place spec)
    {
        var (parallelism, failed, completions) = (spec["parallelism"], spec["maxFailedIndexes"], (int)(spec["completions"].Number ?? 0));
        if (!spec["completions"].Require("when completion mode is Indexed"))
        {
            return;
        }

        parallelism.InvalidIf(parallelism.Number > Many, $"must be less than or equal to {Many} when completion mode is Indexed");
        failed.InvalidIf(failed.Number > completions, "must be less than or equal to completions");
        failed.InvalidIf(failed.Number > Many, $"must be less than or equal to {Many}");
        if (completions > Many && spec["backoffLimitPerIndex"].IsSet)
        {
            failed.Require($"must be specified when completions is above {Many}");
            Array.ForEach([parallelism, failed], count => count.InvalidIf(
                count.Number > MaxWithManyCompletions, $"must be less than or equal to {MaxWithManyCompletions} when completions are above {Many} and used with backoff limit per index"));
        }

        spec.Each(["successPolicy"], policy => Success(policy["rules"], completions));
    }

    /// <summary>KEP-3998.</summary>
    private static void Success(Place rules, int completions)
    {
        rules.Require("at least one rules must be specified when the successPolicy is specified");
        rules.MaxItems(20);
        foreach (var rule in rules.Items)
        {
            var (indexes, count) = (rule["succeededIndexes"], rule["succeededCount"]);
            rule.RequiredIf(rule.Count == 0, "at least one of succeededCount or succeededIndexes must be specified");
            indexes.MaxBytes(64 * 1024);
            indexes.InvalidIf(!IndexSet.TryParse(indexes.Text, completions, out var set, out var complaint), $"error parsing succeededIndexes: {complaint}");
            count.NotNegative();
            count.InvalidIf(count.Number > completions, $"must be less than or equal to {completions} (the number of specified completions)");
            count.InvalidIf(indexes.IsSet && count.Number > set.Count, $"must be less than or equal to {set.Count} (the number of indexes in the specified succeededIndexes field)");
        }
    }

    /// <summary>KEP-3329.</summary>
    private static void Failure(Place rules, Place spec)
    {
        var containers = PodValidation.Containers(spec["template"]["spec"]).Select(container => container["name"].Text).ToHashSet();
        rules.MaxItems(20);
        foreach (var rule in rules.Items)
        {
            var (action, conditions) = (rule["action"], rule["onPodConditions"]);
            _ = action.Require("valid values: [\"Count\" \"FailIndex\" \"FailJob\" \"Ignore\"]") && action.OneOfSchema();
            action.InvalidIf(action.Text == "FailIndex" && !spec["backoffLimitPerIndex"].IsSet, "requires the backoffLimitPerIndex to be set");
            rule.Each(["onExitCodes"], codes => ExitCodes(codes, containers));
            if (rule["onExitCodes"].IsSet != conditions.IsEmpty)
            {
                rule.Add(FieldError.InvalidWhole(
                    rule.Path, conditions.IsEmpty ? "specifying one of OnExitCodes and OnPodConditions is required" : "specifying both OnExitCodes and OnPodConditions is not supported"));
            }

            conditions.MaxItems(20);
            conditions.Items.ForEach(pattern => pattern["type"].Check(NameRules.QualifiedName));
            conditions.Items.ForEach(pattern => pattern["status"].OneOf("False", "True", "Unknown"));
        }
    }

    private static void ExitCodes(Place rule, HashSet<string> containers)
    {
        var (values, name) = (rule["values"], rule["containerName"]);
        var codes = values.Items.ConvertAll(value => value.Number);
        _ = rule["operator"].Require("valid values: [\"In\" \"NotIn\"]") && rule["operator"].OneOfSchema();
        name.InvalidIf(name.IsSet && !containers.Contains(name.Text), "must be one of the container or initContainer names in the pod template");
        values.InvalidIf(values.IsEmpty, "at least one value is required");
        values.MaxItems(255);
        values.Items.ForEach(value => value.InvalidIf(value.Number == 0 && rule["operator"].Text == "In", "must not be 0 for the In operator"));
        values.Repeated(value => value.Number).ForEach(value => value.DuplicateIf(true));
        values.InvalidIf(!codes.SequenceEqual(codes.Order()), "must be ordered");
    }

    // See the rules for names at https://data.iana.org/time-zones/theory.html; digits and '+' are in old ones.
    [GeneratedRegex(@"^(?!-)[A-Za-z._0-9+-]{1,14}\z")]
    private static partial Regex ZonePart();
}
