using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Trireme.Ingress.Http1;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

public sealed class ConnectionPoolTests : IDisposable
{
    private readonly ScriptedBackend _backend = new("");
    private readonly CountingClock _time = new();
    private readonly ConnectionPool _pool;
    private bool _hasConnected;

    public ConnectionPoolTests() => _pool = new ConnectionPool(ConnectOnceAsync, _time);

    [Fact]
    public async Task An_idle_connection_expires_and_then_no_timer_fires()
    {
        _pool.Return(await _pool.TakeAsync(Rig.Token));

        _time.Advance(ConnectionPool.IdleTimeout);
        await Eventually.HoldsAsync(() => _backend.Closed == 1, "the connection is closed");
        var fired = _time.Fired;
        _time.Advance(TimeSpan.FromHours(1));

        Assert.Equal(fired, _time.Fired);
    }

    [Fact]
    public async Task A_request_that_waits_for_a_new_connection_takes_one_that_becomes_free()
    {
        using var deadline = Eventually.Deadline();
        using var busy = await _pool.TakeAsync(deadline.Token);
        var abandoned = _pool.TakeAsync(new CancellationToken(canceled: true)).AsTask();
        var waiting = _pool.TakeAsync(deadline.Token).AsTask();

        _pool.Return(busy);

        Assert.Same(busy, await waiting);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => abandoned);
    }

    public void Dispose() => _backend.Dispose();

    private async ValueTask<NetworkStream> ConnectOnceAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _hasConnected, true))
        {
            await new TaskCompletionSource().Task;
        }

        var client = new TcpClient();
        await client.ConnectAsync(_backend.Start(), cancellationToken);
        return client.GetStream();
    }

    private sealed class CountingClock : FakeTimeProvider
    {
        public int Fired { get; private set; }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback + (_ => Fired++), state, dueTime, period);
    }
}
