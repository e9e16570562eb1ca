using Grpc.Core;
using Trireme.Primitives;
using Trireme.Storage.Etcd.Rpc;

namespace Trireme.Storage.Etcd.Transport;

/// <summary>Makes one call, on as many members as it takes, within a total time.</summary>
/// <remarks>When no member has been usable for longer than that total time, a call waits only as long as a probe takes: callers learn at once what they would
/// learn anyhow, and do not queue up.</remarks>
internal sealed class FailoverCaller(MemberPool pool, EtcdOptions options, TimeProvider time, Random? random = null)
{
    // A busy cluster gets busier by hundreds of callers that ask again at once, and in step.
    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMilliseconds(200);
    private const double PauseJitter = 0.6;

    private readonly Lock _lock = new();

    // Guarded by _lock.
    private readonly Random _random = random ?? new Random();

    /// <summary>Repeats a call until a member answers it. The call must be one that may be repeated.</summary>
    /// <exception cref="StoreUnavailableException">No answer in time. Its MayHaveApplied says whether any attempt may have had an effect.</exception>
    /// <exception cref="RpcException">An answer that is an error and would be the same elsewhere; see <see cref="EtcdErrors.Judge"/>.</exception>
    public async ValueTask<TResponse> CallAsync<TRequest, TResponse>(
        TRequest request,
        Func<EtcdChannel, TRequest, CallOptions, AsyncUnaryCall<TResponse>> start,
        CancellationToken cancellationToken) => (await CallCountingAsync(request, start, cancellationToken)).Response;

    /// <summary>As <see cref="CallAsync"/>, and says whether the answer may be that to a repetition.</summary>
    public async ValueTask<Answer<TResponse>> CallCountingAsync<TRequest, TResponse>(
        TRequest request,
        Func<EtcdChannel, TRequest, CallOptions, AsyncUnaryCall<TResponse>> start,
        CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var patience = pool.IsLost ? options.ProbeTimeout : options.TotalTimeout;
        using var total = new CancellationTokenSource(patience, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(total.Token, cancellationToken);
        var mayHaveApplied = false;
        RpcException? last = null;
        Backoff? backoff = null;
        for (var attempt = 0; ; attempt++)
        {
            MemberConnection.Session session;
            try
            {
                stop.Token.ThrowIfCancellationRequested();
                session = await pool.GetAsync(stop.Token);
            }
            catch (OperationCanceledException)
            {
                cancellationToken.ThrowIfCancellationRequested();
                throw Unavailable(patience, last, mayHaveApplied);
            }

            try
            {
                var timeout = attempt == 0 && !session.IsSlow ? options.AttemptTimeout : options.AttemptTimeout * 2;
                var deadline = (time.GetUtcNow() + timeout).UtcDateTime;
                var began = time.GetTimestamp();
                using var call = start(
                    session.Channel, request, new CallOptions(deadline: deadline, cancellationToken: stop.Token));
                var response = await call.ResponseAsync;

                // Status and the member list need no quorum, so they are quick on a slow cluster too.
                if (session.IsSlow && request is RangeRequest or TxnRequest && time.GetElapsedTime(began) < options.ProbeTimeout)
                {
                    session.IsSlow = false;
                }

                return new Answer<TResponse>(response, mayHaveApplied);
            }
            catch (ObjectDisposedException)
            {
                // The connection was closed before anything was sent: this process stood still after it had chosen it, or the member has left the cluster.
                pool.Abandon(session, null);
            }
            catch (RpcException e)
            {
                cancellationToken.ThrowIfCancellationRequested();
                last = e;
                mayHaveApplied |= EtcdErrors.MayHaveApplied(e);
                if (total.IsCancellationRequested)
                {
                    throw Unavailable(patience, e, mayHaveApplied);
                }

                switch (EtcdErrors.Judge(e))
                {
                    case EtcdVerdict.TryElsewhere:
                        pool.Abandon(session, e);
                        break;
                    case EtcdVerdict.Doubt:
                        await pool.DoubtAsync(session, e).WaitAsync(stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                        break;
                    case EtcdVerdict.TryAgain:
                        backoff ??= NewBackoff();
                        await Task.Delay(backoff.Next(), time, stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                        break;
                    case EtcdVerdict.Refused when mayHaveApplied:
                        throw EtcdErrors.Refused(e, mayHaveApplied: true);
                    default:
                        throw;
                }
            }
        }
    }

    private Backoff NewBackoff()
    {
        lock (_lock)
        {
            return new Backoff(s_firstPause, s_longestPause, 2, PauseJitter, new Random(_random.Next()));
        }
    }

    private StoreUnavailableException Unavailable(TimeSpan patience, RpcException? last, bool mayHaveApplied)
    {
        var trouble = pool.Trouble;
        var reason = trouble.Length > 0 ? trouble : last?.Status.Detail ?? "no member responded";
        return new StoreUnavailableException(
            patience == options.TotalTimeout
                ? $"etcd did not respond within {patience.TotalSeconds} s ({reason})"
                : $"no etcd member has been available for more than {options.TotalTimeout.TotalSeconds} s ({reason})",
            mayHaveApplied,
            last);
    }
}
