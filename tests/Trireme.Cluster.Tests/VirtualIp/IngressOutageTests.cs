using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.VirtualIp;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class IngressOutageTests : IAsyncDisposable
{
    private const string VirtualIP = "10.9.0.10";
    private const string Own = "10.9.0.1";
    private const string Other = "10.9.0.2";

    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly BackendPool _pool = new(new Random(1));
    private readonly CancellationTokenSource _stop = new();
    private readonly IngressOutage _outage;
    private readonly Task _running;
    private int _checks;
    private volatile bool _answers;
    private volatile bool _isAddressServed = true;

    public IngressOutageTests()
    {
        _pool.Update([IPEndPoint.Parse(Own + ":6443"), IPEndPoint.Parse(Other + ":6443")]);
        _pool.Backends[0].Report(true);
        _pool.Backends[1].Report(true);
        _outage = new(IPAddress.Parse(VirtualIP), IPAddress.Parse(Own), _pool, _time, NullLogger.Instance)
        {
            IsReadyAsync = _ =>
            {
                Interlocked.Increment(ref _checks);
                return Task.FromResult(_answers);
            },
            IsAddressServedAsync = _ => Task.FromResult(_isAddressServed),
        };
        SeedService(VirtualIP);
        SeedReplica(Own, isReady: false);
        SeedReplica(Other, isReady: true);
        _running = _outage.RunAsync(_api, _stop.Token);
    }

    [Fact]
    public async Task A_providers_address_moves_later_than_one_of_our_own()
    {
        await UntilAsync(() => _outage.NeedsMove);
        Assert.False(_outage.NeedsSlowMove);

        await UntilAsync(() => _outage.NeedsSlowMove);
    }

    [Fact]
    public async Task A_short_recovery_does_not_restart_the_count()
    {
        await UntilAsync(() => _outage.NeedsSlowMove);
        _answers = true;
        await UntilAsync(() => !_outage.NeedsMove);

        // Without the earlier failures, this would take 30 checks.
        var checks = _checks;
        _answers = false;
        await UntilAsync(() => _outage.NeedsSlowMove);
        Assert.InRange(_checks - checks, 1, 20);
    }

    [Fact]
    public async Task A_replica_that_is_marked_late_does_not_restart_the_count()
    {
        SeedReplica(Own, isReady: true);
        await UntilAsync(() => _checks >= 30);
        Assert.False(_outage.NeedsMove);

        var checks = _checks;
        SeedReplica(Own, isReady: false);
        await UntilAsync(() => _outage.NeedsSlowMove);
        Assert.InRange(_checks - checks, 0, 20);
    }

    [Theory]
    [InlineData("the replica is ready again")]
    [InlineData("the ingress answers, whatever its slice says")]
    [InlineData("no other replica is ready")]
    [InlineData("the other replica's server is down")]
    [InlineData("each server lacks another Service")]
    [InlineData("no other server takes the address")]
    [InlineData("the address is from a pool")]
    public async Task The_address_may_stay_when(string change)
    {
        await UntilAsync(() => _outage.NeedsMove);

        switch (change)
        {
            case "the replica is ready again":
                SeedReplica(Own, isReady: true);
                break;
            case "the ingress answers, whatever its slice says":
                _answers = true;
                break;
            case "no other replica is ready":
                SeedReplica(Other, isReady: false);
                break;
            case "the other replica's server is down":
                _pool.Backends[1].ReportRefused();
                break;
            case "each server lacks another Service":
                SeedService(VirtualIP, "gateway");
                SeedReplica(Own, isReady: true, "gateway");
                break;
            case "no other server takes the address":
                _isAddressServed = false;
                break;
            default:
                SeedService("10.9.0.200");
                break;
        }

        await UntilAsync(() => !_outage.NeedsMove);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAny(_running);
        _stop.Dispose();
        await _api.DisposeAsync();
    }

    private void SeedService(string address, string name = "front") =>
        _api.Seed(
            new Service
            {
                Metadata = new()
                {
                    Namespace = "kube-system",
                    Name = name,
                    Labels = new() { [WellKnownLabels.Ingress] = "true" },
                },
                Spec = new() { Type = "LoadBalancer", Ports = [new() { Port = 80 }] },
                Status = new() { LoadBalancer = new() { Ingress = [new() { Ip = address }] } },
            }
        );

    private void SeedReplica(string address, bool isReady, string service = "front") =>
        _api.Seed(
            new EndpointSlice
            {
                Metadata = new()
                {
                    Namespace = "kube-system",
                    Name = $"{service}.{address}",
                    Labels = new()
                    {
                        [WellKnownLabels.ServiceName] = service,
                        ["endpointslice.kubernetes.io/managed-by"] = "ingress.trireme.dev",
                    },
                },
                AddressType = "IPv4",
                Endpoints =
                [
                    new()
                    {
                        Addresses = [address],
                        Conditions = new() { Ready = isReady },
                    },
                ],
            }
        );

    private Task UntilAsync(Func<bool> condition) =>
        Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(500));
                return condition();
            },
            "the server has judged"
        );
}
