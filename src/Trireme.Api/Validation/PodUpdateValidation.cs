using Trireme.Api.Pods;

namespace Trireme.Api.Validation;

/// <summary>What may change of a pod: by an update, by a resize, by adding containers to debug it.</summary>
internal static class PodUpdateValidation
{
    private const string Fixed = "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,"
        + "`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)\n";

    private static readonly string[] s_lists = ["containers", "initContainers"];

    public static void Update(Place pod, Place stored)
    {
        var (spec, old) = (pod["spec"], stored["spec"]);
        Annotations(pod, stored);

        if (!spec.Differs(old) || !s_lists.All(list => spec[list].ForbiddenIf(spec[list].Count != old[list].Count, "pod updates may not add or remove containers")))
        {
            return;
        }

        Pairs(spec, old).ToList().ForEach(pair => pair.Now["image"].Require());
        var deadline = spec["activeDeadlineSeconds"];
        deadline.InvalidIf(deadline.Number > old["activeDeadlineSeconds"].Number, "must be less than or equal to previous value");
        deadline.InvalidIf(!deadline.IsSet && old["activeDeadlineSeconds"].IsSet, "must not update from a positive integer to nil value");
        spec["tolerations"].ForbiddenIf(Tolerated(old).Except(Tolerated(spec)).Any(), "existing toleration can not be modified except its tolerationSeconds");
        foreach (var gate in spec["schedulingGates"].Items.ExceptBy(old["schedulingGates"].Items.Select(g => g["name"].Text), g => g["name"].Text))
        {
            gate["name"].Forbid($"only deletion is allowed, but found new scheduling gate '{gate["name"].Text}'");
        }

        // With all undone that may change, nothing must have.
        var undone = spec.Without();
        Undo(undone, old, "activeDeadlineSeconds", "tolerations", "schedulingGates");
        foreach (var (container, before) in Pairs(undone, old))
        {
            Undo(container, before, "image");
        }

        if (old["schedulingGates"].IsSet)
        {
            Narrowed(spec, old);
            UndoPlacement(undone, old);
        }

        if (undone.Differs(old))
        {
            spec.Forbid(Fixed + PrintedValue.Difference(old, undone));
        }

        static IEnumerable<(string, string, string, string)> Tolerated(Place spec) => spec["tolerations"].Items.Select(t => (t["key"].Text, t["operator"].Text, t["value"].Text, t["effect"].Text));
    }

    /// <summary>Those that say what a pod is and may do.</summary>
    public static void Annotations(Place pod, Place stored)
    {
        var (now, old) = (pod["metadata"]["annotations"], stored["metadata"]["annotations"]);
        foreach (var key in now.Differs(old) ? now.Entries.Concat(old.Entries).Select(entry => entry.Key.Text).Distinct() : [])
        {
            var what = key == PodStates.MirrorAnnotation ? "mirror pod annotation" : key.StartsWith(SecurityValidation.AppArmorPrefix, StringComparison.Ordinal) ? "AppArmor annotations" : null;
            now.Key(key).ForbiddenIf(what is not null && now[key].Differs(old[key]), $"may not {(old[key].IsSet ? "remove or update" : "add")} {what}");
        }
    }

    public static void EphemeralContainers(Place pod, Place stored)
    {
        var list = pod["spec"]["ephemeralContainers"];
        var byName = list.Items.ToLookup(container => container["name"].Text);
        pod.Forbid("static pods do not support ephemeral containers", Mirror(stored).IsSet);
        foreach (var old in stored["spec"]["ephemeralContainers"].Items)
        {
            if (byName[old["name"].Text].FirstOrDefault() is var now && now.Differs(old))
            {
                list.ForbiddenIf(true, $"existing ephemeral containers \"{old["name"].Text}\" may not be {(now.IsSet ? "changed\n" + PrintedValue.Difference(old, now) : "removed\n")}");
            }
        }
    }

    /// <summary>KEP-1287.</summary>
    public static void Resize(Place pod, Place stored)
    {
        var (spec, old) = (pod["spec"], stored["spec"]);
        if (!pod.Forbid("static pods cannot be resized", Mirror(stored).IsSet) || !pod.Forbid("windows pods cannot be resized", old["os"]["name"].Text == "windows"))
        {
            return;
        }

        var isOfPod = pod.Version.Lacks("InPlacePodLevelResourcesVerticalScaling") && (spec["resources"].Count > 0 || old["resources"].Count > 0);
        if (!pod.Forbid("resize of pods with pod-level resources is forbidden when InPlacePodLevelResourcesVerticalScalingEnabled feature gate is disabled", isOfPod))
        {
            return;
        }

        var running = stored["status"]["containerStatuses"].Items.Find(status => status["state"]["running"].IsSet);
        spec.Forbid("Pod running on node without support for resize", running.IsSet && !running["resources"].IsSet);
        if (!s_lists.All(list => spec[list].ForbiddenIf(spec[list].Count != old[list].Count, $"{list} may not be added or removed on resize") && spec[list].Items.Zip(old[list].Items)
            .Count(pair => pair.First["name"].Forbid($"{list} may not be renamed or reordered on resize", pair.First["name"].Differs(pair.Second["name"]))) == old[list].Count))
        {
            return;
        }

        spec.Forbid("resources for non-sidecar init containers are immutable", pod.Version.Lacks("InPlacePodVerticalScalingInitContainers")
            && spec["initContainers"].Items.Zip(old["initContainers"].Items).Any(pair => pair.First["restartPolicy"].Text != "Always" && pair.First.Differs(pair.Second)));
        foreach (var (now, before) in Pairs(spec, old).Prepend((spec, old)))
        {
            var isMore = now["resizePolicy"].Differs(before["resizePolicy"]) || now["resources"]["claims"].Differs(before["resources"]["claims"]);
            foreach (var list in (string[])["requests", "limits"])
            {
                var (amounts, earlier) = (now["resources"][list], before["resources"][list]);
                amounts.ForbiddenIf(earlier.Entries.Any(entry => !amounts[entry.Key.Text].IsSet), $"resource {list} cannot be removed");
                isMore |= amounts.Without("cpu", "memory").Differs(earlier.Without("cpu", "memory"));
            }

            spec.Forbid("only cpu and memory resources are mutable", isMore);
        }
    }

    /// <summary>The containers of two versions of a spec, side by side.</summary>
    public static IEnumerable<(Place Now, Place Old)> Pairs(Place spec, Place old) => s_lists.SelectMany(list => spec[list].Items.Zip(old[list].Items));

    /// <summary>Gives a copy the old values of some fields.</summary>
    public static void Undo(Place copy, Place old, params string[] fields) => Array.ForEach(fields, field => copy.Value?.AsObject()?[field] = old[field].Value);

    /// <summary>Gives the copy of a spec its old choice of nodes.</summary>
    public static void UndoPlacement(Place copy, Place old) =>
        Undo(copy, old, copy["affinity"].Without("nodeAffinity").Differs(old["affinity"].Without("nodeAffinity")) ? ["nodeSelector"] : ["nodeSelector", "affinity"]);

    private static Place Mirror(Place pod) => pod["metadata"]["annotations"].Key(PodStates.MirrorAnnotation);

    /// <summary>A pod behind gates may be given fewer nodes to choose from, never more (KEP-3838).</summary>
    private static void Narrowed(Place spec, Place old)
    {
        var (selector, terms, earlier) = (spec["nodeSelector"], Terms(spec), Terms(old));
        selector.InvalidIf(old["nodeSelector"].Entries.Any(e => e.Value.Differs(selector[e.Key.Text])), "only additions to spec.nodeSelector are allowed (no mutations or deletions)");
        if (terms.InvalidIf(earlier.Count > 0 && terms.Count != earlier.Count, "no additions/deletions to non-empty NodeSelectorTerms list are allowed"))
        {
            foreach (var (term, before) in terms.Items.Zip(earlier.Items))
            {
                term.InvalidIf(
                    before.Given("matchExpressions", "matchFields").Exists(f => term[f].Count < before[f].Count || term[f].Items.Zip(before[f].Items).Any(pair => pair.First.Differs(pair.Second))),
                    "only additions are allowed (no mutations or deletions)");
            }
        }

        static Place Terms(Place spec) => spec["affinity"]["nodeAffinity"][SchedulingValidation.Required]["nodeSelectorTerms"];
    }
}
