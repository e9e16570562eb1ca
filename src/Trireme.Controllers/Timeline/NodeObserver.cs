using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Client.Informers;
using Trireme.Controllers.NodeLifecycle;

namespace Trireme.Controllers.Timeline;

/// <summary>Notes the failure conditions, cordons, reboots and removal of nodes.</summary>
internal sealed class NodeObserver(Observations observations, WorkloadLookup workloads)
{
    private const string Cordoned = "Cordoned";
    private const string NotReady = "NotReady";

    private static readonly HashSet<string?> s_failures =
    [
        .. NodeProblems.Types,
        "MemoryPressure",
        "DiskPressure",
        "PIDPressure",
    ];

    public void Watch(IInformerFactory informers) =>
        informers.For<Node>().AddEventHandler(new(node => Compare(null, node), Compare, Deleted));

    // The API lets a node repeat a condition any number of times.
    private static List<State> StatesOf(Node? node) => [.. ReportedStates(node).DistinctBy(state => state.Reason)];

    private static IEnumerable<State> ReportedStates(Node? node)
    {
        if (node?.Spec?.Unschedulable == true)
        {
            yield return new(Cordoned, null, "no new pods are scheduled here");
        }

        foreach (var condition in node?.Status?.Conditions ?? [])
        {
            if (condition is { Type: NodeConditionType.Ready, Status: not "True" })
            {
                yield return new(NotReady, null, condition.Message ?? "");
            }
            else if (condition.Status == "True" && s_failures.Contains(condition.Type))
            {
                yield return new(
                    condition.Type!,
                    condition.Reason,
                    $"{condition.Reason}: {EntryText.Truncate(condition.Message)}"
                );
            }
        }
    }

    private void Compare(Node? old, Node node)
    {
        var (before, after) = (StatesOf(old), StatesOf(node));
        foreach (var ended in before.Where(state => !after.Exists(state.IsSame)))
        {
            observations.End(WorkloadLookup.SubjectOf(node), ended.Reason);
        }

        foreach (var (reason, _, message) in after.Where(state => !before.Exists(state.IsSame)))
        {
            var entry = Entry(node, reason == Cordoned ? TimelineEntry.Change : TimelineEntry.Failure, reason, message);
            var isJoining = reason == NotReady && old?.IsReady() != true;
            var cutsPodsOff =
                reason is NodeProblems.Disk or NodeProblems.Network && ProblemResponse.ProblemOf(node)?.Type == reason;
            observations.Begin(
                entry with
                {
                    Approximate = old is null,
                },
                isJoining ? node.Metadata.CreationTimestamp + Observations.StartupGrace : null,
                cutsPodsOff ? entry.Affects : null
            );
        }

        if (old?.Status?.NodeInfo?.BootID is { Length: > 0 } boot && boot != node.Status?.NodeInfo?.BootID)
        {
            observations.Add(Entry(node, TimelineEntry.Change, "Rebooted", ""));
        }
    }

    private void Deleted(Node node)
    {
        foreach (var state in StatesOf(node))
        {
            observations.End(WorkloadLookup.SubjectOf(node), state.Reason);
        }

        observations.Add(Entry(node, TimelineEntry.Change, "Deleted", ""));
    }

    private TimelineEntry Entry(Node node, string type, string reason, string message)
    {
        var subject = WorkloadLookup.SubjectOf(node);
        return new(observations.Now, type, subject, reason, message, node.Metadata.ResourceVersion ?? "")
        {
            Affects = workloads.UsersOf(subject),
        };
    }

    private sealed record State(string Reason, string? Cause, string Message)
    {
        public bool IsSame(State other) => Reason == other.Reason && Cause == other.Cause;
    }
}
