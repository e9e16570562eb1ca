using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Http;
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

    [Fact]
    public Task GETs_are_retried_until_the_replica_is_ejected() =>
        Task.WhenAll(RetriesAsync("500"), RetriesAsync("hang", "proxy-read-timeout=2", "proxy-send-timeout=2"));

    [Fact]
    public async Task Retries_can_be_turned_off()
    {
        var site = await CreateAsync("proxy-next-upstream=off");

        Assert.Equal("500", await site.SendAsync("GET", "/?fail"));
        Assert.Single(site.Pods.SelectMany(p => p.Seen), "/?fail");
    }

    [Fact]
    public async Task Retries_that_fail_stay_within_the_budget()
    {
        var site = await CreateAsync();
        Array.ForEach(site.Pods, pod =>
            pod.Intercept = http => http.Response.StatusCode = http.Request.Path == "/2" ? 500 : 200
        );
        for (var i = 0; i < 50; i++)
        {
            await site.SendAsync("GET", "/1");
            Assert.Equal("500", await site.SendAsync("GET", "/2"));
        }

        Assert.InRange(site.Pods.Sum(p => p.Seen.Count(seen => seen == "/2")) - 50, 20, 40);
    }

    [Fact]
    public async Task A_session_cannot_eject_its_replica_and_leaves_it_only_if_it_is_broken()
    {
        var site = await CreateAsync("affinity=cookie");
        var cookies = new Dictionary<string, string>();
        while (cookies.Count < 3)
        {
            using var response = await site.Site.Plain.SendAsync(site.Site.Host + "/");
            var pod = (await response.Content.ReadAsStringAsync(Rig.Token))[..1];
            cookies[pod] = "Cookie: " + response.Header("Set-Cookie")!.Split(';')[0];
        }

        for (var i = 0; i < 5; i++)
        {
            Assert.Equal("500", await site.Site.HeaderAsync("/?fail", "Set-Cookie", cookies["a"]));
        }

        // Only one of three can be ejected, so c is ejected only if a is not.
        site.C.Fault = s_faults["500"];
        var ejection = await site.SendUntilAsync(Ejected, async () =>
        {
            await site.SendAsync("POST", "/?fail&times=1000", cookies["a"]);
            await site.SendAsync("POST", "/?fail&times=0", cookies["b"]);
            await site.SendAsync("GET", "/", cookies["c"]);
        });

        Assert.Equal("c", ejection.InvolvedObject!.Name);
        Assert.Equal("a", await site.SendAsync("GET", "/", cookies["a"]));
        Assert.StartsWith("200 INGRESSCOOKIE=", await site.Site.HeaderAsync("/", "Set-Cookie", cookies["c"]));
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
    public async Task Copies_of_GETs_bring_a_recovered_replica_back()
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
        site.C.Seen.Clear();
        await Eventually.HoldsAsync(
            async () =>
            {
                time.Skip(TimeSpan.FromMilliseconds(200));
                return await site.SendAsync("GET") == "c";
            },
            "c serves again"
        );
        Assert.True(site.C.Seen.Count > 10);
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

    private async Task RetriesAsync(string fault, params string[] annotations)
    {
        var site = await CreateAsync(annotations);
        site.C.Fault = s_faults[fault];
        var requests = new List<Task<string>>();

        await site.SendUntilAsync(Ejected, () =>
        {
            requests.Add(site.SendAsync("GET"));
            return requests[^1];
        });

        Assert.All(await Task.WhenAll(requests), pod => Assert.Matches("^[ab]$", pod));
    }

    /// <summary>Real time that can skip ahead, and in which a route's ten-second windows are short.</summary>
    private sealed class HastyTime : TimeProvider
    {
        private long _skipped;

        public void Skip(TimeSpan time) =>
            Interlocked.Add(ref _skipped, (long)(time.TotalSeconds * TimestampFrequency));

        public override long GetTimestamp() => base.GetTimestamp() + Interlocked.Read(ref _skipped);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            period == TimeSpan.FromSeconds(10)
                ? base.CreateTimer(callback, state, dueTime / 100, period / 100)
                : base.CreateTimer(callback, state, dueTime, period);
    }
}
