using System.Text.Json.Serialization;

namespace Trireme.Api.Timeline;

/// <summary>The object that an entry is about. The namespace is empty at cluster scope.</summary>
public sealed record TimelineSubject(string Kind, string Namespace, string Name)
{
    public static TimelineSubject Cluster { get; } = new("Cluster", "", "");

    [JsonIgnore]
    public bool IsWorkload => Kind is "Deployment" or "StatefulSet" or "DaemonSet";

    public override string ToString() =>
        Namespace.Length == 0 ? $"{Kind} {Name}".TrimEnd() : $"{Kind} {Namespace}/{Name}";
}

/// <summary>A moment or a period in a cluster's history. Stored, and printed as JSON: only add fields.</summary>
/// <param name="Time">When it happened or began.</param>
/// <param name="Type">One of the constants. A string, because a newer release may store others.</param>
/// <param name="Subject">What it is about. The events of a pod belong to its workload.</param>
/// <param name="Reason">One CamelCase word.</param>
/// <param name="Message">The details.</param>
/// <param name="Id">Equal for all observers of one occurrence, whatever their clocks say.</param>
public sealed record TimelineEntry(
    DateTimeOffset Time,
    string Type,
    TimelineSubject Subject,
    string Reason,
    string Message,
    string Id = ""
)
{
    /// <summary>A workload wants replicas and has no ready one.</summary>
    public const string Outage = "outage";
    public const string Failure = "failure";
    public const string Change = "change";

    /// <summary>Something that Trireme did, or decided against.</summary>
    public const string Action = "action";

    /// <summary>Nothing was recording.</summary>
    public const string Gap = "gap";

    /// <summary>The end of a period that is over.</summary>
    public DateTimeOffset? Until { get; init; }

    public bool Ongoing { get; init; }

    /// <summary>Whether the start or the end was not observed.</summary>
    public bool Approximate { get; init; }

    /// <summary>The workloads that ran on or used the subject at the time, as "Kind namespace/name".</summary>
    public IReadOnlyList<string>? Affects { get; init; }

    [JsonIgnore]
    public bool IsPeriod => Ongoing || Until is not null;

    /// <summary>Its last moment; the end of time while it is ongoing.</summary>
    [JsonIgnore]
    public DateTimeOffset End => Ongoing ? DateTimeOffset.MaxValue : Until ?? Time;

    /// <summary>Ends a period, never before its start: the two times may come from different clocks.</summary>
    public TimelineEntry EndedAt(DateTimeOffset time) =>
        this with
        {
            Ongoing = false,
            Until = time > Time ? time : Time,
        };

    /// <summary>Whether the two overlap, or are less than <paramref name="distance"/> apart.</summary>
    public bool IsNear(TimelineEntry other, TimeSpan distance) =>
        Time - other.End < distance && other.Time - End < distance;
}
