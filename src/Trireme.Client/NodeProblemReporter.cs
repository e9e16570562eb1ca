using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Client;

/// <summary>Publishes a process's findings as conditions of its Node. It sends nothing while all stays well.</summary>
public sealed class NodeProblemReporter(string nodeName, IApiClient client, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);

    // A restored or recreated Node can lack a current problem, or have one that has ended.
    private static readonly TimeSpan s_resyncInterval = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<string, NodeProblem?> _findings = new();
    private readonly Wakeup _wakeup = new(time);

    /// <summary>Reports a problem, in place of an earlier one of its type.</summary>
    public void Report(NodeProblem problem) => Set(problem.Type, problem);

    /// <summary>Reports that the job works. A condition of an earlier process stays until this is called.</summary>
    public void Clear(string type) => Set(type, null);

    /// <summary>Writes changes until it is cancelled, and retries while the API is unavailable.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var retries = new Backoff(TimeSpan.FromMilliseconds(200), TimeSpan.FromSeconds(5));
        var pause = Timeout.InfiniteTimeSpan;
        while (true)
        {
            await _wakeup.WaitAsync(pause, cancellationToken);
            try
            {
                var everHadProblems = await PublishAsync(cancellationToken);
                retries.Reset();
                pause = everHadProblems ? s_resyncInterval : Timeout.InfiniteTimeSpan;
            }
            catch (Exception error) when (ExpectedFailure.Is(error) || error is OperationCanceledException)
            {
                cancellationToken.ThrowIfCancellationRequested();
                logger.LogDebug("Failed to update the node's conditions: {Reason}", error.Message);
                pause = retries.Next();
            }
        }
    }

    /// <summary>Reports a problem, or clears its type if it is null.</summary>
    public void Set(string type, NodeProblem? problem)
    {
        if (_findings.TryGetValue(type, out var previous) && previous == problem)
        {
            return;
        }

        _findings[type] = problem;
        _wakeup.Call();
    }

    /// <returns>Whether the Node has any of this process's conditions.</returns>
    private async Task<bool> PublishAsync(CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(s_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        var node = await client.Confirmed().GetAsync<Node>(null, nodeName, either.Token);
        var conditions = (node.Status ??= new()).Conditions ??= [];
        var isChanged = false;
        foreach (var (type, problem) in _findings)
        {
            isChanged |= Apply(conditions, type, problem);
        }

        if (isChanged)
        {
            await client.UpdateStatusAsync(node, either.Token);
        }

        return conditions.Exists(condition => _findings.ContainsKey(condition.Type ?? ""));
    }

    private bool Apply(List<NodeCondition> conditions, string type, NodeProblem? problem)
    {
        var condition = conditions.Find(candidate => candidate.Type == type);
        var wanted = problem is null
            ? (Status: "False", Reason: "Recovered", Message: "The problem has ended")
            : (Status: "True", problem.Reason, problem.Message);
        var wasNeverReported = condition is null && problem is null;
        if (wasNeverReported || (condition?.Status, condition?.Reason, condition?.Message) == wanted)
        {
            return false;
        }

        if (condition is null)
        {
            // Some tools take the last condition for Ready.
            conditions.Insert(0, condition = new NodeCondition { Type = type });
        }

        condition.LastHeartbeatTime = time.GetUtcNow();
        if (condition.Status != wanted.Status)
        {
            condition.LastTransitionTime = condition.LastHeartbeatTime;
        }

        (condition.Status, condition.Reason, condition.Message) = wanted;
        return true;
    }
}
