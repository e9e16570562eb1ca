using Trireme.Api;

namespace Trireme.Proxy.Health;

/// <summary>Holds a finding back until it has lasted, so that a short interruption changes no condition.</summary>
internal sealed class ProblemDelay(TimeProvider time)
{
    private static readonly TimeSpan s_ofOwnFault = TimeSpan.FromSeconds(3);

    // Longer, so that a peer that is at fault can say so first.
    private static readonly TimeSpan s_ofOtherFindings = TimeSpan.FromSeconds(5);

    // A new process needs time to find the problem that the last one reported.
    private TimeSpan _delay = TimeSpan.FromSeconds(15);
    private long _since = time.GetTimestamp();
    private string? _reason;

    /// <summary>Records the current finding, null for none, and returns whether to publish it.</summary>
    public bool HasLasted(NodeProblem? problem)
    {
        if (problem?.Reason != _reason)
        {
            (_reason, _since) = (problem?.Reason, time.GetTimestamp());
            _delay = _reason is null or NodeProblems.DependencyFailing ? s_ofOtherFindings : s_ofOwnFault;
        }

        return time.GetElapsedTime(_since) >= _delay;
    }
}
