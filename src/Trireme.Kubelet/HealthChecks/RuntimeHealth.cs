using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.HealthChecks;

/// <summary>Finds out whether the runtime starts containers.</summary>
/// <remarks>
/// Users can make their own pods fail, so a failed or late start only raises a suspicion, which a test pod decides.
/// The test also finds the recovery of a node that gets no new pods. Times are counted in rounds.
/// </remarks>
internal sealed class RuntimeHealth(
    StartResults starts,
    Func<CancellationToken, Task> runTestPod,
    TimeProvider time,
    ILogger logger
)
{
    private const int FailuresToReport = 3;
    private const int RoundsToConfirm = 2;
    private const int RoundsUntilLate = 6;
    private const int RoundsToConfirmUnderLoad = 36;
    private const int RoundsAfterSuccess = 12;
    private const int RoundsAfterFailure = 3;
    private static readonly TimeSpan s_testTimeout = TimeSpan.FromMinutes(2);

    private static readonly NodeProblem s_silent = Problem("Unresponsive", "does not respond");
    private static readonly NodeProblem s_failing = Problem("StartsFailing", "fails to start containers");
    private static readonly NodeProblem s_hanging = Problem("StartsHanging", "hangs when it starts containers");
    private static readonly NodeProblem s_slow = Problem(NodeProblems.Slow, "starts containers slowly");
    private static readonly NodeProblem s_starved = Problem(NodeProblems.Slow, "responds slowly under load");
    private static readonly NodeProblem s_noNetwork = Problem(
        NodeProblems.DependencyFailing,
        "gets no pod networks from the CNI plugin"
    );

    private Task<NodeProblem?>? _test;
    private NodeProblem? _confirmed;
    private bool _isSuspect;
    private int _failures;
    private int _silentRounds;
    private int _silentRoundsWithoutLoad;
    private int _pendingRounds;
    private int _testRounds;
    private int _restRounds;

    /// <summary>Whether the machine's load explains a delay; null if the kernel does not report it.</summary>
    public Func<bool?> IsSaturated { get; init; } = IsUnderPressure;

    /// <summary>Whether tasks often wait for CPU or I/O; null if the kernel does not report it.</summary>
    public static bool? IsUnderPressure() => IsUnderPressure("cpu") | IsUnderPressure("io");

    /// <summary>Runs one round, and returns what the node should report.</summary>
    public NodeProblem? Check(bool isSilent, CancellationToken cancellationToken)
    {
        if (isSilent)
        {
            return CheckSilence();
        }

        (_silentRounds, _silentRoundsWithoutLoad) = (0, 0);
        var (hasStarted, hasFailed) = starts.Take();
        _pendingRounds = starts.IsPending ? _pendingRounds + 1 : 0;
        _isSuspect |= hasFailed || _pendingRounds > RoundsToConfirm;
        if (_test is { IsCompleted: true, Result: var result })
        {
            _test = null;
            Record(result);
        }

        if (hasStarted)
        {
            ClearSuspicion();
        }

        // No start is pending while the test pod is being removed.
        _testRounds = _test is null || hasStarted || !starts.IsPending ? 0 : _testRounds + 1;
        _restRounds = Math.Max(0, _restRounds - 1);
        if (_isSuspect && _restRounds == 0)
        {
            _test ??= TestAsync(cancellationToken);
        }

        if (_confirmed is null && _testRounds >= RoundsUntilLate)
        {
            return IsSaturated() == false ? s_hanging : s_slow;
        }

        return _confirmed ?? (starts.IsNetworkFailing() ? s_noNetwork : null);
    }

    private static NodeProblem Problem(string reason, string symptom) =>
        new(NodeProblems.Runtime, reason, $"The container runtime {symptom}: see the log of containerd");

    // "some avg10=1.50 avg60=...": the percentage of time in which tasks waited.
    private static bool? IsUnderPressure(string resource) =>
        KernelFile.Text($"/proc/pressure/{resource}").Split('=', '.') is [_, var percent, ..]
        && int.TryParse(percent, out var value)
            ? value >= 40
            : null;

    private NodeProblem? CheckSilence()
    {
        _silentRounds++;
        _silentRoundsWithoutLoad += IsSaturated() == true ? 0 : 1;
        if (_silentRoundsWithoutLoad >= RoundsToConfirm || _silentRounds >= RoundsToConfirmUnderLoad)
        {
            return s_silent;
        }

        return _silentRounds >= RoundsToConfirm ? s_starved : _confirmed;
    }

    private void ClearSuspicion() => (_isSuspect, _confirmed, _failures, _pendingRounds) = (false, null, 0, 0);

    private void Record(NodeProblem? result)
    {
        if (result is null)
        {
            ClearSuspicion();
            _restRounds = RoundsAfterSuccess;
        }
        else if (_isSuspect && result == s_hanging && IsSaturated() == true)
        {
            _confirmed ??= s_slow;
        }
        else if (_isSuspect && result != s_silent)
        {
            var isCertain = ++_failures >= FailuresToReport || (result == s_hanging && IsSaturated() == false);
            _confirmed = isCertain ? result : _confirmed;
            _restRounds = isCertain ? RoundsAfterFailure : 0;
        }
    }

    private async Task<NodeProblem?> TestAsync(CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(s_testTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            await runTestPod(either.Token);
            return null;
        }
        catch (Exception e) when (e is OperationCanceledException or CriException { IsDeadlineExceeded: true })
        {
            return s_hanging;
        }
        catch (CriException e)
        {
            logger.LogWarning("The container runtime failed to start a test pod: {Error}", e.Message);
            return e.Code == Grpc.Core.StatusCode.Unavailable ? s_silent : s_failing;
        }
    }
}
