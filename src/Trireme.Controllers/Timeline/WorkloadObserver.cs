using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Client.Informers;

namespace Trireme.Controllers.Timeline;

/// <summary>Notes when workloads are changed, and when they lose and regain their last ready replica.</summary>
internal sealed class WorkloadObserver(Observations observations, WorkloadLookup workloads)
{
    public const string Unavailable = "Unavailable";

    private static readonly string[] s_containerLists = ["initContainers", "containers"];

    public void Watch(IInformerFactory informers)
    {
        Watch(informers.For<Deployment>(), d =>
            new(d.Spec?.Replicas ?? 1, d.Status?.ReadyReplicas ?? 0, d.Spec?.Template)
        );
        Watch(informers.For<StatefulSet>(), s =>
            new(s.Spec?.Replicas ?? 1, s.Status?.ReadyReplicas ?? 0, s.Spec?.Template)
        );
        Watch(informers.For<DaemonSet>(), d =>
            new(d.Status?.DesiredNumberScheduled ?? 0, d.Status?.NumberReady ?? 0, d.Spec?.Template)
        );
    }

    // Only images are quoted: arguments, variables and annotations may hold secrets.
    private static List<string> Differences(PodTemplateSpec? before, PodTemplateSpec? after)
    {
        var old = ApiDocument.Parse(ModelJson.ToUtf8(before ?? new()));
        var now = ApiDocument.Parse(ModelJson.ToUtf8(after ?? new()));
        var differences = new List<string>();
        foreach (var list in s_containerLists)
        {
            var (was, became) = (Containers(old, list), Containers(now, list));
            foreach (var name in was.Concat(became).Select(container => container.Key).Distinct())
            {
                differences.AddRange(
                    (was[name].FirstOrDefault(), became[name].FirstOrDefault()) switch
                    {
                        (null, _) => [$"container {name} added"],
                        (_, null) => [$"container {name} removed"],
                        var (a, b) => ChangedFields(a, b)
                            .Select(key =>
                                key == "image"
                                    ? $"image of {name} from {a.GetString(key)} to {b.GetString(key)}"
                                    : $"{key} of {name}"
                            ),
                    }
                );
            }
        }

        differences.AddRange(ChangedFields(old.Spec ?? [], now.Spec ?? []).Except(s_containerLists));
        differences.AddRange(ChangedFields(old.Root.GetObject("metadata") ?? [], now.Root.GetObject("metadata") ?? []));
        return differences;
    }

    private static ILookup<string?, ApiObject> Containers(ApiDocument template, string list) =>
        (template.Spec?.GetArray(list) ?? []).OfType<ApiObject>().ToLookup(container => container.GetString("name"));

    private static IEnumerable<string> ChangedFields(ApiObject before, ApiObject after) =>
        before
            .Concat(after)
            .Select(pair => pair.Key)
            .Distinct()
            .Where(key => !ApiNode.DeepEquals(before[key], after[key]));

    private void Watch<T>(ISharedInformer<T> informer, Func<T, State> stateOf)
        where T : class, IKubernetesObject<T>
    {
        informer.AddEventHandler(new(Added, Updated, Deleted));

        void Added(T workload)
        {
            if (informer.HasSynced)
            {
                Changed(workload, "Created", "");
            }

            if (stateOf(workload).IsDown && !workloads.IsBeingDeleted(workload))
            {
                var outage = Outage(workload) with { Approximate = !informer.HasSynced };
                observations.Begin(outage, workload.Metadata.CreationTimestamp + Observations.StartupGrace);
            }
        }

        void Updated(T old, T workload)
        {
            var (before, after) = (stateOf(old), stateOf(workload));
            if (old.Metadata.Generation != workload.Metadata.Generation)
            {
                if (before.Wanted != after.Wanted)
                {
                    Changed(workload, "Scaled", $"from {before.Wanted} to {after.Wanted} replicas");
                }

                if (Differences(before.Template, after.Template) is { Count: > 0 } differences)
                {
                    Changed(workload, "TemplateChanged", string.Join(", ", differences));
                }
            }

            if (after.Wanted == 0 || workloads.IsBeingDeleted(workload))
            {
                observations.Withdraw(WorkloadLookup.SubjectOf(workload), Unavailable);
            }
            else if (after.IsDown && !before.IsDown)
            {
                // With more replicas, the others may have served until now.
                var outage = Outage(workload);
                if (observations.TakeCutOff(outage.Subject) is { } cutOff && before.Wanted == 1)
                {
                    outage = outage with { Time = cutOff, Approximate = true };
                }

                observations.Begin(outage, before.Wanted == 0 ? observations.Now + Observations.StartupGrace : null);
            }
            else if (before.IsDown && !after.IsDown)
            {
                // A failure that began during this outage does not explain the next one.
                observations.TakeCutOff(WorkloadLookup.SubjectOf(workload));
                observations.End(WorkloadLookup.SubjectOf(workload), Unavailable);
            }
        }

        void Deleted(T workload)
        {
            observations.Withdraw(WorkloadLookup.SubjectOf(workload), Unavailable);
            Changed(workload, "Deleted", "");
        }

        TimelineEntry Outage(T workload) =>
            new(
                observations.Now,
                TimelineEntry.Outage,
                WorkloadLookup.SubjectOf(workload),
                Unavailable,
                "",
                workload.Metadata.ResourceVersion ?? ""
            );

        void Changed(T workload, string reason, string message)
        {
            var id = $"{workload.Metadata.Uid}/{workload.Metadata.Generation}";
            observations.Add(
                new(observations.Now, TimelineEntry.Change, WorkloadLookup.SubjectOf(workload), reason, message, id)
            );
        }
    }

    private readonly record struct State(int Wanted, int Ready, PodTemplateSpec? Template)
    {
        public bool IsDown => Wanted > 0 && Ready == 0;
    }
}
