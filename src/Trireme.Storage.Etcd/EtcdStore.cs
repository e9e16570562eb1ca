using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Primitives;
using Trireme.Storage.Etcd.Rpc;
using Trireme.Storage.Etcd.Transport;
using Trireme.Storage.Etcd.Watching;

namespace Trireme.Storage.Etcd;

/// <summary>The store in an etcd cluster (3.4 or newer).</summary>
/// <remarks>
/// Any member serves any call: <see cref="MemberPool"/> holds the one in use, <see cref="FailoverCaller"/> repeats what it did not answer on
/// another, <see cref="Committer"/> makes that safe for commits, <see cref="EtcdFeed"/> turns one watch of the whole cluster into any number of
/// watches here. Nothing connects before the first call.
/// </remarks>
public sealed class EtcdStore : IRevisionedStore
{
    private static readonly TimeSpan s_farewell = TimeSpan.FromSeconds(1);

    private static readonly Histogram<double> s_seconds = Meters.Shared.CreateHistogram<double>(
        "etcd_request_duration_seconds", "s", "Etcd request latency in seconds for each operation.");

    private readonly TimeProvider _time;
    private readonly Keys _keys;
    private readonly MemberPool _pool;
    private readonly FailoverCaller _caller;
    private readonly RangeReader _reader;
    private readonly CoalescedRead<long> _revision;
    private readonly EtcdFeed _feed;
    private readonly CommitLanes _lanes = new();
    private readonly Committer _committer;
    private readonly LaneSweeper _sweeper;
    private readonly MemberFollower _follower;
    private readonly SemaphoreSlim _commits;
    private readonly EtcdOptions _options;
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private Task? _loops;
    private long _compacted;
    private long _newestSeen;
    private int _disposed;

    public EtcdStore(EtcdOptions options, TimeProvider time, ILoggerFactory? loggerFactory = null)
    {
        var logger = (loggerFactory ?? NullLoggerFactory.Instance).CreateLogger<EtcdStore>();
        _time = time;
        _keys = new Keys(options.Prefix);
        _pool = new MemberPool(options, time, logger);
        _caller = new FailoverCaller(_pool, options, time);
        _reader = new RangeReader(_caller, new PageReader(_caller, _pool, options, time), _keys, Saw);
        _revision = new CoalescedRead<long>(() => ReadRevisionAsync(_stop.Token));
        _committer = new Committer(_caller, _keys, _lanes, Saw);
        _sweeper = new LaneSweeper(_caller, _lanes, time, logger);
        _follower = new MemberFollower(_pool, options, time, logger);
        _commits = new SemaphoreSlim(options.MaxInFlightCommits);
        _options = options;
        _feed = new EtcdFeed(
            () => new WatchFollower(_pool, _keys, options, time, () => Volatile.Read(ref _newestSeen)),
            async cancellationToken => new Revision(await ReadRevisionAsync(cancellationToken)),
            time,
            logger);
    }

    /// <summary>The member in use, if there is one now.</summary>
    internal Uri? MemberInUse => _pool.Current?.Member.Endpoint;

    /// <summary>Where members are looked for; changes with the cluster when <see cref="EtcdOptions.FollowMembers"/> is set.</summary>
    internal IReadOnlyList<Uri> Members => _pool.Endpoints;

    /// <inheritdoc/>
    public async ValueTask<GetResult> GetAsync(
        string key, Revision? at = null, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        return await MeasureAsync("get", _reader.GetAsync(key, at, cancellationToken));
    }

    /// <inheritdoc/>
    public async ValueTask<ListResult> ListAsync(ListRequest request, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        return await MeasureAsync("list", _reader.ListAsync(request, cancellationToken));
    }

    /// <inheritdoc/>
    public async ValueTask<CommitResult> CommitAsync(
        Transaction transaction, CancellationToken cancellationToken = default)
    {
        transaction.ThrowIfInvalid();
        ThrowIfDisposed();
        EnsureLoops();
        var patience = _pool.IsLost ? _options.ProbeTimeout : _options.TotalTimeout;
        if (!await _commits.WaitAsync(patience, cancellationToken))
        {
            throw new StoreUnavailableException(
                $"etcd did not respond to earlier commits within {patience.TotalSeconds} s", mayHaveApplied: false);
        }

        try
        {
            return await MeasureAsync("txn", _committer.CommitAsync(transaction, cancellationToken));
        }
        finally
        {
            _commits.Release();
        }
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<WatchBatch> WatchAsync(
        string prefix, Revision after, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();

        // What we compacted ourselves may still be remembered here; what is compacted is compacted.
        if (after.Value < Volatile.Read(ref _compacted))
        {
            throw new StoreCompactedException(new Revision(Volatile.Read(ref _compacted)));
        }

        await foreach (var batch in _feed.FollowAsync(prefix, after, cancellationToken))
        {
            yield return batch;
        }
    }

    /// <inheritdoc/>
    public async ValueTask CompactAsync(Revision revision, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposed();
        try
        {
            await _caller.CallAsync(
                new CompactionRequest { Revision = revision.Value },
                static (channel, request, options) => channel.Kv.CompactAsync(request, options),
                cancellationToken);
        }
        catch (RpcException e) when (EtcdErrors.Judge(e) == EtcdVerdict.Compacted)
        {
            // By an earlier call, perhaps by the first attempt of this one.
        }
        catch (RpcException e) when (EtcdErrors.Judge(e) == EtcdVerdict.FutureRevision)
        {
            throw new StoreFutureRevisionException(revision, Revision.None);
        }
        catch (RpcException e)
        {
            throw EtcdErrors.Refused(e, mayHaveApplied: false);
        }

        InterlockedMax(ref _compacted, revision.Value);
    }

    /// <inheritdoc/>
    public async ValueTask<Revision> CurrentRevisionAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ThrowIfDisposed();
        try
        {
            var revision = new Revision(await _revision.ReadAsync().WaitAsync(cancellationToken));
            _feed.RequestProgress(revision);
            return revision;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new ObjectDisposedException(nameof(EtcdStore));
        }
    }

    /// <summary>Bytes that objects and their history take in the file of the member in use; it lags behind writes by one batch, of up to 5 s.</summary>
    /// <exception cref="StoreUnavailableException">No member says it.</exception>
    public async Task<long> BytesInUseAsync(CancellationToken cancellationToken)
    {
        try
        {
            return (await _caller.CallAsync(new StatusRequest(), static (channel, request, options) => channel.Maintenance.StatusAsync(request, options), cancellationToken)).DbSizeInUse;
        }
        catch (RpcException e)
        {
            throw EtcdErrors.Refused(e, mayHaveApplied: false);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        await _stop.CancelAsync();
        await _feed.DisposeAsync();
        await StopLoopsAsync();
        _pool.Dispose();
        _stop.Dispose();
    }

    private async ValueTask<T> MeasureAsync<T>(string operation, ValueTask<T> call)
    {
        var began = _time.GetTimestamp();
        try
        {
            return await call;
        }
        finally
        {
            s_seconds.Record(_time.GetElapsedTime(began).TotalSeconds, new KeyValuePair<string, object?>("operation", operation));
        }
    }

    private async Task<long> ReadRevisionAsync(CancellationToken cancellationToken)
    {
        try
        {
            var response = await _caller.CallAsync(
                new RangeRequest { Key = Keys.First, CountOnly = true },
                static (channel, request, options) => channel.Kv.RangeAsync(request, options),
                cancellationToken);
            Saw(response.Header.Revision);
            return response.Header.Revision;
        }
        catch (RpcException e)
        {
            throw EtcdErrors.Refused(e, mayHaveApplied: false);
        }
    }

    private void Saw(long revision) => InterlockedMax(ref _newestSeen, revision);

    private static void InterlockedMax(ref long location, long value)
    {
        for (var seen = Volatile.Read(ref location); seen < value;)
        {
            var before = Interlocked.CompareExchange(ref location, value, seen);
            if (before == seen)
            {
                return;
            }

            seen = before;
        }
    }

    private void EnsureLoops()
    {
        if (Volatile.Read(ref _loops) is null)
        {
            lock (_lock)
            {
                _loops ??= Task.WhenAll(
                    Task.Run(() => _sweeper.RunAsync(_stop.Token)),
                    _options.ReturnsToFirst ? Task.Run(() => new MemberReturn(_pool, _options.Endpoints[0], _time).RunAsync(_stop.Token)) : Task.CompletedTask,
                    _options.FollowMembers ? Task.Run(() => _follower.RunAsync(_stop.Token)) : Task.CompletedTask);
            }
        }
    }

    private async Task StopLoopsAsync()
    {
        try
        {
            if (_loops is { } loops)
            {
                await loops;
            }
        }
        catch (OperationCanceledException)
        {
            // We stopped it.
        }

        if (!_lanes.IsUsed)
        {
            return;
        }

        try
        {
            using var farewell = new CancellationTokenSource(s_farewell, _time);
            await _sweeper.RemoveOwnAsync(farewell.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or StoreUnavailableException or RpcException)
        {
            // Another client sweeps them.
        }
    }

    private void ThrowIfDisposed() => ObjectDisposedException.ThrowIf(_disposed != 0, this);
}
