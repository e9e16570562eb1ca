using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Deployments;

/// <summary>Which failures count against one watched release. Not thread-safe.</summary>
internal sealed class ReleaseEvidence(FallbackMark mark)
{
    private const int Crashes = 2;

    // A silent node is noticed after 20 s, and a hung database after three probes, by default 30 s.
    private static readonly TimeSpan s_detectionTime = TimeSpan.FromSeconds(30);

    // Workers exit on purpose after a number of jobs. A wrong command also exits with 0, but at once.
    private static readonly TimeSpan s_shortestRun = TimeSpan.FromSeconds(10);

    private Dictionary<(string? PodUid, string? Container), int> _excusedRestarts = [];
    private DateTimeOffset? _suspected;

    public FallbackMark Mark => mark;

    /// <summary>The last disturbance of this release, if it had one.</summary>
    public Disturbance? Excuse { get; private set; }

    public bool IsDeferralReported { get; set; }

    public static IEnumerable<ContainerStatus> ContainersOf(Pod pod) =>
        (pod.Status?.ContainerStatuses ?? []).Concat(pod.Status?.InitContainerStatuses ?? []);

    public void Add(Disturbance? disturbance)
    {
        if (disturbance?.Settled > (Excuse?.Settled ?? mark.Since))
        {
            Excuse = disturbance;
        }
    }

    /// <summary>Discards what the pods have done so far.</summary>
    public void Discard(IEnumerable<Pod> pods)
    {
        (_suspected, _excusedRestarts) = (null, []);
        foreach (var pod in pods)
        {
            foreach (var container in ContainersOf(pod))
            {
                // One that has crashed has its restart still to come.
                var isDown = container.State?.Running is null;
                _excusedRestarts[(pod.Metadata.Uid, container.Name)] = container.RestartCount + (isDown ? 1 : 0);
            }
        }
    }

    public bool Counts(DateTimeOffset? time) => Excuse is null || time > Excuse.Settled;

    /// <summary>The part of a period that counts.</summary>
    public TimeSpan? Elapsed(DateTimeOffset? start, DateTimeOffset now) =>
        now - (start < Excuse?.Settled ? Excuse?.Settled : start);

    public bool KeepsCrashing(Pod pod, ContainerStatus container, PodSpec template)
    {
        var lastExit = container.State?.Terminated ?? container.LastState?.Terminated;
        var hasRecovered = Counts(pod.Condition("Ready")?.LastTransitionTime);
        var excused = hasRecovered ? _excusedRestarts.GetValueOrDefault((pod.Metadata.Uid, container.Name)) : 0;

        // Many servers also exit with 0 when a probe stops them.
        var hasFinishedWork =
            lastExit?.ExitCode == 0
            && lastExit.FinishedAt - lastExit.StartedAt >= s_shortestRun
            && !ProbeTimes.CanStop(template, container.Name);
        return container.RestartCount - excused >= Crashes
            && !hasFinishedWork
            && container.State?.Terminated?.ExitCode != 0
            && Counts(lastExit?.FinishedAt);
    }

    /// <summary>Notes a failure, and says whether another cause of it would have been noticed by now.</summary>
    public bool Confirm(DateTimeOffset now)
    {
        if (_suspected is null || now - _suspected > 2 * s_detectionTime)
        {
            _suspected = now;
        }

        return now - _suspected >= s_detectionTime;
    }
}
