using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.FlowControl;

/// <summary>The slots of one PriorityLevelConfiguration: those of ordinary requests, and beside them those of Leases and those of events (docs/decisions/leases-and-events.md).</summary>
/// <remarks>Each level has its own of all three, so that who may fill those of one level still takes nothing from another.</remarks>
internal sealed class LevelSeats(string name)
{
    /// <summary>Writes of events that run at once: so many, and no more, can be ahead of another write on the processors and in the store.</summary>
    private const int EventsAtOnce = 4;

    private readonly PriorityLevel _leases = new($"{name}/leases");

    // So few would be filled by anybody who withholds bodies, or by a slow webhook.
    private readonly PriorityLevel _events = new($"{name}/events") { LongestHold = TimeSpan.FromSeconds(1) };

    /// <summary>Only these are lent and borrowed.</summary>
    public PriorityLevel Ordinary { get; } = new(name);

    public string? Uid { get; set; }

    /// <summary>All three.</summary>
    public PriorityLevel[] All => [Ordinary, _leases, _events];

    /// <inheritdoc cref="PriorityLevel.Configure"/>
    public void Configure(bool isExempt, int concurrency, int queueLength)
    {
        Ordinary.Configure(isExempt, concurrency, queueLength);
        _leases.Configure(isExempt, concurrency, queueLength);

        // Who would have had a slot of the level waits for one of these instead of being refused.
        var seats = isExempt ? int.MaxValue : concurrency;
        var atOnce = Math.Min(seats, EventsAtOnce);
        _events.Configure(isExempt: false, atOnce, (int)Math.Min((long)queueLength + seats - atOnce, int.MaxValue));
    }

    /// <summary>The slots of which a request takes one.</summary>
    public PriorityLevel For(RequestInfo info) => info switch
    {
        { Group: "coordination.k8s.io", Resource: "leases", Verb: "get" or "create" or "update" or "patch" } => _leases,
        { Group: "" or "events.k8s.io", Resource: "events", Verb: "create" or "update" or "patch" } => _events,
        _ => Ordinary,
    };
}
