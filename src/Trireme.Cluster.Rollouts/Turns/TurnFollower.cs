using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Disruptions;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>The last turn that this machine began. It is on disk before the action starts.</summary>
internal sealed record LocalTurn(string Kind, TurnContext Context, bool Automatic, TurnResult? Result = null);

/// <summary>Runs this machine's turns, each at most once, and reports how they ended.</summary>
internal sealed class TurnFollower(
    string machine,
    MachineDirectory directory,
    RolloutChannel channel,
    IReadOnlyList<ITurnAction> actions,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_actionTimeout = TimeSpan.FromMinutes(15);

    private readonly string _path = Path.Combine(directory.Root, "turn.json");
    private TurnResult? _result;

    /// <summary>The part of the report that does not depend on a turn.</summary>
    public required Func<TurnReport> Describe { get; init; }

    /// <summary>Passes the gate again on an etcd member, since a grant may be read late.</summary>
    public required Func<Rollout, CancellationToken, Task<Verdict>> ConfirmAsync { get; init; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await ResumeAsync(cancellationToken);
        var retries = new RetryLog("check for this machine's turn", time, logger);
        while (true)
        {
            try
            {
                var watchFrom = await StepAsync(cancellationToken);
                retries.Succeeded();
                if (watchFrom is { } revision)
                {
                    await channel.WaitAsync(revision, cancellationToken);
                    continue;
                }
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                retries.Failed(error);
            }

            await Task.Delay(s_retryInterval, time, cancellationToken);
        }
    }

    /// <summary>Finishes the turn that an earlier supervisor process began.</summary>
    internal async Task ResumeAsync(CancellationToken cancellationToken)
    {
        var json = File.Exists(_path) ? await File.ReadAllTextAsync(_path, cancellationToken) : null;
        var last = TurnJson.TryRead(json, TurnJson.Default.LocalTurn);
        _result = last is { Result: null }
            ? await ActAsync(last with { Context = last.Context with { IsResumed = true } }, cancellationToken)
            : last?.Result;
    }

    /// <returns>The revision to watch from, or null while a granted turn waits for the gate.</returns>
    internal async Task<long?> StepAsync(CancellationToken cancellationToken)
    {
        var (rollout, revision) = await ReadOwnAsync(cancellationToken);
        string? waitsFor = null;
        if (rollout is { Current.Phase: TurnPhase.Acting } && _result?.Id != rollout.TurnId)
        {
            waitsFor = await TakeTurnAsync(rollout, cancellationToken);
        }

        var requests = actions.Select(a => (a.Kind, a.Request)).Where(a => a.Request is not null).ToDictionary();
        var report = Describe() with
        {
            Acknowledged = rollout?.TurnId,
            WaitsFor = waitsFor,
            Result = _result,
            Requests = requests.Count > 0 ? requests : null,
        };
        await channel.ReportAsync(JsonSerializer.Serialize(report, TurnJson.Default.TurnReport), cancellationToken);
        return waitsFor is null ? revision : null;
    }

    private async Task<(Rollout? Rollout, long Revision)> ReadOwnAsync(CancellationToken cancellationToken)
    {
        var (text, revision) = await channel.ReadAsync(cancellationToken);
        var rollout = RolloutRecord.Parse(text).Latest;
        var isOwn = rollout is not null && rollout.Current?.Machine == machine && !rollout.IsRestoredAt(revision);
        return (isOwn ? rollout : null, revision);
    }

    private async Task<string?> TakeTurnAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        var isWithdrawn = rollout.Automatic && ActionOf(rollout.Kind)?.Request?.Argument != rollout.Argument;
        if (rollout.IsCancelling || isWithdrawn)
        {
            _result = new(rollout.TurnId, TurnPhase.Skipped, isWithdrawn ? TurnRunner.Withdrawn : "cancelled");
            return null;
        }

        if (await ConfirmAsync(rollout, cancellationToken) is { IsAllowed: false } verdict)
        {
            return verdict.Message;
        }

        // The gate takes time, in which the grant may have ended.
        var (confirmed, _) = await ReadOwnAsync(cancellationToken);
        if (confirmed is not { IsCancelling: false, Current: { } granted } || confirmed.TurnId != rollout.TurnId)
        {
            return "the rollout has changed";
        }

        var argument = rollout.IsReverting ? rollout.RevertArgument ?? "" : rollout.Argument;
        var context = new TurnContext(rollout.TurnId, argument, rollout.Cause, IsResumed: false)
        {
            Boot = granted.Boot,
        };
        var turn = new LocalTurn(rollout.Kind, context, rollout.Automatic);
        _result = TrySave(turn) is { } error
            ? new TurnResult(context.Id, TurnPhase.Failed, $"cannot write {_path}: {error}")
            : await ActAsync(turn, cancellationToken);
        return null;
    }

    private async Task<TurnResult> ActAsync(LocalTurn turn, CancellationToken cancellationToken)
    {
        var (kind, context) = (turn.Kind, turn.Context);
        logger.LogInformation("Running this machine's turn ({Kind} {Id}): {Cause}", kind, context.Id, context.Cause);
        var (phase, error) = await RunActionAsync(turn, cancellationToken);

        // A failure during shutdown says nothing about the action, so the next supervisor resumes it.
        cancellationToken.ThrowIfCancellationRequested();
        var result = new TurnResult(context.Id, phase, error);
        if (TrySave(turn with { Result = result }) is { } unsaved)
        {
            logger.LogWarning("Failed to record the end of the turn: {Error}", unsaved);
        }

        var outcome = error is null ? "done" : $"failed: {error}";
        logger.LogInformation("This machine's turn has ended: {Outcome}", outcome);
        var record = new ActionRecord(kind, machine, context.Cause, time.GetUtcNow(), machine, turn.Automatic);
        new ActionJournal(directory, time).Record(record with { Message = outcome });
        return result;
    }

    private async Task<TurnOutcome> RunActionAsync(LocalTurn turn, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(s_actionTimeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            return ActionOf(turn.Kind) is { } action
                ? await action.RunAsync(turn.Context, stop.Token)
                : TurnOutcome.Failed($"its version of Trireme does not support {turn.Kind}");
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return TurnOutcome.Failed($"it did not finish in {s_actionTimeout.TotalMinutes:0} minutes");
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return TurnOutcome.Failed(error.Message);
        }
    }

    private ITurnAction? ActionOf(string kind) => actions.FirstOrDefault(action => action.Kind == kind);

    private string? TrySave(LocalTurn turn) =>
        PrivateFile.TryWrite(
            _path,
            JsonSerializer.SerializeToUtf8Bytes(turn, TurnJson.Default.LocalTurn),
            durable: true
        );
}
