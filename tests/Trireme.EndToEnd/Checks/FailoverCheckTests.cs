using System.Net;
using Microsoft.AspNetCore.Http;
using Trireme.Bench.Failover;

namespace Trireme.EndToEnd.Checks;

/// <summary>The checks of failover and quorum loss, given what a client would see if the cluster misbehaved.</summary>
[Collection<WithoutMachines>]
public class FailoverCheckTests
{
    private volatile int _status = StatusCodes.Status200OK;

    [Theory]
    [InlineData("192.0.2.249 0x1 0x2 02:00:00:00:00:02 * br0", true)]
    [InlineData("192.0.2.249 0x1 0x2 02:00:00:00:00:01 * br0", false)]
    [InlineData("192.0.2.249 0x1 0x0 00:00:00:00:00:00 * br0", false)]
    [InlineData("192.0.2.24 0x1 0x2 02:00:00:00:00:02 * br0", false)]
    public void An_address_that_stays_or_has_no_holder_has_not_moved(string arpEntry, bool hasMoved) =>
        Assert.Equal(hasMoved, LoadBalancerTests.HasMoved([arpEntry], IPAddress.Parse("192.0.2.249"), "server-1"));

    [Fact]
    public async Task An_error_from_a_load_balancer_or_an_ingress_is_found()
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            context.Response.StatusCode = _status;
            return context.Response.WriteAsync("Hello from door-1");
        });
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        await LoadBalancerTests.AwaitServedAsync(http, server.Url, TimeSpan.Zero);
        await IngressTests.AssertServedAsync(http, server.Url);

        _status = StatusCodes.Status502BadGateway;

        await Violation.IsFoundAsync("502", () => LoadBalancerTests.AwaitServedAsync(http, server.Url, TimeSpan.Zero));
        var failure = await Assert.ThrowsAsync<HttpRequestException>(() =>
            IngressTests.AssertServedAsync(http, server.Url)
        );
        Assert.Equal(HttpStatusCode.BadGateway, failure.StatusCode);
    }

    [Fact]
    public void A_fourth_failed_order_is_found()
    {
        string[] failures = ["reset", "502", "502"];
        DatabaseTests.AssertOnlyInFlightFailed(failures);

        Violation.IsFound("4 orders failed", () => DatabaseTests.AssertOnlyInFlightFailed([.. failures, "502"]));
    }

    [Theory]
    [InlineData("a b c", true)]
    [InlineData("a b b", false)]
    [InlineData("a b", false)]
    public void Replicas_that_share_a_node_or_are_missing_are_not_spread(string nodes, bool isSpread) =>
        Assert.Equal(isSpread, FailoverChecks.IsSpread(nodes.Split(' '), replicas: 3));

    [Fact]
    public void Without_a_quorum_a_read_that_fails_or_does_not_warn_is_found()
    {
        var read = new ShellResult(0, "server-1", $"Warning: {Api.StaleRead.Text}");
        Assert.True(PartitionTests.IsCachedRead(read));

        Assert.False(PartitionTests.IsCachedRead(read with { ExitCode = 1 }));
        Assert.False(PartitionTests.IsCachedRead(read with { Errors = "" }));
    }

    [Fact]
    public void Without_a_quorum_a_write_that_succeeds_or_fails_without_the_reason_is_found()
    {
        var write = new ShellResult(1, "", "the store is unavailable");
        Assert.True(PartitionTests.IsRefusedByStore(write));

        Assert.False(PartitionTests.IsRefusedByStore(write with { Errors = "connection refused" }));
        Violation.IsFound("was not refused", () => PartitionTests.IsRefusedByStore(write with { ExitCode = 0 }));
    }
}
