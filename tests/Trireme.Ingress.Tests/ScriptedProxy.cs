using System.Net;
using System.Net.Http.Headers;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Client;
using Trireme.Component.Metrics;
using Trireme.Component.Reachability;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Serving;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>A port with one rule that leads to a <see cref="ScriptedBackend"/>.</summary>
internal sealed class ScriptedProxy : IAsyncDisposable
{
    private readonly MemoryStream _logged = new();
    private readonly AccessLog _log;
    private readonly SocketsHttpHandler _handler;
    private readonly OpenDoors _doors;
    private readonly RouteMeter _meter;

    private ScriptedProxy(string script, IPEndPoint? busyBackend)
    {
        var (time, metrics) = (TimeProvider.System, new MetricsRegistry());
        Backend = new ScriptedBackend(script);
        var address = busyBackend ?? Backend.Start();

        // Idle connections do not expire here, however slow the machine is.
        var targetTime = busyBackend is null ? new FakeTimeProvider() : time;
        Target = new Target(address, address, new VerdictFile("/nonexistent", time), targetTime);
        _handler = Upstreams.NewHandler(
            (_, token) =>
            {
                Connects++;
                return Target.ConnectAsync(token);
            }
        );
        _handler.PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan;
        (_log, _meter) = (new AccessLog(_logged, metrics, time), new RouteMeter(metrics, "scripted"));
        _doors = new OpenDoors(
            IPAddress.Loopback,
            new LocalPorts(null, NullLogger.Instance),
            new RequestHandler(_handler, _meter, _log, busyBackend is null ? time : new StoppedTime()),
            TimeSpan.Zero,
            NullLoggerFactory.Instance,
            time
        );
    }

    public ScriptedBackend Backend { get; }

    public Target Target { get; }

    public Visitor Visitor { get; private set; } = null!;

    public int Connects { get; private set; }

    public static async Task<ScriptedProxy> StartAsync(
        string script,
        TimeSpan? idleTimeout = null,
        RetryPolicy? retry = null,
        IPEndPoint? busyBackend = null
    )
    {
        var proxy = new ScriptedProxy(script, busyBackend);
        var upstream = new Upstream("n/a", TimeProvider.System, new Random(0), new IngressSwitches());
        upstream.Set([proxy.Target], []);
        var backend = new Backend(upstream, IsHttp2: false);
        var rule = new Rule(proxy._meter, [backend], new Dice(0)) { IdleTimeout = idleTimeout, Retry = retry };
        var hosts = new HostTable<RouteMatch[]>();
        hosts.Add("", [RouteMatch.OfPrefix(rule, new RequestPath("/", "/"))]);
        var door = new Door(new NamespacedName("n", Guid.NewGuid().ToString()), 80, isTls: false);
        door.Listeners.Add("", hosts);
        Assert.True(await proxy._doors.SetAsync([door], areAll: true, Rig.Token));
        proxy.Visitor = new Visitor(proxy._doors.Find(door)!.Value.Port, isTls: false);
        return proxy;
    }

    /// <summary>The status and body, or <c>aborted</c>; and everything else that the client sees.</summary>
    public async Task<(string Summary, string Details)> ObserveAsync(string target, bool http2 = false)
    {
        try
        {
            using var response = await Visitor.SendAsync(target, null, http2);
            var body = Encoding.Latin1.GetString(await response.Content.ReadAsByteArrayAsync(Rig.Token));
            HttpHeaders[] sections = [response.Headers, response.Content.Headers, response.TrailingHeaders];
            return (
                $"{(int)response.StatusCode} {body}".TrimEnd(),
                string.Join(" / ", sections.Select(Describe).Prepend(response.ReasonPhrase))
            );
        }
        catch (HttpRequestException e)
        {
            return ("aborted", $"{(e.InnerException as HttpProtocolException)?.ErrorCode}");
        }
    }

    /// <summary>Waits until so many requests have ended, and returns the last one's logged status and tries.</summary>
    public async Task<string> LoggedAsync(int requests)
    {
        string[] lines = [];
        await Eventually.HoldsAsync(
            async () =>
            {
                await _log.FlushAsync();
                lines = Encoding.UTF8.GetString(_logged.ToArray()).Split('\n')[..^1];
                return lines.Length >= requests;
            },
            "the request is logged"
        );
        return string.Join(
            ' ',
            lines[requests - 1].Split(' ').Where(pair => pair.Split('=')[0] is "status" or "tries")
        );
    }

    public async ValueTask DisposeAsync()
    {
        await Visitor.DisposeAsync();
        await _doors.CloseAsync();
        _handler.Dispose();
        Backend.Dispose();
    }

    private static string Describe(HttpHeaders headers) =>
        string.Join(
            "; ",
            headers
                .NonValidated.Where(header => header.Key != "Date")
                .Select(header => $"{header.Key}: {string.Join('|', header.Value)}")
                .Order(StringComparer.Ordinal)
        );

    // No request reaches its connect timeout, however slow the machine is.
    private sealed class StoppedTime : TimeProvider
    {
        public override long GetTimestamp() => 0;
    }
}
