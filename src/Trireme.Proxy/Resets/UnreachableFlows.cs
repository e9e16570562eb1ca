using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Component.Reachability;
using Trireme.Primitives;
using Trireme.Proxy.Services;

namespace Trireme.Proxy.Resets;

/// <summary>Ends TCP connections to backends on unreachable nodes once the rules lead elsewhere.</summary>
/// <remarks>
/// A half-open connection is only forgotten, so that its next SYN reaches another backend. An established one gets
/// <see cref="ConnectionResetter.Grace"/> to survive a short interruption. Nothing here needs the API.
/// </remarks>
internal sealed class UnreachableFlows(
    Func<IReadOnlyList<ServicePortRule>?> rules,
    Func<AddressVerdicts> verdicts,
    IHostConnections host,
    ResetPolicy policy,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    // A listing or a reset may have failed.
    private static readonly TimeSpan s_retryAfter = TimeSpan.FromSeconds(5);

    private readonly Wakeup _wakeup = new(time);
    private Dictionary<IPAddress, long> _unreachableSince = [];
    private HashSet<(string Service, IPAddress Backend)> _deadEnds = [];
    private string _verdicts = "";
    private long _sweptAt;

    public void Wake() => _wakeup.Call();

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var isWaiting = false;
        while (true)
        {
            var began = time.GetTimestamp();
            if (MayHaveStrandedMore() || isWaiting || time.GetElapsedTime(_sweptAt) >= s_retryAfter)
            {
                _sweptAt = began;
                isWaiting = await SweepAsync(cancellationToken);
            }

            // Listing a large conntrack table is slow, so it gets at most a third of the time.
            await Task.Delay(time.GetElapsedTime(began) * 2, time, cancellationToken);
            await _wakeup.WaitAsync(isWaiting ? s_interval : Timeout.InfiniteTimeSpan, cancellationToken);
        }
    }

    /// <summary>Whether a verdict has changed since the last call, or the rules have lost an unreachable backend.</summary>
    /// <remarks>Every pod that replaces one of a failed node changes the rules too, but strands no connection.</remarks>
    internal bool MayHaveStrandedMore()
    {
        var current = verdicts();
        var deadEnds =
            from rule in current.IsEmpty ? [] : rules() ?? []
            from backend in rule.AllBackends()
            where current.Of(backend.Address) == Verdict.Unreachable
            select (rule.Service, backend.Address);
        var (verdictsBefore, deadEndsBefore) = (_verdicts, _deadEnds);
        (_verdicts, _deadEnds) = (rules() is null ? "" : current.ToString(), [.. deadEnds]);
        return _verdicts != verdictsBefore || !deadEndsBefore.IsSubsetOf(_deadEnds);
    }

    /// <summary>Returns whether connections are left whose grace period has not ended.</summary>
    internal async Task<bool> SweepAsync(CancellationToken cancellationToken)
    {
        var flows = verdicts().IsEmpty ? [] : await host.ReadAsync(cancellationToken);
        var current = verdicts();
        var ruleOf = ConnectionResetter.RulesOf(flows.Count == 0 ? [] : rules() ?? []);
        var stranded = flows
            .Where(flow => current.Of(flow.Backend.Address) == Verdict.Unreachable)
            .Where(flow =>
                ruleOf(flow.Destination) is { } rule
                && policy.Covers(rule.Service)
                && !LeadsTo(rule, flow.Backend.Address)
            )
            .ToList();
        _unreachableSince = stranded
            .Select(flow => flow.Backend.Address)
            .Distinct()
            .ToDictionary(
                address => address,
                address => _unreachableSince.GetValueOrDefault(address, time.GetTimestamp())
            );
        var due = stranded.FindAll(flow =>
            !flow.IsEstablished
            || time.GetElapsedTime(_unreachableSince[flow.Backend.Address]) >= ConnectionResetter.Grace
        );
        if (due.Count > 0)
        {
            logger.LogInformation("Resetting {Count} connections to backends on unreachable nodes", due.Count);
            if (await host.ResetAsync(due, cancellationToken) is { } error)
            {
                logger.LogWarning("Failed to reset connections to an unreachable node: {Reason}", error);
            }
        }

        policy.Record(due, flow => ruleOf(flow.Destination)?.Service);
        return due.Count < stranded.Count;
    }

    private static bool LeadsTo(ServicePortRule rule, IPAddress address) =>
        rule.AllBackends().Any(backend => backend.Address.Equals(address));
}
