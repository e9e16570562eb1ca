using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Pods;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Replicas that accept connections and do not work, behind the real ingress.</summary>
public sealed class EjectionTests(ServingRig rig) : IClassFixture<ServingRig>
{
    private const string Ejected = "ReplicaEjected";

    private static readonly Dictionary<string, RequestDelegate> s_faults = new()
    {
        ["500"] = http =>
        {
            http.Response.StatusCode = 500;
            return Task.CompletedTask;
        },
        ["hang"] = http => Task.Delay(Timeout.Infinite, http.RequestAborted),
        ["reset"] = http => Task.Run(http.Abort),
        ["stalled body"] = async http =>
        {
            http.Response.ContentLength = 100;
            await http.Response.WriteAsync("half");
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        },
        ["grpc"] = async http =>
        {
            http.Response.ContentType = "application/grpc";
            await http.Response.WriteAsync("message");
            http.Response.AppendTrailer("grpc-status", "14");
        },
    };

    [Fact]
    public Task A_faulty_replica_is_ejected_and_no_POST_is_sent_twice() =>
        Task.WhenAll(
            s_faults.Keys.Select(async fault =>
            {
                var site = await CreateAsync(fault == "grpc" ? ["backend-protocol=GRPC"] : []);
                site.C.Fault = s_faults[fault];
                var sent = 0;

                var ejection = await site.SendUntilAsync(Ejected, () => site.SendAsync("POST", $"/orders/{sent++}"));

                var pod = ejection.InvolvedObject!;
                Assert.Equal(("Warning", "Pod", "c", "uid-c"), (ejection.Type, pod.Kind, pod.Name, pod.Uid));
                Assert.Distinct(site.Pods.SelectMany(p => p.Seen).Where(seen => seen != "/"));
                for (var i = 0; i < 6; i++)
                {
                    Assert.Matches("^[ab]$", await site.SendAsync("POST"));
                }
            })
        );

    [Theory]
    [InlineData("500")]
    [InlineData("reset")]
    [InlineData("hang")]
    public async Task One_bad_replica_of_three_costs_under_two_percent_of_GETs(string fault)
    {
        var site = await CreateAsync("proxy-read-timeout=2", "proxy-send-timeout=2");
        site.C.Fault = s_faults[fault];
        var requests = new List<Task<string>>();

        await site.SendUntilAsync(Ejected, Send);
        while (requests.Count < 600)
        {
            await Send();
        }

        var failed = (await Task.WhenAll(requests)).Count(pod => pod is not ("a" or "b"));
        TestContext.Current.TestOutputHelper!.WriteLine($"{fault}: {failed} of {requests.Count} failed");
        Assert.InRange((double)failed / requests.Count, 0, 0.0199);
        await site.Site.ReportsAsync("The ingress retried");
        Assert.All(site.Events("RequestsRetried"), retried => Assert.Equal("c", retried.InvolvedObject!.Name));

        Task Send()
        {
            requests.Add(site.SendAsync("GET"));
            return requests[^1];
        }
    }

    [Fact]
    public async Task Retries_can_be_turned_off()
    {
        var site = await CreateAsync("proxy-next-upstream=off");
        site.C.Fault = s_faults["500"];
        var sent = 0;

        await site.SendUntilAsync(Ejected, () => site.SendAsync("GET", $"/mail/{sent++}"));

        Assert.Distinct(site.Pods.SelectMany(p => p.Seen).Where(seen => seen != "/"));
    }

    [Fact]
    public async Task The_switches_apply_without_a_restart()
    {
        await using var own = new Rig();
        var ingress = own.Start();
        await own.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        var site = await ReplicatedSite.CreateAsync(own);
        site.C.Fault = s_faults["500"];
        await site.SendUntilAsync(Ejected, () => site.SendAsync("GET"));

        await TurnOffAsync(FailoverSwitch.IngressEjection, FailoverSwitch.IngressRetries);
        await Eventually.HoldsAsync(() => HasEjectedAsync(0), "c is back");
        var unprotected = await SendManyAsync();
        Assert.InRange(unprotected.Failed, 18, 22);
        Assert.Equal(unprotected.Failed, unprotected.AtC);

        await TurnOffAsync(FailoverSwitch.IngressEjection);
        await Eventually.HoldsAsync(async () => await SendManyAsync() is (0, >= 18), "c's requests are retried");
        Assert.Contains("trireme_ingress_ejections_total{reason=\"errors\"} 1\n", await ingress.AskAsync("/metrics"));

        await TurnOffAsync();
        await Eventually.HoldsAsync(() => HasEjectedAsync(1), "c is ejected again");

        Task TurnOffAsync(params FailoverSwitch[] switches)
        {
            var annotations = string.Join(", ", switches.Select(one => $"{one.Annotation}: 'false'"));
            return own.ApplyAsync("Namespace", null, "kube-system", "", $"annotations: {{{annotations}}}");
        }

        async ValueTask<bool> HasEjectedAsync(int count) =>
            (await ingress.AskAsync("/metrics")).Contains(
                $"trireme_ingress_ejected_endpoints {count}",
                StringComparison.Ordinal
            );

        async Task<(int Failed, int AtC)> SendManyAsync()
        {
            site.C.Seen.Clear();
            var failed = 0;
            for (var i = 0; i < 60; i++)
            {
                failed += await site.SendAsync("GET") == "500" ? 1 : 0;
            }

            return (failed, site.C.Seen.Count);
        }
    }

    [Fact]
    public async Task A_session_with_bad_requests_moves_neither_itself_nor_its_neighbours()
    {
        var site = await CreateAsync("affinity=cookie");
        var cookies = await site.OpenSessionsAsync();

        // Only one of three can be ejected, so c is ejected only if a is not.
        await FailOnAAsync();
        site.C.Fault = s_faults["500"];
        var ejection = await site.SendUntilAsync(Ejected, () => site.SendAsync("GET"));
        await FailOnAAsync();

        Assert.Equal("c", ejection.InvolvedObject!.Name);
        Assert.Equal(20, site.Arrivals("/?fail&times=1000"));
        Assert.Equal("a", await site.SendAsync("GET", "/?fail&times=0", cookies["a"], "User-Agent: other"));
        Assert.Equal("a", await site.SendAsync("GET", "/", cookies["a"]));
        Assert.StartsWith("200 INGRESSCOOKIE=", await site.Site.HeaderAsync("/", "Set-Cookie", cookies["c"]));

        async Task FailOnAAsync()
        {
            for (var i = 0; i < 10; i++)
            {
                Assert.Equal("500", await site.Site.HeaderAsync("/?fail&times=1000", "Set-Cookie", cookies["a"]));
                Assert.Equal("b", await site.SendAsync("GET", "/?fail&times=0", cookies["b"]));
            }
        }
    }

    [Fact]
    public async Task A_session_leaves_a_broken_replica_without_a_repeated_request()
    {
        var site = await CreateAsync("affinity=cookie");
        var cookies = await site.OpenSessionsAsync();
        site.C.Fault = s_faults["500"];
        var sent = 0;

        await Rig.BecomesAsync("200 INGRESSCOOKIE", async () =>
        {
            await site.SendAsync("GET", $"/cart/{sent++}", cookies["b"]);
            var changingCookies = $"{cookies["c"]}; page={sent}";
            return (await site.Site.HeaderAsync($"/cart/{sent++}", "Set-Cookie", changingCookies)).Split('=')[0];
        });

        Assert.Equal(sent, site.Arrivals("/cart/"));
    }

    [Fact]
    public async Task An_outage_of_all_replicas_moves_no_session()
    {
        var site = await CreateAsync("affinity=cookie");
        var cookies = await site.OpenSessionsAsync();
        Array.ForEach(site.Pods, pod => pod.Fault = s_faults["500"]);
        foreach (var cookie in Enumerable.Repeat(cookies.Values, 6).SelectMany(round => round))
        {
            await site.SendAsync("GET", "/cart", cookie);
        }

        Array.ForEach(site.Pods, pod => pod.Fault = null);

        Assert.Equal(18, site.Arrivals("/cart"));
        foreach (var (pod, cookie) in cookies)
        {
            Assert.Equal(pod, await site.SendAsync("GET", "/cart", cookie));
        }
    }

    [Fact]
    public async Task Streams_and_WebSockets_outlast_the_ejection_and_removal_of_their_replica()
    {
        var site = await CreateAsync("affinity=cookie");
        var cookie = (await site.OpenSessionsAsync())["c"]["Cookie: ".Length..];
        using var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Cookie", cookie);
        await socket.ConnectAsync(new Uri($"ws://{site.Site.Host}/socket"), site.Site.Plain.Client, Rig.Token);
        site.C.Fault = async http =>
        {
            await http.Response.WriteAsync("first ");
            await site.C.Release.Task;
            await http.Response.WriteAsync("last");
        };
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{site.Site.Host}/events");
        request.Headers.Add("Cookie", cookie);
        using var stream = await site.Site.Plain.Client.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead,
            Rig.Token
        );

        site.C.Fault = s_faults["500"];
        await site.SendUntilAsync(Ejected, () => site.SendAsync("GET"));
        foreach (var pod in "cba")
        {
            await rig.DeleteAsync("EndpointSlice", site.Site.Namespace, $"{pod}");
        }

        await Rig.BecomesAsync("503", () => site.SendAsync("GET"));
        site.C.Release.SetResult();

        Assert.Equal("first last", await stream.Content.ReadAsStringAsync(Rig.Token));
        await socket.SendAsync("ping"u8.ToArray(), WebSocketMessageType.Text, true, Rig.Token);
        Assert.Equal(4, (await socket.ReceiveAsync(new byte[10], Rig.Token)).Count);
    }

    [Fact]
    public async Task A_client_that_stalls_its_upload_is_not_the_fault_of_a_route_but_a_hang_is()
    {
        await using var own = new Rig();
        own.Start(time: new HastyTime());
        await own.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        var (uploads, hung) = (await ReplicatedSite.CreateAsync(own), await ReplicatedSite.CreateAsync(own));
        Array.ForEach(hung.Pods, pod => pod.Fault = s_faults["hang"]);
        var clients = new List<Task>();

        var failing = await hung.SendUntilAsync("RouteFailing", AbandonBoth);
        Array.ForEach(hung.Pods, pod => pod.Fault = null);
        await hung.SendUntilAsync("RouteRecovered", () => hung.SendAsync("GET"));
        await Task.WhenAll(clients);

        Assert.Equal(("Ingress", "i"), (failing.InvolvedObject!.Kind, failing.InvolvedObject.Name));
        Assert.Equal($"Most requests to Service {hung.Site.Namespace}/a fail", failing.Message);
        Assert.Empty(uploads.Events("RouteFailing").Concat(uploads.Events(Ejected)));

        Task AbandonBoth()
        {
            clients.AddRange(PostAndLeaveAsync(uploads.Site, "half"), PostAndLeaveAsync(hung.Site, "whole"));
            return clients[^1];
        }
    }

    [Fact]
    public async Task Requests_that_are_sent_once_bring_a_recovered_replica_back()
    {
        await using var own = new Rig();
        var time = new HastyTime();
        var ingress = own.Start(time: time);
        await own.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        var site = await ReplicatedSite.CreateAsync(own);
        site.C.Fault = s_faults["hang"];

        await site.SendUntilAsync(Ejected, () => site.SendAsync("GET"));
        var metrics = await ingress.AskAsync("/metrics");
        Assert.Contains("trireme_ingress_ejections_total{reason=\"timeouts\"} 1", metrics);
        Assert.Contains("trireme_ingress_ejected_endpoints 1", metrics);

        // The balancer avoids a replica for as long as it owes the answers that hung.
        site.Site.Plain.Client.CancelPendingRequests();
        site.C.Fault = null;
        var sent = 0;
        await Eventually.HoldsAsync(
            async () =>
            {
                time.Skip(TimeSpan.FromSeconds(10));
                Assert.Matches("^[abc]$", await site.SendAsync("GET", $"/mail/{sent++}"));
                return (await ingress.AskAsync("/metrics")).Contains(
                    "trireme_ingress_ejected_endpoints 0",
                    StringComparison.Ordinal
                );
            },
            "c is back"
        );
        Assert.Equal(sent, site.Arrivals("/mail/"));
        Assert.True(site.C.Seen.Count(seen => seen != "/") >= 10);
    }

    // Announces five bytes, and gives up as an impatient client does.
    private static async Task PostAndLeaveAsync(Site site, string body)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, site.Plain.Port, Rig.Token);
        var request = $"POST / HTTP/1.1\r\nHost: {site.Host}\r\nContent-Length: 5\r\n\r\n{body}";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), Rig.Token);
        using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(500));
        await client
            .GetStream()
            .CopyToAsync(Stream.Null, timeout.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private Task<ReplicatedSite> CreateAsync(params string[] annotations) =>
        ReplicatedSite.CreateAsync(rig, annotations);
}
