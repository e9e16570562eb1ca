using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Balancing;
using Trireme.Component.Lifetime;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Balancing;

public sealed class BackendProberTests
{
    [Fact]
    public async Task Without_a_quorum_clients_leave_a_hung_server_for_one_that_still_answers()
    {
        var time = new FakeTimeProvider();
        var pool = new BackendPool(new Random(1));
        pool.Update([new IPEndPoint(IPAddress.Loopback, 1), new IPEndPoint(IPAddress.Loopback, 2)]);
        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        using var server = new Socket(SocketType.Stream, ProtocolType.Tcp);
        using var halts = HaltWatch.ByClockAlone(time);
        using var connection = new BalancedConnection(client, server, halts, time);
        pool.Backends[0].Add(connection);
        using var stop = new CancellationTokenSource();

        var running = new BackendProber(
            pool,
            (address, token) =>
                address.Port == 2 ? Task.FromResult(false) : new TaskCompletionSource<bool>().Task.WaitAsync(token),
            (_, _) => AsyncEnumerable.Empty<bool>(),
            time,
            NullLogger.Instance
        ).RunAsync(stop.Token);

        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return client.SafeHandle.IsClosed;
            },
            "the client is sent away"
        );
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_slow_probe_counts_as_failed_but_keeps_its_connection()
    {
        var time = new FakeTimeProvider();
        var pool = new BackendPool(new Random(1));
        pool.Update([new IPEndPoint(IPAddress.Loopback, 1)]);
        var backend = Assert.Single(pool.Backends);
        var answer = new TaskCompletionSource<bool>();
        var probes = new System.Collections.Concurrent.ConcurrentQueue<CancellationToken>();
        using var stop = new CancellationTokenSource();
        var prober = new BackendProber(
            pool,
            ProbeAsync,
            (_, _) => AsyncEnumerable.Repeat(true, 1),
            time,
            NullLogger.Instance
        );
        var running = prober.RunAsync(stop.Token);

        time.Advance(TimeSpan.FromSeconds(1));
        await Eventually.HoldsAsync(() => backend.Health == BackendHealth.Unreachable, "the probe is late");
        time.Advance(TimeSpan.FromSeconds(5));
        Assert.False(Assert.Single(probes).IsCancellationRequested);

        answer.SetResult(true);
        await Eventually.HoldsAsync(IsReadyAfterAMoment, "the server is ready");
        Assert.True(probes.Count > 1, "a late answer must not count");
        await stop.CancelAsync();
        await running;

        Task<bool> ProbeAsync(IPEndPoint address, CancellationToken cancellationToken)
        {
            probes.Enqueue(cancellationToken);
            return answer.Task;
        }

        bool IsReadyAfterAMoment()
        {
            time.Advance(TimeSpan.FromMilliseconds(100));
            return backend.Health == BackendHealth.Ready;
        }
    }
}
