using Grpc.Core;
using Trireme.Storage.Etcd.Rpc;

namespace Trireme.Storage.Etcd.Transport;

/// <summary>One member as a client sees it: its session, which is replaced when the member was given up.</summary>
internal sealed class MemberConnection(Uri endpoint, EtcdOptions options, TimeProvider time) : IDisposable
{
    private static readonly RangeRequest s_probe = new() { Key = Keys.First, CountOnly = true };

    private readonly Lock _lock = new();
    private Session? _session;
    private bool _disposed;

    public Uri Endpoint { get; } = endpoint;

    /// <summary>The connection of the moment.</summary>
    public Session Current
    {
        get
        {
            lock (_lock)
            {
                ObjectDisposedException.ThrowIf(_disposed, this);
                return _session ??= new Session(this, new EtcdChannel(Endpoint, SharedConnection.To(Endpoint, options, time)));
            }
        }
    }

    /// <summary>A separate connection for a long transfer; the caller disposes it.</summary>
    public EtcdChannel OpenChannel() => new(Endpoint, options);

    /// <summary>A linearizable read: succeeds only on a member that can reach a leader which can reach a quorum.</summary>
    public async Task<Session?> ProbeAsync(CancellationToken cancellationToken)
    {
        var session = Current;
        try
        {
            await ReadAsync(session, session.IsSlow ? SlowProbeTimeout : options.ProbeTimeout, cancellationToken);
            return session;
        }
        catch (RpcException) when (cancellationToken.IsCancellationRequested)
        {
            // Another member was faster, or nobody waits any more.
            return null;
        }
        catch (RpcException e)
        {
            HasTimedOut = EtcdErrors.Judge(e) == EtcdVerdict.Doubt;
            if (e.StatusCode == StatusCode.DeadlineExceeded)
            {
                // Perhaps only this connection is dead, behind a proxy that still acknowledges packets.
                SharedConnection.To(Endpoint, options, time).ReportTimeout();
                Abandon(session);
            }

            LastError = EtcdErrors.Describe(Endpoint, e);
            return null;
        }
    }

    /// <summary>A probe that waits as long as a repeated call does. Returns this member if it answers, otherwise null.</summary>
    public async Task<MemberConnection?> ProbeSlowlyAsync(CancellationToken cancellationToken) =>
        await TryReadHeaderAsync(cancellationToken) is null ? null : this;

    /// <summary>A slow probe's answer, or null. Its failure leaves the connection alone.</summary>
    public async Task<ResponseHeader?> TryReadHeaderAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ReadAsync(Current, SlowProbeTimeout, cancellationToken);
        }
        catch (Exception e) when (e is RpcException or ObjectDisposedException)
        {
            // The ordinary probes that run beside this one report the cause.
            return null;
        }
    }

    /// <summary>Why the last probe failed; for messages.</summary>
    public string? LastError { get; private set; }

    /// <summary>Whether the last probe failed by its deadline, so that the member may only be slow.</summary>
    public bool HasTimedOut { get; private set; }

    private TimeSpan SlowProbeTimeout => TimeSpan.FromTicks(Math.Max(options.ProbeTimeout.Ticks, options.AttemptTimeout.Ticks * 2));

    /// <summary>Gives up a connection: streams on it end now, calls in flight run into their deadlines.</summary>
    public void Abandon(Session session)
    {
        lock (_lock)
        {
            if (!ReferenceEquals(_session, session))
            {
                return;
            }

            _session = null;
        }

        session.End(time, options.AttemptTimeout * 3);
    }

    public void Dispose()
    {
        Session? last;
        lock (_lock)
        {
            _disposed = true;
            last = _session;
            _session = null;
        }

        last?.End(time, TimeSpan.Zero);
    }

    private async Task<ResponseHeader> ReadAsync(Session session, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var response = await session.Channel.Kv.RangeAsync(s_probe, null, (time.GetUtcNow() + timeout).UtcDateTime, cancellationToken).ResponseAsync;
        (LastError, HasTimedOut) = (null, false);
        return response.Header;
    }

    /// <summary>A connection from its opening until it is given up.</summary>
    internal sealed class Session : IDisposable
    {
        private readonly CancellationTokenSource _ended = new();

        public Session(MemberConnection member, EtcdChannel channel)
        {
            Member = member;
            Channel = channel;
            Ended = _ended.Token;
        }

        public MemberConnection Member { get; }

        public EtcdChannel Channel { get; }

        /// <summary>Cancelled when the connection is given up: for streams, which have no deadline.</summary>
        public CancellationToken Ended { get; }

        /// <summary>Set when no member answered within the probe timeout, until a call does. Calls and probes get more time meanwhile.</summary>
        public bool IsSlow { get; set; }

        public void Abandon() => Member.Abandon(this);

        /// <summary>Ends streams at once and the connection after a while, by when calls in flight have met their deadlines.</summary>
        public void End(TimeProvider time, TimeSpan grace)
        {
            _ended.Cancel();
            if (grace == TimeSpan.Zero)
            {
                Dispose();
                return;
            }

            ITimer? timer = null;
            timer = time.CreateTimer(
                _ =>
                {
                    Dispose();
                    timer?.Dispose();
                },
                null,
                grace,
                Timeout.InfiniteTimeSpan);
        }

        public void Dispose()
        {
            Channel.Dispose();
            _ended.Dispose();
        }
    }
}
