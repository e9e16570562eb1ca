using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Cluster.Balancing;

/// <summary>Asks a server whether it is ready; throws when it does not answer.</summary>
public delegate Task<bool> ReadinessProbe(IPEndPoint address, CancellationToken cancellationToken);

/// <summary>Probes every server of a pool over and over, each on its own, so that a hung one delays no verdict on the others.</summary>
internal sealed class BackendProber(BackendPool pool, ReadinessProbe probe, TimeProvider time, ILogger logger)
{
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
        Task<bool>? pending = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            var before = backend.Health;
            var began = time.GetTimestamp();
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
            if (useless && pool.HasReady)
            {
                backend.CloseConnections();
            }

            // A server that has been away for long, or answers slowly, is looked at less often.
            var isBusy = backend.Health == BackendHealth.NotReady && time.GetElapsedTime(began) > s_intervalUntilReady / 5;
            var hurry = backend.Health != BackendHealth.Ready && !isBusy && time.GetElapsedTime(failingSince) < TimeSpan.FromSeconds(30);
            await Polling.NextAsync(hurry ? s_intervalUntilReady : s_interval, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<bool> AskAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(PeerConnection.ProcessTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        return await probe(address, either.Token);
    }
}
