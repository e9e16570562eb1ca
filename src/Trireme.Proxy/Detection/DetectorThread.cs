namespace Trireme.Proxy.Detection;

/// <summary>Runs the detector on a thread of its own, where no busy pool, disk or log delays a reply.</summary>
internal sealed class DetectorThread(FailureDetector detector, ProbeSockets sockets, TimeProvider time)
{
    private const int MaxPauses = 2;

    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(FailureDetector.StepInterval);

    // With synchronized clocks, the peers' probes arrive during one pause and their replies during the next.
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(10);

    // The most that probes are put off to reach the shared phase, so that the wall clock cannot delay a verdict.
    private static readonly TimeSpan s_maxPhaseShift = TimeSpan.FromMilliseconds(5);

    private volatile DetectorView _view = detector.View;
    private volatile bool _areOwnEndpointsCurrent;
    private IReadOnlyList<Peer>? _newPeers;

    /// <summary>Raised on the detector's thread when <see cref="View"/> changes. Handlers must not block.</summary>
    public event Action? Changed;

    public DetectorView View => _view;

    public void SetPeers(IReadOnlyList<Peer> peers) => Volatile.Write(ref _newPeers, peers);

    public void ConfirmOwnEndpoints() => _areOwnEndpointsCurrent = true;

    public Task RunAsync(CancellationToken cancellationToken) =>
        Task.Factory.StartNew(
            () => Run(cancellationToken),
            cancellationToken,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );

    /// <summary>The time from a step to the next probes, moved towards a phase that all machines share.</summary>
    internal static TimeSpan RestAfter(DateTimeOffset step, int idleSteps)
    {
        var interval = TimeSpan.FromMilliseconds(PeerTracker.ProbeInterval);
        var untilPhase = s_step + interval - TimeSpan.FromTicks((step + s_step).UtcTicks % interval.Ticks);
        var untilDue = (s_step * (idleSteps + 1)) + s_maxPhaseShift;
        return untilPhase < untilDue ? untilPhase : untilDue;
    }

    private void Run(CancellationToken cancellationToken)
    {
        var hasRested = false;
        while (!cancellationToken.IsCancellationRequested)
        {
            var (began, beganAt) = (time.GetTimestamp(), time.GetUtcNow());
            Step();
            for (var pause = 0; hasRested && pause < MaxPauses && detector.IsAwaitingReply; pause++)
            {
                _ = cancellationToken.WaitHandle.WaitOne(s_pause);
                sockets.DeliverDatagrams(detector, TimeSpan.Zero);
            }

            hasRested = WaitForNextStep(began, beganAt, cancellationToken);
        }
    }

    private void Step()
    {
        sockets.Now = detector.Now;
        sockets.EnsureListening();
        detector.AreOwnEndpointsCurrent = _areOwnEndpointsCurrent;
        if (Interlocked.Exchange(ref _newPeers, null) is { } peers)
        {
            detector.SetPeers(peers);
        }

        // Whatever arrived during a stall is read before anyone is judged.
        sockets.DeliverDatagrams(detector, TimeSpan.Zero);
        sockets.DeliverOpinions(detector.Receive);
        detector.Step();
        if (!ReferenceEquals(_view, detector.View))
        {
            _view = detector.View;
            Changed?.Invoke();
        }
    }

    /// <summary>Answers probes until a step has work to do. Returns whether it slept through all idle steps.</summary>
    private bool WaitForNextStep(long began, DateTimeOffset beganAt, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var idleSteps = sockets.HasPendingOpinions ? 0 : detector.IdleSteps;
            var elapsed = time.GetElapsedTime(began);
            var left = (idleSteps > 0 ? RestAfter(beganAt, idleSteps) : s_step) - elapsed;

            // poll(2) counts whole milliseconds, and would spin through the last one.
            if (left.TotalMilliseconds < 1)
            {
                var sleptThrough = idleSteps > 0 ? idleSteps : (int)(elapsed / s_step) - 1;
                detector.Skip(sockets.HasPendingOpinions ? 0 : sleptThrough);
                return idleSteps > 0;
            }

            sockets.DeliverDatagrams(detector, left);
        }

        return false;
    }
}
