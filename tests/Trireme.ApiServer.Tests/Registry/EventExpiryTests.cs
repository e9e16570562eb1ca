using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Registry;

namespace Trireme.ApiServer.Tests.Registry;

public sealed class EventExpiryTests
{
    private const string Events = "/api/v1/namespaces/default/events";

    [Theory]
    [InlineData(null, 0, 61, true)]
    [InlineData(null, 0, 59, false)]
    [InlineData(30, 30, 61, false)]
    [InlineData(30, 30, 91, true)]
    [InlineData(0, 1_000_000, 61, true)]
    [InlineData(0, -1_000_000, 59, false)]
    public async Task An_event_lives_for_an_hour_after_its_last_change_whatever_date_it_bears(int? changedAt, int datedAt, int minute, bool expires)
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var date = time.GetUtcNow().AddMinutes(datedAt);
        await using var api = await CreateWithEventAsync();
        var expiry = CreateExpiry(api, time);
        for (var now = 0; now <= minute; now++)
        {
            if (now == changedAt)
            {
                (await api.PutAsync(Events + "/e", $$"""{"metadata":{"name":"e"},"involvedObject":{"namespace":"default"},"lastTimestamp":"{{date:yyyy-MM-ddTHH:mm:ssZ}}"}""")).Demand(200);
                (await api.GetAsync(Events)).Demand(200);
            }

            await expiry.ExpireAsync(TestContext.Current.CancellationToken);
            time.Advance(TimeSpan.FromMinutes(1));
        }

        (await api.GetAsync(Events + "/e")).Demand(expires ? 404 : 200);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(-2)]
    [InlineData(-490_000)]
    public async Task A_server_whose_clock_jumps_keeps_events(int hours)
    {
        var time = new JumpingClock();
        await using var api = await CreateWithEventAsync();
        var expiry = CreateExpiry(api, time);
        await expiry.ExpireAsync(TestContext.Current.CancellationToken);

        time.Offset = TimeSpan.FromHours(hours);
        await expiry.ExpireAsync(TestContext.Current.CancellationToken);

        (await api.GetAsync(Events + "/e")).Demand(200);
    }

    private static EventExpiry CreateExpiry(RegistryHarness api, TimeProvider time) =>
        new(api.Store, api.Registry, new ResourceRegistryOptions(), time, NullLogger<EventExpiry>.Instance);

    private static async Task<RegistryHarness> CreateWithEventAsync()
    {
        var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Events, """{"metadata":{"name":"e"},"involvedObject":{"namespace":"default"}}""")).Demand(201);
        (await api.GetAsync(Events)).Demand(200);
        return api;
    }

    private sealed class JumpingClock : TimeProvider
    {
        public TimeSpan Offset { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
    }
}
