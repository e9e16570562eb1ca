using Trireme.Client;

namespace Trireme.Cluster.Turns;

/// <summary>What a machine does in its turn, for one kind of rollout.</summary>
internal interface ITurnAction
{
    string Kind { get; }

    /// <summary>Set while this machine needs a turn that nobody has ordered. It must be cheap to read.</summary>
    TurnRequest? Request => null;

    /// <summary>Acts and checks health. If the supervisor restarts first, it is called again, API or not.</summary>
    Task<TurnOutcome> RunAsync(TurnContext turn, CancellationToken cancellationToken);

    /// <summary>Runs on a server before the end of a rollout is stored, possibly more than once.</summary>
    Task FinishAsync(Rollout ended, IApiClient admin, CancellationToken cancellationToken) => Task.CompletedTask;
}

/// <summary>How an action ended.</summary>
internal sealed record TurnOutcome(TurnPhase Phase, string? Reason)
{
    public static TurnOutcome Done { get; } = new(TurnPhase.Done, null);

    public static TurnOutcome Failed(string reason) => new(TurnPhase.Failed, reason);
}

/// <summary>A granted turn. It is resumed if an earlier supervisor process began it.</summary>
internal sealed record TurnContext(string Id, string Argument, string Cause, bool IsResumed)
{
    /// <inheritdoc cref="Turn.Boot"/>
    public string? Boot { get; init; }
}

/// <summary>A machine's request for an automatic rollout. One that fails is not repeated with that argument.</summary>
internal sealed record TurnRequest(string Cause, string Argument)
{
    /// <inheritdoc cref="Rollout.KeepsEtcdRunning"/>
    public bool KeepsEtcdRunning { get; init; }
}
