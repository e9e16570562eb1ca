using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Balancers;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Proxy.LoadBalancing;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.Overlay;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests;

/// <summary>What the proxy's loops leave undone while nothing changes, and that a change still wakes them.</summary>
public sealed class RestTests : IEventRecorder, IAsyncDisposable
{
    private static readonly ProxyOptions s_options = new()
    {
        NodeName = "n1",
        ClusterCidr = IPNetwork.Parse("10.201.0.0/16"),
        MinSyncPeriod = TimeSpan.Zero,
    };

    private readonly NetworkNamespace _machine = new();
    private readonly RunningInformers _informers = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly FakeTimeProvider _time = new();
    private readonly FakeHost _host = new();
    private readonly KernelMonitor _kernel;
    private Task _running = Task.CompletedTask;

    public RestTests()
    {
        _machine.Ip("link add eth0 type bridge");
        _machine.Ip("address add 10.99.1.1/24 dev eth0");
        _kernel = _machine.Within(() => KernelMonitor.Open(true, NullLogger.Instance));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        await _informers.DisposeAsync();
        _kernel.Dispose();
        _machine.Dispose();
        _stop.Dispose();
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) { }

    [Fact]
    public async Task Rules_and_routes_are_listed_only_after_a_notification_or_at_the_resync()
    {
        var proxier = new Proxier(s_options, _informers.Factory, _host, this, _time, NullLogger<Proxier>.Instance)
        {
            Kernel = _kernel,
        };
        var syncs = 0;
        proxier.Synced += () => Interlocked.Increment(ref syncs);
        await StartAsync(proxier.RunAsync);
        await UntilAsync(() => syncs > 0, TimeSpan.FromMilliseconds(200));

        var (listings, began) = (_host.Listings, syncs);
        for (var round = 1; round <= 6; round++)
        {
            // However slow the host is, the clock must not reach the resync.
            var limit = _time.GetUtcNow() + TimeSpan.FromMinutes(4);
            await Eventually.HoldsAsync(
                () =>
                {
                    _time.Advance(_time.GetUtcNow() < limit ? TimeSpan.FromSeconds(5) : TimeSpan.FromMilliseconds(10));
                    return syncs >= began + round;
                },
                "the proxier has synced"
            );
        }

        Assert.Equal(listings, _host.Listings);

        _machine.Inside("nft", $"add table ip {Ruleset.Table}").Succeeded();
        _machine.Ip("address add 10.99.2.1/24 dev eth0");
        await UntilAsync(() => _host.Scripts.Count == 2 && _host.Listings > listings, TimeSpan.FromMilliseconds(200));

        _host.Flush();
        await UntilAsync(() => _host.Scripts.Count == 3, TimeSpan.FromMinutes(5));
    }

    [Fact]
    public async Task Without_tunnels_the_link_is_read_again_after_a_notification()
    {
        _machine.Ip("link set eth0 mtu 1400 up");
        var overlay = new OverlayKeeper(s_options, _informers.Api, _time, NullLogger<OverlayKeeper>.Instance)
        {
            Kernel = _kernel,
        };
        await StartAsync(stop => _machine.RunWithinAsync(() => overlay.RunAsync(_informers.Factory.For<Node>(), stop)));
        await UntilAsync(() => overlay.PodMtu == 1400, TimeSpan.FromSeconds(1));

        _machine.Ip("link set eth0 mtu 1300");

        var began = _time.GetTimestamp();
        await UntilAsync(() => overlay.PodMtu == 1300, TimeSpan.FromSeconds(1));
        Assert.True(_time.GetElapsedTime(began) < _kernel.ResyncInterval / 2);
    }

    [Fact]
    public async Task A_speaker_without_addresses_wakes_for_the_first()
    {
        var speaker = new Speaker(
            s_options,
            _informers.Factory,
            _host,
            () => true,
            _ => Task.FromResult<bool?>(true),
            this,
            _time,
            NullLogger<Speaker>.Instance
        );
        await StartAsync(stop => _machine.RunWithinAsync(() => speaker.RunAsync(stop)));
        await UntilAsync(() => _host.Scripts.Count == 1, TimeSpan.FromSeconds(1));
        var began = _time.GetTimestamp();
        await UntilAsync(() => _time.GetElapsedTime(began).TotalSeconds > 10, TimeSpan.FromSeconds(1));

        await _informers.SeedAsync(
            new Service
            {
                Metadata = new() { Namespace = "default", Name = "web" },
                Spec = new() { Type = "LoadBalancer", Ports = [new() { Port = 80 }] },
                Status = new()
                {
                    LoadBalancer = new() { Ingress = [new() { Ip = "198.51.100.10" }] },
                    Conditions =
                    [
                        new()
                        {
                            Type = LoadBalancers.Assigned,
                            Status = "True",
                            Reason = LoadBalancers.FromPool,
                        },
                    ],
                },
            }
        );

        await UntilAsync(
            () => _host.Scripts[^1].Contains("198.51.100.10", StringComparison.Ordinal),
            TimeSpan.FromMilliseconds(200)
        );
    }

    private async Task StartAsync(Func<CancellationToken, Task> loop)
    {
        await _informers.SeedAsync(
            new Node
            {
                Metadata = new() { Name = "n1" },
                Spec = new() { PodCIDR = "10.201.1.0/24" },
                Status = new() { Addresses = [new() { Type = "InternalIP", Address = "10.99.1.1" }] },
            }
        );
        _running = Loops.RunTogetherAsync(_stop.Token, loop);
    }

    private Task UntilAsync(Func<bool> condition, TimeSpan step) =>
        Eventually.HoldsAsync(
            () =>
            {
                Assert.Null(_running.Exception);
                _time.Advance(step);
                return condition();
            },
            "the loop has reacted"
        );
}
