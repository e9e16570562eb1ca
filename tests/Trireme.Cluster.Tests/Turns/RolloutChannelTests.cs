using System.Net;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Turns;

public sealed class RolloutChannelTests
{
    private readonly FakeTimeProvider _time = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_node_reads_its_order_with_the_role_of_an_earlier_release()
    {
        await using var api = new TestApi();
        await RolloutTopic.Upgrade.TryWriteAsync(api, null, "order", Token);
        var forbidden = new ApiException(HttpStatusCode.Forbidden, new() { Code = 403 });
        api.Intercept = call => call.Verb == "get" ? null : forbidden;

        var read = await new NodeChannel(RolloutTopic.Upgrade, "node", api, _time).ReadAsync(Token);

        Assert.Equal("order", read.Text);
    }

    [Fact]
    public async Task A_report_is_repeated_only_after_an_outage_or_two_minutes()
    {
        await using var api = new TestApi();
        api.Seed(new Node { Metadata = new() { Name = "node" } });
        var channel = new NodeChannel(RolloutTopic.Turns, "node", api, _time);
        Assert.Equal((1, 0), (await WritesOfReportAsync(), await WritesOfReportAsync()));

        api.Intercept = _ => new IOException("the API is down");
        await Assert.ThrowsAnyAsync<Exception>(() => channel.ReadAsync(Token));
        api.Intercept = null;
        Assert.Equal((1, 0), (await WritesOfReportAsync(), await WritesOfReportAsync()));

        _time.Advance(TimeSpan.FromMinutes(2));
        Assert.Equal(1, await WritesOfReportAsync());

        async Task<int> WritesOfReportAsync()
        {
            api.ClearRequests();
            await channel.ReportAsync("report", Token);
            return api.Writes.Count();
        }
    }

    [Fact]
    public void A_failure_becomes_a_warning_only_if_it_lasts()
    {
        using var log = new LogLines();
        var retries = new RetryLog("work", _time, log);
        FailFor(seconds: 50);
        retries.Succeeded();
        FailFor(seconds: 50);
        Assert.Equal(0, Warnings());

        FailFor(seconds: 15 * 60);
        Assert.Equal(2, Warnings());

        int Warnings() => log.All.Count(line => line.Contains("Unable to work", StringComparison.Ordinal));

        void FailFor(int seconds)
        {
            for (var i = 0; i < seconds; i++)
            {
                retries.Failed(new IOException("no answer"));
                _time.Advance(TimeSpan.FromSeconds(1));
            }
        }
    }
}
