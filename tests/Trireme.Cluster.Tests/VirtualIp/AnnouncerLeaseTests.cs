using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Cluster.VirtualIp;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class AnnouncerLeaseTests : IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly AnnouncerLease _holder;
    private readonly AnnouncerLease _rival;

    public AnnouncerLeaseTests()
    {
        _holder = new(_api, "holder", _time, NullLogger.Instance);
        _rival = new(_api, "rival", _time, NullLogger.Instance);
    }

    private Lease Stored => _api.Peek<Lease>(AnnouncerLease.Namespace, AnnouncerLease.Name)!;

    [Fact]
    public async Task A_single_holder_writes_once()
    {
        await RunForAsync(10, _holder);

        Assert.True(_holder.IsHeld);
        Assert.Single(_api.Writes);
    }

    [Fact]
    public async Task A_live_holder_keeps_the_lease_and_a_dead_one_loses_it_in_three_seconds()
    {
        await RunForAsync(10, _holder, _rival);
        Assert.Equal((true, false, 0), (_holder.IsHeld, _rival.IsHeld, Stored.Spec!.LeaseTransitions ?? -1));

        await RunForAsync(2.5, _rival);
        Assert.False(_rival.IsHeld);
        await RunForAsync(0.5, _rival);
        Assert.True(_rival.IsHeld);

        await RunForAsync(0.5, _holder);
        Assert.False(_holder.IsHeld);
    }

    [Fact]
    public async Task A_rival_announces_before_it_has_the_lease_if_the_holder_is_silent()
    {
        await RunForAsync(1, _holder);

        await RunForAsync(0.5, _rival);
        Assert.False(_rival.IsUnopposed, "the holder has had no time to answer");
        await RunForAsync(0.5, _rival);
        Assert.Equal((true, false), (_rival.IsUnopposed, _rival.IsHeld));

        _api.Unreachable = true;
        await RunForAsync(0.5, _rival);
        Assert.False(_rival.IsUnopposed, "a rival that is cut off must not take clients");
    }

    [Fact]
    public async Task A_rival_stops_announcing_once_a_slow_holder_has_answered()
    {
        await RunForAsync(1, _holder);
        await RunForAsync(1, _rival);
        Assert.True(_rival.IsUnopposed);

        for (var answer = 0; answer < 5; answer++)
        {
            await RunForAsync(0.5, _holder);
            await RunForAsync(1, _rival);
            Assert.Equal((true, false), (_holder.IsHeld, _rival.IsUnopposed));
        }
    }

    [Fact]
    public async Task A_candidate_of_the_previous_release_keeps_the_lease_that_it_takes()
    {
        await RunForAsync(1, _holder);
        _api.ClearRequests();
        for (var second = 0; second < 10; second++)
        {
            var lease = Stored.Clone();
            (lease.Spec!.HolderIdentity, lease.Spec.RenewTime) = ("previous", _time.GetUtcNow());
            _api.Seed(lease);
            await RunForAsync(1, _holder);
            Assert.False(_holder.IsHeld);
        }

        Assert.Single(_api.Writes);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_running_holder_answers_a_challenge_until_it_stops(bool mayWatch)
    {
        var forbidden = new ApiException(HttpStatusCode.Forbidden, new Status { Code = 403 });
        _api.Intercept = call => call.Verb == "watch" && !mayWatch ? forbidden : null;
        using var stop = new CancellationTokenSource();
        var running = _holder.RunAsync(stop.Token);
        await UntilAsync(() => _api.Requests.Any(call => call.Verb == "watch"));
        if (mayWatch)
        {
            _api.ClearRequests();
            await RunForAsync(30);
            Assert.Empty(_api.Requests);
        }

        var before = Stored.Spec!.RenewTime;
        await _rival.ReconcileAsync(stop.Token);
        await UntilAsync(() => Stored.Spec!.RenewTime != before);
        Assert.Equal("holder", Stored.Spec!.HolderIdentity);

        await stop.CancelAsync();
        await running;
        Assert.False(_holder.IsHeld);
    }

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    private async Task RunForAsync(double seconds, params AnnouncerLease[] candidates)
    {
        for (var step = 0; step < seconds * 2; step++)
        {
            _time.Advance(TimeSpan.FromSeconds(0.5));
            foreach (var candidate in candidates)
            {
                await candidate.ReconcileAsync(TestContext.Current.CancellationToken);
            }
        }
    }

    private Task UntilAsync(Func<bool> condition) =>
        Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(50));
                return condition();
            },
            "the holder acts"
        );
}
