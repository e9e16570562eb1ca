using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Balancing;
using Trireme.Component.Lifetime;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Balancing;

public sealed class FollowedBackendTests : IAsyncLifetime
{
    private static readonly IPEndPoint s_healthy = new(IPAddress.Loopback, 2);

    private readonly Clock _time = new();
    private readonly BackendPool _pool = new(new Random(1));
    private readonly Channel<bool> _lines = Channel.CreateUnbounded<bool>();
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private volatile bool _refuses;
    private volatile bool _isUnreadyAtTimes;
    private int _requests;
    private int _failedProbes;

    private BackendHealth Health => _pool.Backends[0].Health;

    public async ValueTask InitializeAsync()
    {
        _pool.Update([new IPEndPoint(IPAddress.Loopback, 1)]);
        _running = new BackendProber(_pool, ProbeAsync, Follow, _time, NullLogger.Instance).RunAsync(_stop.Token);
        await PassAsync(0.5);
        await SayReadyAsync();
    }

    [Fact]
    public async Task A_ready_server_gets_no_requests()
    {
        for (var second = 0; second < 10; second++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            await SayReadyAsync();
        }

        Assert.Equal(BackendHealth.Ready, Health);
        Assert.Equal(2, _requests);
    }

    [Fact]
    public async Task A_silent_server_is_unreachable_after_three_seconds_and_returns_on_the_same_stream()
    {
        _time.Advance(TimeSpan.FromSeconds(2.9));
        Assert.Equal(BackendHealth.Ready, Health);
        await PassAsync(0.1);
        Assert.Equal(BackendHealth.Unreachable, Health);

        await SayReadyAsync();
        Assert.Equal(BackendHealth.Ready, Health);
        Assert.Equal(2, _requests);
    }

    [Theory]
    [InlineData(false, false, false)]
    [InlineData(true, false, false)]
    [InlineData(true, true, false)]
    [InlineData(true, true, true)]
    public async Task A_silent_server_keeps_its_clients_for_a_while_if_it_answers_them(
        bool failsProbes,
        bool goesOn,
        bool isUnreadyAtTimes
    )
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var (client, front) = await ConnectAsync();
        var (back, server) = await ConnectAsync();
        using var halts = HaltWatch.ByClockAlone(new FakeTimeProvider());
        using var connection = new BalancedConnection(front, back, halts, _time);
        var copying = connection.CopyAsync(_stop.Token);
        _pool.Backends[0].Add(connection);
        _pool.Update([_pool.Backends[0].Address, s_healthy]);
        await Eventually.HoldsAsync(() => _pool.Backends.All(b => b.Health == BackendHealth.Ready), "both are ready");

        _time.Advance(TimeSpan.FromSeconds(2.9));
        await AnswerAsync();
        if (failsProbes)
        {
            (_refuses, _isUnreadyAtTimes) = (true, isUnreadyAtTimes);
            await UntilNextWaitAsync(() => _lines.Writer.Complete(new IOException("connection reset")));
        }

        _time.Advance(TimeSpan.FromSeconds(0.1));
        await Eventually.HoldsAsync(() => Health == BackendHealth.Unreachable, "it gets no new clients");
        await AnswerAsync();
        for (var second = 0; goesOn && second < 9; second++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            await AnswerAsync();
        }

        await Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(0.1));
                if (goesOn)
                {
                    server.Send(new byte[1], SocketFlags.None, out _);
                }

                return copying.IsCompleted;
            },
            "it loses its clients once it has stopped answering, or has failed its probes for too long"
        );
        client.Dispose();
        server.Dispose();

        async Task<(Socket, Socket)> ConnectAsync()
        {
            var near = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await near.ConnectAsync(listener.LocalEndpoint, _stop.Token);
            return (near, await listener.AcceptSocketAsync(_stop.Token));
        }

        async Task AnswerAsync()
        {
            await server.SendAsync(new byte[1], _stop.Token);
            Assert.Equal(1, await client.ReceiveAsync(new byte[1], _stop.Token));
        }
    }

    [Fact]
    public async Task A_pause_of_the_supervisor_does_not_count_as_silence()
    {
        await PassAsync(60);
        Assert.Equal(BackendHealth.Ready, Health);

        await PassAsync(1);
        Assert.Equal(BackendHealth.Unreachable, Health);
    }

    [Fact]
    public async Task A_server_that_dies_is_unreachable_without_delay()
    {
        var changed = new TaskCompletionSource();
        _pool.HealthChanged += () => changed.TrySetResult();
        _refuses = true;
        _lines.Writer.Complete(new IOException("connection reset"));

        await Eventually.HoldsAsync(() => changed.Task.IsCompleted, "the health changes");
        Assert.Equal(BackendHealth.Unreachable, Health);
    }

    [Fact]
    public async Task Connections_to_a_machine_that_is_gone_end_even_without_another_server()
    {
        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        using var server = new Socket(SocketType.Stream, ProtocolType.Tcp);
        using var halts = HaltWatch.ByClockAlone(_time);
        using var connection = new BalancedConnection(client, server, halts, _time);
        _pool.Backends[0].Add(connection);

        _refuses = true;
        _lines.Writer.Complete(new IOException("timeout", new SocketException((int)SocketError.TimedOut)));

        await Eventually.HoldsAsync(() => client.SafeHandle.IsClosed, "the client is sent away");
    }

    [Fact]
    public async Task One_slow_connect_does_not_give_a_server_up()
    {
        var changes = 0;
        _pool.HealthChanged += () => Interlocked.Increment(ref changes);
        var timeout = new SocketException((int)SocketError.TimedOut);

        _lines.Writer.Complete(new HttpRequestException(HttpRequestError.ConnectionError, "timeout", timeout));

        await Eventually.HoldsAsync(() => Volatile.Read(ref _requests) > 2, "a probe follows");
        Assert.Equal(0, Volatile.Read(ref changes));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    private Task<bool> ProbeAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _requests);
        var fails = _refuses && !address.Equals(s_healthy);
        if (fails && _isUnreadyAtTimes && ++_failedProbes % 3 == 0)
        {
            return Task.FromResult(false);
        }

        return fails ? Task.FromException<bool>(new IOException("connection refused")) : Task.FromResult(true);
    }

    private IAsyncEnumerable<bool> Follow(IPEndPoint address, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _requests);
        return address.Equals(s_healthy)
            ? AsyncEnumerable.Repeat(true, 1)
            : _lines.Reader.ReadAllAsync(cancellationToken);
    }

    private Task SayReadyAsync() => UntilNextWaitAsync(() => _lines.Writer.TryWrite(true));

    private Task PassAsync(double seconds) => UntilNextWaitAsync(() => _time.Advance(TimeSpan.FromSeconds(seconds)));

    private Task UntilNextWaitAsync(Action act)
    {
        var before = _time.Timers.Count;
        act();
        return Eventually.HoldsAsync(() => _time.Timers.Count > before, "the prober waits again");
    }

    private sealed class Clock : FakeTimeProvider
    {
        public ConcurrentQueue<ITimer> Timers { get; } = [];

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            Timers.Enqueue(timer);
            return timer;
        }
    }
}
