using Trireme.Api.Documents;
using Trireme.Api.Jobs;
using Trireme.Api.Models;

namespace Trireme.Api.Validation;

/// <summary>What a Job's status may say: clients count on it whoever manages the Job (<c>spec.managedBy</c>).</summary>
/// <remarks>
/// What is wrong already may stay, so that other parts can be written. A rule that a change of the spec can break (fewer completions, say) is asked only
/// when that part of the status changes: its manager comes later.
/// </remarks>
internal static class JobStatusValidation
{
    private static readonly FieldPath s_statusPath = FieldPath.Of("status");
    private static readonly FieldPath s_conditionsPath = s_statusPath.Child("conditions");

    public static void Validate(Place job, Place old)
    {
        var (spec, errors) = (job["spec"].Value?.AsObject() ?? [], job.Errors);
        var (now, before) = (new View(job["status"].Value?.AsObject() ?? []), new View(old["status"].Value?.AsObject() ?? []));
        StatusValidation.Counts(job, old);
        Uncounted(job["status"]["uncountedTerminatedPods"]);
        Conditions(spec, now, before, errors);
        Times(spec, now, before, errors);
        Indexes(spec, now, before, errors);
        Counters(spec, now, before, errors);
    }

    private static void Uncounted(Place pods)
    {
        var seen = new HashSet<string>();
        pods.Each(["succeeded", "failed"], list => list.Items.ForEach(uid => _ = uid.InvalidIf(uid.IsEmpty, "must not be empty") && uid.DuplicateIf(!seen.Add(uid.Text))));
    }

    private static void Conditions(ApiObject spec, View now, View before, List<FieldError> errors)
    {
        if (now.Complete && now.Failed && Changed(v => v.Complete, v => v.Failed))
        {
            Refuse("cannot set Complete=True and Failed=true conditions");
        }

        if (now.Complete && now.FailureTarget && Changed(v => v.Complete, v => v.FailureTarget))
        {
            Refuse("cannot set Complete=True and FailureTarget=true conditions");
        }

        if (now.Failed && !now.FailureTarget && (Changed(v => v.Failed) || now.Differs(before, "failedIndexes")))
        {
            Refuse("cannot set Failed=True condition without the FailureTarget=true condition");
        }

        if (now.Complete && !now.SuccessCriteriaMet && (Changed(v => v.Complete, v => v.SuccessCriteriaMet) || spec["successPolicy"] is not null))
        {
            Refuse("cannot set Complete=True condition without the SuccessCriteriaMet=true condition");
        }

        if (now.SuccessCriteriaMet && now.Failed)
        {
            Refuse("cannot set SuccessCriteriaMet=True and Failed=true conditions");
        }

        if (now.SuccessCriteriaMet && now.FailureTarget)
        {
            Refuse("cannot set SuccessCriteriaMet=True and FailureTarget=true conditions");
        }

        foreach (var type in (ReadOnlySpan<string>)["Failed", "Complete", "FailureTarget"])
        {
            if (before.IsTrue(type) && !now.IsTrue(type))
            {
                Refuse($"cannot disable the terminal {type}=True condition");
            }
        }

        if (before.SuccessCriteriaMet && !now.SuccessCriteriaMet)
        {
            Refuse("cannot disable the SuccessCriteriaMet=True condition");
        }

        if (before.Complete && !before.SuccessCriteriaMet && now.SuccessCriteriaMet)
        {
            Refuse("cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions");
        }

        bool Changed(params ReadOnlySpan<Func<View, bool>> conditions)
        {
            foreach (var condition in conditions)
            {
                if (condition(now) != condition(before))
                {
                    return true;
                }
            }

            return false;
        }

        void Refuse(string why) => errors.Add(FieldError.InvalidWhole(s_conditionsPath, why));
    }

    private static void Times(ApiObject spec, View now, View before, List<FieldError> errors)
    {
        var startPath = s_statusPath.Child("startTime");
        var completionPath = s_statusPath.Child("completionTime");
        var (startChanged, completionChanged) = (now.Differs(before, "startTime"), now.Differs(before, "completionTime"));
        var suspended = spec.GetBoolean("suspend") == true;
        if (completionChanged || now.Complete != before.Complete)
        {
            if (now.CompletionTime is not null && !now.Complete)
            {
                errors.Add(FieldError.Invalid(completionPath, now.CompletionTime, "cannot set completionTime when there is no Complete=True condition"));
            }
            else if (now.CompletionTime is null && now.Complete)
            {
                errors.Add(FieldError.Required(completionPath, "completionTime is required for Complete jobs"));
            }
        }

        if ((startChanged || completionChanged) && KubernetesTime.TryParse(now.StartTime ?? "", out var start)
            && KubernetesTime.TryParse(now.CompletionTime ?? "", out var completion) && completion < start)
        {
            errors.Add(FieldError.Invalid(completionPath, now.CompletionTime, "must be equal to or after `startTime`"));
        }

        if (completionChanged && now.CompletionTime is not null && before.CompletionTime is not null)
        {
            errors.Add(FieldError.Invalid(completionPath, now.CompletionTime, Checks.Immutable));
        }

        if (now.IsFinished && now.StartTime is null && (startChanged || !before.IsFinished) && !(suspended && spec.GetInt64("completions") == 0))
        {
            errors.Add(FieldError.Required(startPath, "startTime is required for finished job"));
        }

        var resumed = before.IsTrue("Suspended") && now.ConditionStatus("Suspended") == "False";
        if (startChanged && before.StartTime is not null && !suspended && !resumed)
        {
            errors.Add(FieldError.Invalid(startPath, now.StartTime, "field is immutable for unsuspended job once set"));
        }
    }

    private static void Indexes(ApiObject spec, View now, View before, List<FieldError> errors)
    {
        var completedChanged = now.Differs(before, "completedIndexes");
        var failedChanged = now.Differs(before, "failedIndexes");
        var (completed, failed) = (now.Status.GetString("completedIndexes") ?? "", now.Status.GetString("failedIndexes"));
        var (completedPath, failedPath) = (s_statusPath.Child("completedIndexes"), s_statusPath.Child("failedIndexes"));
        if (completedChanged && completed.Length > 0 && spec.GetString("completionMode") != "Indexed")
        {
            errors.Add(FieldError.Invalid(completedPath, completed, "cannot set non-empty completedIndexes when non-indexed completion mode"));
        }

        if (failedChanged && failed is not null && spec["backoffLimitPerIndex"] is null)
        {
            errors.Add(FieldError.Invalid(failedPath, failed, "cannot set non-null failedIndexes when backoffLimitPerIndex is null"));
        }

        if (spec.GetInt32("completions") is not { } completions || !(completedChanged || failedChanged))
        {
            return;
        }

        if (!IndexSet.TryParse(completed, completions, out var done, out var complaint) && completedChanged)
        {
            errors.Add(FieldError.Invalid(completedPath, completed, $"error parsing completedIndexes: {complaint}"));
        }

        if (!IndexSet.TryParse(failed ?? "", completions, out var given, out complaint) && failedChanged)
        {
            errors.Add(FieldError.Invalid(failedPath, failed, $"error parsing failedIndexes: {complaint}"));
        }

        if (done.Intersect(given).First() is { } both)
        {
            errors.Add(FieldError.Invalid(failedPath, failed, $"failedIndexes and completedIndexes overlap at index: {both}"));
        }
    }

    private static void Counters(ApiObject spec, View now, View before, List<FieldError> errors)
    {
        var finished = now.IsFinished && !before.IsFinished;
        if (now.IsFinished && now.Number("active") > 0 && (finished || now.Differs(before, "active")))
        {
            errors.Add(FieldError.Invalid(s_statusPath.Child("active"), now.Number("active"), "active>0 is invalid for finished job"));
        }

        if (now.IsFinished && now.Number("terminating") > 0 && (finished || now.Differs(before, "terminating")))
        {
            errors.Add(FieldError.Invalid(s_statusPath.Child("terminating"), now.Number("terminating"), "terminating>0 is invalid for finished job"));
        }

        if (now.IsFinished && (now.Uncounted?.GetArray("succeeded")?.Count ?? 0) + (now.Uncounted?.GetArray("failed")?.Count ?? 0) > 0
            && (finished || now.Differs(before, "uncountedTerminatedPods")))
        {
            errors.Add(FieldError.Invalid(s_statusPath.Child("uncountedTerminatedPods"), now.Uncounted, "must be empty for finished job"));
        }

        if (now.Number("ready") > now.Number("active") && (now.Differs(before, "ready") || now.Differs(before, "active")))
        {
            errors.Add(FieldError.Invalid(s_statusPath.Child("ready"), now.Number("ready"), "cannot set more ready pods than active"));
        }

        if (now.Number("failed") < before.Number("failed"))
        {
            errors.Add(FieldError.Invalid(s_statusPath.Child("failed"), now.Number("failed"), "cannot decrease the failed counter"));
        }

        // An Indexed Job can be scaled down together with its completions.
        var elastic = spec.GetString("completionMode") == "Indexed" && ApiNode.DeepEquals(spec["completions"], spec["parallelism"]);
        if (now.Number("succeeded") < before.Number("succeeded") && !elastic)
        {
            errors.Add(FieldError.Invalid(s_statusPath.Child("succeeded"), now.Number("succeeded"), "cannot decrease the succeeded counter"));
        }
    }

    /// <summary>A status as the rules ask it.</summary>
    private sealed record View(ApiObject Status)
    {
        public bool Complete => IsTrue("Complete");

        public bool Failed => IsTrue("Failed");

        public bool FailureTarget => IsTrue("FailureTarget");

        public bool SuccessCriteriaMet => IsTrue("SuccessCriteriaMet");

        public bool IsFinished => Complete || Failed;

        public string? StartTime => Status.GetString("startTime");

        public string? CompletionTime => Status.GetString("completionTime");

        public ApiObject? Uncounted => Status.GetObject("uncountedTerminatedPods");

        public bool IsTrue(string type) => ConditionStatus(type) == "True";

        public string? ConditionStatus(string type) =>
            Status.GetArray("conditions")?.Objects.FirstOrDefault(c => c.GetString("type") == type)?.GetString("status");

        public long Number(string field) => Status.GetInt64(field) ?? 0;

        public bool Differs(View other, string field) => !ApiNode.DeepEquals(Status[field], other.Status[field]);
    }
}
