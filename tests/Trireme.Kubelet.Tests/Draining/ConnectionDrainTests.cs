using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;
using Trireme.Component.Kernel;
using Trireme.Kubelet.Draining;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Draining;

public sealed partial class ConnectionDrainTests : IPodTraffic, IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly ObjectMeta _home = new();
    private readonly ObjectMeta _kubeSystem = new()
    {
        Annotations = new() { [FailoverSwitch.ConnectionDraining.Annotation] = "true" },
    };
    private readonly Service _service = new()
    {
        Metadata = new() { Name = "web" },
        Spec = new() { Selector = new() { ["app"] = "web" } },
    };
    private readonly Pod _pod = new()
    {
        Metadata = new()
        {
            Namespace = "default",
            Name = "old",
            Uid = "old",
            Labels = new() { ["app"] = "web" },
            DeletionTimestamp = DateTimeOffset.UnixEpoch,
        },
        Spec = Pods.Make("app").Spec,
    };

    private readonly CountedTimers _timers;
    private double _connectsUntil;
    private double _activeUntil;
    private double _urgentFrom = double.MaxValue;
    private CountedTimers? _hookTimers;

    public ConnectionDrainTests() => _timers = new(_time);

    private double Seconds => (_time.GetUtcNow() - _time.Start).TotalSeconds;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    public long CountAccepted() => (long)(100 * Math.Min(Seconds, _connectsUntil));

    public bool HasActiveClients(TimeSpan period) => Seconds < _activeUntil;

    [Theory]
    [InlineData(0, 0, 30, 2)]
    [InlineData(4, 0, 30, 6)]
    [InlineData(0, 7, 30, 7)]
    [InlineData(99, 0, 300, 10)]
    [InlineData(0, 99, 12, 4)]
    public async Task It_waits_until_the_clients_are_gone_or_its_limit_is_reached(
        double connectsUntil,
        double activeUntil,
        int grace,
        double expected
    )
    {
        (_connectsUntil, _activeUntil) = (connectsUntil, activeUntil);
        Publish(isOwnReady: false, isOtherReady: true);

        Assert.Equal(expected, await DrainAsync(grace));
    }

    [Fact]
    public async Task A_quiet_pod_waits_for_a_late_EndpointSlice()
    {
        Publish(isOwnReady: true, isOtherReady: false);
        var lists = 0;
        _api.Intercept = _ =>
        {
            if (++lists == 12)
            {
                Publish(isOwnReady: false, isOtherReady: true);
            }

            return null;
        };

        Assert.Equal(4.75, await DrainAsync(30));
    }

    [Theory]
    [InlineData("off")]
    [InlineData("opted out")]
    [InlineData("other labels")]
    [InlineData("not deleted")]
    [InlineData("last pod")]
    [InlineData("not serving")]
    public async Task It_does_not_wait_in_vain(string reason)
    {
        _activeUntil = 99;
        Publish(isOwnReady: false, isOtherReady: reason != "last pod", isOwnServing: reason != "not serving");
        _kubeSystem.Annotations = reason == "off" ? null : _kubeSystem.Annotations;
        _home.Annotations = reason == "opted out" ? new() { [FailoverAnnotations.ConnectionDraining] = "false" } : null;
        _pod.Metadata.Labels!["app"] = reason == "other labels" ? "db" : "web";
        _pod.Metadata.DeletionTimestamp = reason == "not deleted" ? null : _pod.Metadata.DeletionTimestamp;

        Assert.Equal(TimeSpan.Zero, await Start(30).WaitAsync(TimeSpan.FromMinutes(1), Token));
    }

    [Fact]
    public async Task The_kernel_tells_new_connections_and_open_requests()
    {
        var traffic = new PodTraffic(() => [Environment.ProcessId]);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var (before, address) = (traffic.CountAccepted(), (IPEndPoint)listener.LocalEndpoint);
        using var client = new TcpClient();
        await client.ConnectAsync(address, Token);
        using var server = await listener.AcceptTcpClientAsync(Token);
        Assert.True(traffic.CountAccepted() > before);
        Assert.False(Accepted().OwesAnswer);

        await client.GetStream().WriteAsync("?"u8.ToArray(), Token);
        await Eventually.HoldsAsync(() => Accepted().OwesAnswer, "the request has arrived");
        await server.GetStream().WriteAsync("!"u8.ToArray(), Token);
        await Eventually.HoldsAsync(() => !Accepted().OwesAnswer, "it is answered");

        TcpConnection Accepted() => TcpSockets.Inbound().Single(connection => connection.Own.Equals(address));
    }

    private void Publish(bool isOwnReady, bool isOtherReady, bool isOwnServing = true) =>
        _api.Seed(
            new EndpointSlice
            {
                Metadata = new()
                {
                    Namespace = "default",
                    Name = "web",
                    Labels = new() { [WellKnownLabels.ServiceName] = "web" },
                },
                AddressType = "IPv4",
                Endpoints =
                [
                    new()
                    {
                        Addresses = ["10.0.0.1"],
                        TargetRef = new() { Uid = "old" },
                        Conditions = new() { Ready = isOwnReady, Serving = isOwnServing },
                    },
                    new()
                    {
                        Addresses = ["10.0.0.2"],
                        TargetRef = new() { Uid = "new" },
                        Conditions = new() { Ready = isOtherReady },
                    },
                ],
            }
        );

    private Task<TimeSpan> Start(int grace) => CreateDrain().WaitAsync(_pod, TimeSpan.FromSeconds(grace), Token);

    private ConnectionDrain CreateDrain() =>
        new(_api, _ => [_service], name => name == "default" ? _home : _kubeSystem, _ => this, _timers)
        {
            IsUrgent = _ => Seconds >= _urgentFrom,
        };

    private async Task<double> DrainAsync(int grace)
    {
        var draining = Start(grace);
        await AdvanceUntilAsync(draining);
        return (await draining).TotalSeconds;
    }

    // The clock moves only while the drain waits for it, beside its deadline.
    private async Task AdvanceUntilAsync(Task draining)
    {
        for (var seen = 1; !draining.IsCompleted; seen++)
        {
            await Eventually.HoldsAsync(() => draining.IsCompleted || _timers.Count > seen, "it sleeps");
            _time.Advance(TimeSpan.FromMilliseconds(draining.IsCompleted ? 0 : 250));
        }

        await draining;
    }

    private sealed class CountedTimers(FakeTimeProvider time) : TimeProvider
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public override long TimestampFrequency => time.TimestampFrequency;

        public override long GetTimestamp() => time.GetTimestamp();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = time.CreateTimer(callback, state, dueTime, period);
            Interlocked.Increment(ref _count);
            return timer;
        }
    }
}
