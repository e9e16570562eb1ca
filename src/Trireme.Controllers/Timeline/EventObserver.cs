using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Actions;
using Trireme.Primitives;

namespace Trireme.Controllers.Timeline;

/// <summary>Keeps the Events that tell of a failure, of maintenance or of Trireme's response.</summary>
internal sealed class EventObserver(Observations observations, WorkloadLookup workloads)
{
    // A warning that is repeated sooner is the same failure. Otherwise a crash loop would cause writes for ever.
    private static readonly TimeSpan s_relapseAfter = TimeSpan.FromMinutes(15);

    // Nearly all events of a busy cluster. The server leaves them out.
    private static readonly string[] s_routine =
    [
        "Scheduled",
        "Pulling",
        "Pulled",
        "Created",
        "Started",
        "Killing",
        "SuccessfulCreate",
        "SuccessfulDelete",
        "ScalingReplicaSet",
        "NodeNotReady",
    ];

    private static readonly HashSet<string> s_changes =
    [
        "RebootDraining",
        "RebootActing",
        "RebootDone",
        "SettingsActing",
        "SettingsDone",
        "Upgraded",
        "UpgradeDone",
        "NodeShutdown",
        "RouteRecovered",
    ];

    private readonly RoutineWarnings _routine = new(workloads);

    // By UID, whether a warning was routine when it was last seen. It becomes a failure if it outlasts its pod's start.
    private readonly RecentlyUsed<string, bool> _excused = new(8192);

    public void Watch(IInformerFactory informers)
    {
        var options = new ListOptions
        {
            FieldSelector = string.Join(',', s_routine.Select(reason => $"reason!={reason}")),
        };
        informers.Filtered<Event>(null, options).AddEventHandler(new(Added, Updated));
    }

    private static DateTimeOffset? FirstSeen(Event e) =>
        e.FirstTimestamp ?? e.EventTime ?? e.Metadata.CreationTimestamp;

    private static DateTimeOffset? LastSeen(Event e) => e.Series?.LastObservedTime ?? e.LastTimestamp ?? FirstSeen(e);

    private static string? TypeOf(Event e) =>
        e.Reason switch
        {
            null or { Length: > 128 } => null,
            _ when s_changes.Contains(e.Reason) => TimelineEntry.Change,
            _ when ActionTable.Find(e.Reason) is not null => TimelineEntry.Action,
            _ => e.Type == "Warning" ? TimelineEntry.Failure : null,
        };

    private void Added(Event e)
    {
        Note(e, FirstSeen(e));
        if (TypeOf(e) != TimelineEntry.Failure || IsExcused(e))
        {
            Note(e, LastSeen(e));
        }
    }

    private void Updated(Event old, Event e)
    {
        if (TypeOf(e) != TimelineEntry.Failure || IsExcused(e) || LastSeen(e) - LastSeen(old) >= s_relapseAfter)
        {
            Note(e, LastSeen(e));
        }
    }

    private bool IsExcused(Event e) => _excused.TryGet(e.Metadata.Uid!, out var isExcused) && isExcused;

    private void Note(Event e, DateTimeOffset? seen)
    {
        if (
            TypeOf(e) is not { } type
            || seen is not { } time
            || e.InvolvedObject is not { Kind: { Length: < 64 } kind, Name: { Length: < 254 } name } involved
        )
        {
            return;
        }

        // An event with an eventTime can name any namespace, of any length.
        if (!string.IsNullOrEmpty(involved.Namespace) && involved.Namespace != e.Metadata.Namespace)
        {
            return;
        }

        var isRoutine = _routine.Includes(e, time);
        _excused.Set(e.Metadata.Uid!, isRoutine);
        if (isRoutine)
        {
            return;
        }

        var about = new TimelineSubject(kind, involved.Namespace ?? "", name);
        var subject = workloads.OwnerOf(about) ?? about;
        var text = EntryText.Truncate(e.Message);
        var message = subject == about ? text : $"{kind} {name}: {text}";
        var users = workloads.UsersOf(FailingService(e) ?? subject);
        var isRelevant =
            subject.IsWorkload
            || users is not null
            || kind is "Node" or "Ingress" or "HTTPRoute" or "GRPCRoute"
            || (kind, type) is ("Pod", TimelineEntry.Action);
        if (isRelevant)
        {
            // Events are stamped in whole seconds, which would put them before their causes. None is from the future.
            var now = observations.Now;
            var happened = now - time < TimeSpan.FromSeconds(1) ? now : time;
            var id = $"{e.Metadata.Uid}/{time.ToUnixTimeSeconds()}";
            observations.Add(new(happened, type, subject, e.Reason!, message, id) { Affects = users });
        }
    }

    private static TimelineSubject? FailingService(Event e) =>
        e is { Reason: "RouteFailing", Source.Component: ClusterDefaults.IngressEventSource }
        && EntryText.Truncate(e.Message).Split(' ', '/') is [.., "Service", var space, var name, "fail"]
            ? new("Service", space, name)
            : null;
}
