using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Cluster.Balancing;

/// <summary>Asks a server whether it is ready; throws when it does not answer.</summary>
public delegate Task<bool> ReadinessProbe(IPEndPoint address, CancellationToken cancellationToken);

/// <summary>Yields whether a server is ready, for as long as it keeps saying so; throws when the connection fails.</summary>
internal delegate IAsyncEnumerable<bool> ReadinessFollower(IPEndPoint address, CancellationToken cancellationToken);

/// <summary>Follows every ready server of a pool and probes the others, each on its own, so that a hung one delays no verdict on the others.</summary>
internal sealed class BackendProber(BackendPool pool, ReadinessProbe probe, ReadinessFollower follow, TimeProvider time, ILogger logger)
{
    // A timer that fires late shows that this process was paused or starved, and the answer may be waiting in the socket.
    private const int MaxExtensions = 3;
    private static readonly TimeSpan s_maxLateness = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan s_maxSilence = TimeSpan.FromSeconds(3);

    // Shorter than a hung server has been quiet by the time that its stream counts as silent.
    private static readonly TimeSpan s_recentAnswer = TimeSpan.FromSeconds(1.5);

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    // While a server comes up every moment counts, and a probe that is refused costs nothing.
    private static readonly TimeSpan s_intervalUntilReady = TimeSpan.FromMilliseconds(100);

    // A server that ends finishes its requests within this. One that has lost its store would keep clients for ever who are served elsewhere.
    private static readonly TimeSpan s_notReadyGrace = TimeSpan.FromSeconds(5);

    /// <summary>Probes until cancelled; servers that join or leave the pool are followed.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var probing = new Dictionary<Backend, (Task Task, CancellationTokenSource Cancel)>();
        try
        {
            while (true)
            {
                var updated = pool.Updated;
                var backends = pool.Backends;
                foreach (var backend in backends.Where(b => !probing.ContainsKey(b)))
                {
                    var cancel = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                    probing[backend] = (ProbeAsync(backend, cancel.Token), cancel);
                }

                foreach (var gone in probing.Keys.Except(backends).ToList())
                {
                    await probing[gone].Cancel.CancelAsync();
                    await probing[gone].Task;
                    probing[gone].Cancel.Dispose();
                    probing.Remove(gone);
                }

                await updated.WaitAsync(cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }
        finally
        {
            await Task.WhenAll(probing.Values.Select(p => p.Task));
            foreach (var (_, cancel) in probing.Values)
            {
                cancel.Dispose();
            }
        }
    }

    private async Task ProbeAsync(Backend backend, CancellationToken cancellationToken)
    {
        var failingSince = time.GetTimestamp();
        var readyOrGone = failingSince;
        var lastReady = failingSince;
        Task<bool>? pending = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            var before = backend.Health;
            var began = time.GetTimestamp();
            var isAnswered = false;
            try
            {
                // Cancelling a slow probe would close its connection, so it runs on. Its late answer does not count.
                if (pending is { IsCompleted: false })
                {
                    await Task.WhenAny(pending).WaitAsync(s_timeout, time, cancellationToken);
                }

                pending = AskAsync(backend.Address, cancellationToken);
                var remaining = TimeSpan.FromTicks(Math.Max(0, (s_timeout - time.GetElapsedTime(began)).Ticks));
                backend.Report(await pending.WaitAsync(remaining, time, cancellationToken));
                failingSince = time.GetTimestamp();
                isAnswered = true;
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                if (backend.ReportFailure() && before != BackendHealth.Unreachable)
                {
                    logger.LogWarning("API server {Address} is not responding: {Reason}", backend.Address, e.GetBaseException().Message);
                }
            }

            if (backend.Health != before && backend.Health != BackendHealth.Unreachable)
            {
                logger.LogInformation("API server {Address} is {Health}", backend.Address, backend.Health);
            }

            if (backend.Health != BackendHealth.NotReady)
            {
                readyOrGone = time.GetTimestamp();
            }

            // Clients are sent away only when there is a server that is better for them.
            var useless = backend.Health == BackendHealth.Unreachable || time.GetElapsedTime(readyOrGone) > s_notReadyGrace;
            var staysSilent = backend.Health == BackendHealth.Unreachable && time.GetElapsedTime(failingSince) > s_notReadyGrace;
            var anotherServesReads = pool.Backends.Any(b => b.Health == BackendHealth.NotReady);
            var hasBetterServer = (useless && pool.HasReady) || (staysSilent && anotherServesReads);

            // A starved server's handshakes are late while it still serves requests.
            var isOnlySlow = backend.Health == BackendHealth.Unreachable && backend.HasAnsweredWithin(s_recentAnswer)
                && time.GetElapsedTime(lastReady) < PeerConnection.ProcessTimeout;
            if (hasBetterServer && !isOnlySlow)
            {
                backend.CloseConnections();
            }

            if (backend.Health == BackendHealth.Ready && isAnswered)
            {
                await FollowAsync(backend, cancellationToken);
                failingSince = readyOrGone = lastReady = time.GetTimestamp();
                continue;
            }

            // A server that has been away for long, or answers slowly, is looked at less often.
            var isBusy = backend.Health == BackendHealth.NotReady && time.GetElapsedTime(began) > s_intervalUntilReady / 5;
            var hurry = backend.Health != BackendHealth.Ready && !isBusy && time.GetElapsedTime(failingSince) < TimeSpan.FromSeconds(30);
            await Polling.NextAsync(hurry ? s_intervalUntilReady : s_interval, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Returns when the server is no longer ready, or its stream fails. Probes then take over at once.</summary>
    private async Task FollowAsync(Backend backend, CancellationToken cancellationToken)
    {
        var heard = time.GetTimestamp();
        try
        {
            while (backend.Health == BackendHealth.Ready)
            {
                // This also paces a server that answers only once.
                await Polling.NextAsync(s_interval, time, cancellationToken);
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                await using var answers = follow(backend.Address, stop.Token).GetAsyncEnumerator(stop.Token);
                while (await NextAnswerAsync(backend, answers.MoveNextAsync().AsTask(), heard, stop))
                {
                    heard = time.GetTimestamp();
                    var before = backend.Health;
                    backend.Report(answers.Current);
                    if (backend.Health != before)
                    {
                        logger.LogInformation("API server {Address} is {Health}", backend.Address, backend.Health);
                    }
                }
            }
        }
        catch (Exception e)
        {
            if (cancellationToken.IsCancellationRequested)
            {
                return;
            }

            // The kernel's timeout means that the machine is gone. Any other error needs a failed probe to confirm it.
            var isConnecting = e is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError };
            var isGone = !isConnecting && e.GetBaseException() is SocketException { SocketErrorCode: SocketError.TimedOut };
            if (isGone || backend.ReportFailure())
            {
                GiveUp(backend, e.GetBaseException().Message, keepsClients: backend.HasAnsweredWithin(s_recentAnswer));
            }

            // Even with no better server: TCP's backoff would keep its connections silent long after it returns.
            if (isGone)
            {
                backend.CloseConnections();
            }
        }
    }

    /// <summary>Awaits the stream's next step. A silent server is given up, but its connection stays for a while, as a new one costs a handshake.</summary>
    private async Task<bool> NextAnswerAsync(Backend backend, Task<bool> next, long heard, CancellationTokenSource stop)
    {
        var timeout = TimeSpan.FromTicks(Math.Max(s_timeout.Ticks, (s_maxSilence - time.GetElapsedTime(heard)).Ticks));
        for (var extensions = 0; extensions <= MaxExtensions && !next.IsCompleted; extensions++)
        {
            var began = time.GetTimestamp();
            await ((Task)next.WaitAsync(timeout, time, stop.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (time.GetElapsedTime(began) <= timeout + s_maxLateness)
            {
                break;
            }

            timeout = s_timeout;
        }

        for (var waited = TimeSpan.Zero; waited < PeerConnection.ProcessTimeout && !next.IsCompleted && !stop.IsCancellationRequested; waited += s_interval)
        {
            // A starved server's timers run late while it still serves requests, and a reset would fail those.
            GiveUp(backend, "its readiness stream is silent", keepsClients: backend.HasAnsweredWithin(s_recentAnswer));
            await ((Task)next.WaitAsync(s_interval, time, stop.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (!next.IsCompleted)
        {
            await stop.CancelAsync();
        }

        return await next;
    }

    private void GiveUp(Backend backend, string reason, bool keepsClients = false)
    {
        if (backend.Health != BackendHealth.Unreachable)
        {
            logger.LogWarning("API server {Address} is not responding: {Reason}", backend.Address, reason);
        }

        backend.ReportRefused();
        if (pool.HasReady && !keepsClients)
        {
            backend.CloseConnections();
        }
    }

    private async Task<bool> AskAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(PeerConnection.ProcessTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        return await probe(address, either.Token);
    }
}
