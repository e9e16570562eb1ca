using Microsoft.Extensions.Logging;
using Grpc.Core;
using Trireme.Primitives;

namespace Trireme.Storage.Etcd.Transport;

/// <summary>
/// The members and the one that is in use. The choice is sticky: everything goes to one member until it fails, then to the first other one that
/// proves itself. Only <see cref="MemberReturn"/> leaves a member that works.
/// </summary>
internal sealed class MemberPool : IDisposable
{
    // Members are probed in their order, a little apart, so that the preferred one wins unless it is slow or gone.
    private static readonly TimeSpan s_stagger = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(100);

    private readonly EtcdOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _disposed = new();
    private readonly Lock _lock = new();

    // Used only by the running selection. They outlive its round, so that the ordinary probes keep their pace.
    private readonly List<Task<MemberConnection?>> _slowProbes = [];

    // Guarded by _lock; a list is replaced, never changed.
    private MemberConnection[] _members;

    // Guarded by _lock.
    private MemberConnection.Session? _current;
    private Task<MemberConnection.Session?>? _selection;
    private Task? _verification;
    private int _first;

    // Guarded by _lock. When the search for a member began and when its last round ended in vain; null while there is one, or none was looked for.
    private long? _lostAt;
    private long? _failedAt;

    public MemberPool(EtcdOptions options, TimeProvider time, ILogger logger)
    {
        if (options.Endpoints.Count == 0)
        {
            throw new ConfigurationException("No etcd endpoint is configured");
        }

        _options = options;
        _time = time;
        _logger = logger;
        _members = [.. options.Endpoints.Select(NewMember)];
    }

    /// <summary>Raised when a search has found a member.</summary>
    public event Action? Selected;

    /// <summary>The member in use, if there is one now.</summary>
    public MemberConnection.Session? Current
    {
        get
        {
            lock (_lock)
            {
                return _current;
            }
        }
    }

    /// <summary>Whether members have been looked for in vain for longer than a call may take, and until just now.</summary>
    public bool IsLost
    {
        get
        {
            lock (_lock)
            {
                return _current is null
                    && _lostAt is { } lost && _time.GetElapsedTime(lost) > _options.TotalTimeout
                    && _failedAt is { } failed && _time.GetElapsedTime(failed) <= _options.TotalTimeout;
            }
        }
    }

    /// <summary>What is wrong with each member, for messages.</summary>
    public string Trouble => string.Join("; ", Volatile.Read(ref _members).Select(m => m.LastError).OfType<string>());

    /// <summary>Where members are looked for, in the order in which they are tried.</summary>
    public IReadOnlyList<Uri> Endpoints => [.. Volatile.Read(ref _members).Select(m => m.Endpoint)];

    /// <summary>Null if it is not a member now.</summary>
    public MemberConnection? Find(Uri endpoint) => Array.Find(Volatile.Read(ref _members), m => m.Endpoint == endpoint);

    /// <summary>Leaves a member that works, if it is still the one in use. Its calls finish there, and its streams end.</summary>
    public bool TrySwitch(MemberConnection.Session from, MemberConnection.Session to)
    {
        lock (_lock)
        {
            if (!ReferenceEquals(_current, from))
            {
                return false;
            }

            to.IsSlow = from.IsSlow;
            _current = to;
        }

        from.Abandon();
        _logger.LogInformation("Using etcd member {Endpoint} again", to.Member.Endpoint);
        return true;
    }

    /// <summary>Looks for members elsewhere from now on. Those that stay keep their connections, and the one in use is left only when it fails.</summary>
    public void Update(IReadOnlyList<Uri> endpoints)
    {
        List<MemberConnection> gone;
        lock (_lock)
        {
            if (_disposed.IsCancellationRequested || endpoints.Count == 0 || endpoints.SequenceEqual(_members.Select(m => m.Endpoint)))
            {
                return;
            }

            var before = _members;
            _members = [.. endpoints.Select(endpoint => before.FirstOrDefault(m => m.Endpoint == endpoint) ?? NewMember(endpoint))];
            gone = [.. before.Except(_members).Where(m => m != _current?.Member)];
        }

        gone.ForEach(m => m.Dispose());
        _logger.LogInformation("Etcd members are {Members}", string.Join(", ", endpoints.Select(e => e.Authority)));
    }

    /// <summary>The member in use, or one that has just proved itself; waits until there is one.</summary>
    public async ValueTask<MemberConnection.Session> GetAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task<MemberConnection.Session?> selection;
            lock (_lock)
            {
                ObjectDisposedException.ThrowIf(_disposed.IsCancellationRequested, typeof(EtcdStore));
                if (_current is { } current)
                {
                    return current;
                }

                _lostAt ??= _time.GetTimestamp();
                selection = _selection ??= Task.Run(SelectAsync, CancellationToken.None);
            }

            if (await selection.WaitAsync(cancellationToken) is { } selected)
            {
                return selected;
            }

            await Task.Delay(s_pause, _time, cancellationToken);
        }
    }

    /// <summary>A call had no answer in time: gives the member up unless it proves itself again. One that is only slow, as all are when the leader's disk is,
    /// keeps its calls and streams.</summary>
    public Task DoubtAsync(MemberConnection.Session session, RpcException reason)
    {
        lock (_lock)
        {
            return ReferenceEquals(_current, session)
                ? _verification ??= Task.Run(() => VerifyAsync(session, reason), CancellationToken.None)
                : Task.CompletedTask;
        }
    }

    /// <summary>Gives up a member after a failed call, if it is still the one in use; its streams end.</summary>
    public void Abandon(MemberConnection.Session session, RpcException? reason)
    {
        lock (_lock)
        {
            if (ReferenceEquals(_current, session))
            {
                _current = null;
                _first = (Array.IndexOf(_members, session.Member) + 1) % _members.Length;
                _logger.LogWarning(
                    "Switching away from etcd member {Endpoint}: {Reason}", session.Member.Endpoint, reason is null ? "silent" : EtcdErrors.Describe(session.Member.Endpoint, reason));
            }
        }

        session.Abandon();
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _disposed.Cancel();
            _current?.Member.Dispose();
            _current = null;
        }

        foreach (var member in _members)
        {
            member.Dispose();
        }
    }

    private MemberConnection NewMember(Uri endpoint) => new(endpoint, _options, _time);

    private async Task VerifyAsync(MemberConnection.Session session, RpcException reason)
    {
        try
        {
            if (await session.Member.ProbeAsync(_disposed.Token) is null)
            {
                Abandon(session, reason);
            }
        }
        catch (ObjectDisposedException)
        {
            // The pool was, while the member was asked.
        }
        finally
        {
            lock (_lock)
            {
                _verification = null;
            }
        }
    }

    /// <summary>One round: probes the members, the last one that failed at the end, and takes the first that answers.</summary>
    /// <remarks>After a failed round, members that timed out also get a slow probe. Without it, a cluster that is only slow could not be used at all.</remarks>
    private async Task<MemberConnection.Session?> SelectAsync()
    {
        MemberConnection.Session? selected = null;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_disposed.Token);
        try
        {
            var members = Volatile.Read(ref _members);
            var waiting = new Queue<MemberConnection>(members.Select((_, i) => members[(_first + i) % members.Length]));
            var probes = new List<Task<MemberConnection.Session?>>();
            if (_failedAt is not null && _slowProbes.Count == 0)
            {
                _slowProbes.AddRange(waiting.Where(m => m.HasTimedOut).Select(m => m.ProbeSlowlyAsync(_disposed.Token)));
            }

            while (selected is null && (waiting.Count > 0 || probes.Count > 0))
            {
                if (waiting.TryDequeue(out var member))
                {
                    probes.Add(member.ProbeAsync(stop.Token));
                }

                var pause = waiting.Count > 0 ? Task.Delay(s_stagger, _time, stop.Token) : Task.Delay(Timeout.InfiniteTimeSpan, _time, stop.Token);
                await Task.WhenAny([pause, .. probes, .. _slowProbes]);
                foreach (var probe in probes.Where(p => p.IsCompleted).ToArray())
                {
                    probes.Remove(probe);
                    selected ??= await probe;
                }

                foreach (var probe in _slowProbes.Where(p => p.IsCompleted).ToArray())
                {
                    _slowProbes.Remove(probe);
                    if (selected is null && await probe is { } slow)
                    {
                        selected = slow.Current;
                        selected.IsSlow = true;
                    }
                }
            }
        }
        catch (ObjectDisposedException)
        {
            // The pool was, while the members were asked.
        }
        finally
        {
            await stop.CancelAsync();
            if (selected is not null)
            {
                _slowProbes.Clear();
            }

            lock (_lock)
            {
                _selection = null;
                _current = selected;
                _failedAt = selected is null ? _time.GetTimestamp() : null;
                _lostAt = selected is null ? _lostAt : null;
            }
        }

        if (selected is not null)
        {
            _logger.LogInformation("Using etcd member {Endpoint}", selected.Member.Endpoint);
            Selected?.Invoke();
        }

        return selected;
    }
}
