using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>A request reaches the application once, unless its replica is broken.</summary>
public sealed class SingleDeliveryTests(ServingRig rig) : IClassFixture<ServingRig>
{
    [Fact]
    public async Task Slow_reports_repeat_no_other_request()
    {
        await using var own = new Rig();
        var time = new HastyTime();
        var site = await TwoReplicasAsync(own, time);
        Array.ForEach(site.Pods, pod => pod.Fault = async http =>
            {
                if (http.Request.Query["size"] == "large")
                {
                    await time.WorkAsync(3);
                    await SendMailsAsync();
                }

                await http.Response.WriteAsync("done");
            });

        for (var i = 1; i <= 40; i++)
        {
            var isLarge = i % 10 == 0;
            Assert.Equal("done", await site.SendAsync("GET", isLarge ? "/report?size=large" : "/report?size=small"));
            await (isLarge ? Task.CompletedTask : SendMailsAsync());
        }

        Assert.Equal((240, 40), (site.Arrivals("/mail"), site.Arrivals("/report")));
        Assert.Empty(site.Events("ReplicaEjected").Concat(site.Events("RequestsRetried")));

        async Task SendMailsAsync()
        {
            for (var i = 0; i < 6; i++)
            {
                Assert.Equal("done", await site.SendAsync("GET", "/mail"));
                await (i == 2 && site.Arrivals("/report") % 10 == 0 ? time.WorkAsync(0) : Task.CompletedTask);
            }
        }
    }

    [Fact]
    public async Task A_long_poll_gets_every_message()
    {
        await using var own = new Rig();
        var time = new HastyTime();
        var site = await TwoReplicasAsync(own, time);
        var taken = 0;
        Array.ForEach(site.Pods, pod => pod.Fault = async http =>
            {
                // Messages come in bursts of five.
                var message = Interlocked.Increment(ref taken);
                await (message % 5 == 0 ? time.WorkAsync(2) : Task.CompletedTask);
                await http.Response.WriteAsync($"{message}");
            });

        for (var message = 1; message <= 120; message++)
        {
            Assert.Equal($"{message}", await site.SendAsync("GET", "/poll"));
        }

        Assert.Empty(site.Events("ReplicaEjected"));
    }

    [Theory]
    [InlineData(2, 1)]
    [InlineData(2, 2)]
    [InlineData(2, 3)]
    [InlineData(3, 1)]
    [InlineData(3, 3)]
    public async Task An_error_of_the_application_is_not_repeated(int replicas, int period)
    {
        var site = await ReplicatedSite.CreateAsync(rig, replicas);

        for (var i = 0; i < 60; i++)
        {
            var fails = i % period == 0;
            Assert.Equal(fails, await site.SendAsync("GET", $"/mail/{i}?fail&times={(fails ? 9 : 0)}") == "500");
        }

        Assert.Equal(60, site.Arrivals("/mail/"));
    }

    // One click ran an analysis three times: https://github.com/CodeForPhilly/paws-data-pipeline/issues/325
    [Fact]
    public async Task A_report_that_outlasts_the_idle_timeout_runs_once()
    {
        var site = await ReplicatedSite.CreateAsync(rig, "proxy-read-timeout=2", "proxy-send-timeout=2");
        await site.SendAsync("GET", "/report?hold&times=0");

        Assert.Equal("504", await site.SendAsync("GET", "/report?hold&times=9"));
        Assert.Equal(1, site.Arrivals("/report?hold&times=9"));
    }

    // Empty replies on kept connections caused a retry loop: https://github.com/kubernetes/ingress-nginx/issues/9332
    [Theory]
    [InlineData("GET")]
    [InlineData("OPTIONS")]
    [InlineData("DELETE")]
    [InlineData("PUT")]
    [InlineData("PATCH")]
    public async Task A_request_that_is_read_and_left_unanswered_runs_once(string method)
    {
        var site = await ReplicatedSite.CreateAsync(rig);
        await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => site.SendAsync(method)));
        Array.ForEach(site.Pods, pod => pod.Fault = HangUpAsync);

        Assert.Equal("502", await site.SendAsync(method, "/mail"));
        Assert.Equal(1, site.Arrivals("/mail"));
    }

    [Fact]
    public async Task An_unanswered_request_over_TLS_runs_once()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = DateTimeOffset.UtcNow;
        using var certificate = new CertificateRequest("CN=b", key, HashAlgorithmName.SHA256).CreateSelfSigned(
            now.AddHours(-1),
            now.AddHours(1)
        );
        var site = await Site.CreateAsync(rig);
        var pod = await rig.ServiceAsync(site.Namespace, "b", "https", certificate);
        await site.ApplyAsync("i", "/ b");
        await Rig.BecomesAsync("b /", () => site.AskAsync("/"));
        pod.Fault = HangUpAsync;

        Assert.Equal("502", await site.AskAsync("/mail"));
        Assert.Single(pod.Seen, "/mail");
    }

    [Theory]
    [InlineData("crashes", "1 broken connection")]
    [InlineData("terminates and hangs up", "1 broken connection")]
    [InlineData("terminates and refuses", "1 error response")]
    public async Task A_GET_is_repeated_and_reported_if_its_replica(string fate, string cause)
    {
        var site = await Site.CreateAsync(rig);
        await site.ApplyAsync("i", "/");
        var old = site.Backend;
        Assert.Equal("a /page", await site.AskAsync("/page"));
        var held = new ConcurrentQueue<HttpContext>();
        old.Fault = async http =>
        {
            if (http.Request.Path == "/page")
            {
                held.Enqueue(http);
                await old.Release.Task.WaitAsync(http.RequestAborted);
                http.Response.StatusCode = 503;
            }
        };
        var page = site.AskAsync("/page");
        await Eventually.HoldsAsync(() => !held.IsEmpty, "the request arrives");
        var conditions = fate == "crashes" ? "ready: true" : "ready: false, serving: true, terminating: true";
        await rig.EndpointAsync(site.Namespace, "a", "a", old.Port, conditions);
        await rig.EndpointAsync(site.Namespace, "a", "b", rig.Own(await Echo.StartAsync("b")).Port);
        await Rig.BecomesAsync("b /", () => site.AskAsync("/"));

        if (fate == "crashes")
        {
            old.StopListening();
            await Eventually.HoldsAsync(() => RefusesAsync(old.Port), "the port is closed");
        }

        if (fate == "terminates and refuses")
        {
            old.Release.SetResult();
        }
        else
        {
            HangUp(held.Single());
        }

        Assert.Equal("b /page", await page);
        await site.ReportsAsync(
            $"The ingress retried 1 request to 10.201.0.1:{old.Port} of Service {site.Namespace}/a: {cause}"
        );
    }

    [Theory]
    [InlineData("/export", 1)]
    [InlineData("/", 2)]
    public async Task A_GET_that_crashes_its_process_leaves_a_replica_alive(string path, int crashes)
    {
        var site = await ReplicatedSite.CreateAsync(rig);
        Array.ForEach(site.Pods, pod => pod.Fault = async http =>
            {
                if (http.Request.Headers.ContainsKey("Crash"))
                {
                    pod.StopListening();
                    await Eventually.HoldsAsync(() => RefusesAsync(pod.Port), "the port is closed");
                    await HangUpAsync(http);
                }

                await http.Response.WriteAsync("alive");
            });
        var before = site.Arrivals(path);

        Assert.Equal("502", await site.SendAsync("GET", path, "Crash: now"));

        Assert.Equal(crashes, site.Arrivals(path) - before);
        Assert.Equal("alive", await site.SendAsync("GET"));
    }

    private static async ValueTask<bool> RefusesAsync(int port)
    {
        using var client = new TcpClient();
        return await Record.ExceptionAsync(async () => await client.ConnectAsync(IPAddress.Loopback, port, Rig.Token))
            is SocketException;
    }

    private static void HangUp(HttpContext http) =>
        http.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket.Shutdown(SocketShutdown.Send);

    // As when a worker process dies or a Go handler panics.
    private static Task HangUpAsync(HttpContext http)
    {
        HangUp(http);
        return Task.Delay(Timeout.Infinite, http.RequestAborted);
    }

    private static async Task<ReplicatedSite> TwoReplicasAsync(Rig own, HastyTime time)
    {
        own.Start(time: time);
        await own.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        return await ReplicatedSite.CreateAsync(own, 2);
    }
}
