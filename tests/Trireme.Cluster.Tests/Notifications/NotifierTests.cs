using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Documents;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Notifications;
using Trireme.Cluster.Tests.Diagnostics;
using Trireme.Component.Lifetime;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Notifications;

/// <summary>Servers a, b and c notify a real listener. Each uses its name as its token.</summary>
public sealed class NotifierTests : IAsyncLifetime
{
    private readonly TempDirectory _root = new();
    private readonly FakeTimeProvider _time = new();
    private readonly Dictionary<char, Notifier> _servers = [];
    private readonly ConcurrentQueue<(string Login, string Path, ApiNode Body)> _received = new();
    private WebApplication _listener = null!;
    private MachineConfig _config = ServedMachine.Server;
    private string _refused = "";
    private bool _takesOneEachRound;
    private long _lastTaken;
    private NotifierState[] _otherAnswers = [];
    private Alert[] _alerts = [new("X", "warning", "a \"problem\"", DateTimeOffset.UnixEpoch)];

    private string Sent => string.Join(", ", _received.Select(r => $"{r.Login[^1]} {r.Body["status"]?.AsString()}"));

    public async ValueTask InitializeAsync()
    {
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, TimeProvider.System);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _listener = builder.Build();
        _listener.Run(async http =>
        {
            var login = http.Request.Headers.Authorization.ToString();
            var body = await new StreamReader(http.Request.Body).ReadToEndAsync(http.RequestAborted);
            if (_refused.Any(login.EndsWith))
            {
                http.Response.Redirect("/login");
                return;
            }

            var now = _time.GetUtcNow().Ticks;
            if (_takesOneEachRound && Interlocked.Exchange(ref _lastTaken, now) == now)
            {
                http.Response.StatusCode = (int)HttpStatusCode.TooManyRequests;
                return;
            }

            _received.Enqueue(
                (login, http.Request.Path.ToString(), ApiNode.Parse(http.Request.Method == "GET" ? "{}" : body))
            );
        });
        await _listener.StartAsync(TestContext.Current.CancellationToken);
        _config = _config with { NotifyWebhook = _listener.Urls.First() + "/private" };
    }

    public async ValueTask DisposeAsync()
    {
        await _listener.DisposeAsync();
        _root.Dispose();
    }

    [Fact]
    public async Task Each_change_is_delivered_once_although_the_sender_dies_and_returns()
    {
        await RunAsync("abc", seeing: "abc");
        await RunAsync("bc", seeing: "bc");
        await RunAsync("bc", seeing: "");
        await RunAsync("abc", seeing: "");
        await RunAsync("c", seeing: "c");

        Assert.Equal("a firing, b resolved, c firing", Sent);
    }

    [Fact]
    public async Task Neither_disagreement_nor_a_restart_of_all_servers_resolves_or_repeats_an_alert()
    {
        await RunAsync("abc", seeing: "c");
        _servers.Clear();
        await RunAsync("abc", seeing: null);
        Assert.Equal("a firing", Sent);

        await RunAsync("abc", seeing: "");
        Assert.Equal("a firing, a resolved", Sent);
    }

    [Fact]
    public async Task A_failed_delivery_is_shown_and_retried_from_other_servers()
    {
        _refused = "abc";
        await RunAsync("abc", seeing: "abc");
        Assert.Matches(
            @"webhook 127.0.0.1:\d+ are failing: HTTP 302$",
            Assert.Single(NotifierState.Warnings(new(_root["a"])))
        );

        _refused = "ab";
        await RunAsync("abc", seeing: "abc", rounds: 30);

        Assert.Equal("c firing", Sent);
        Assert.Empty(NotifierState.Warnings(new(_root["a"])));
    }

    [Fact]
    public async Task A_receiver_that_limits_its_rate_gets_each_alert_once_and_without_growing_delays()
    {
        _takesOneEachRound = true;
        _alerts = [.. Enumerable.Range(1, 6).Select(node => _alerts[0] with { Subject = $"Node w{node}" })];

        await RunAsync("a", seeing: "a", rounds: 8);

        Assert.Equal(
            _alerts.Select(alert => alert.Subject),
            _received.Select(r => r.Body["commonLabels"]!["subject"]!.AsString()).Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Alertmanager_gets_repeats_and_then_an_end_with_the_same_labels()
    {
        var url = new UriBuilder(_config.NotifyWebhook!) { UserName = "u", Password = "p%40" }.ToString();
        _config = _config with { NotifyWebhook = null, NotifyAlertmanager = url };
        await RunAsync("abc", seeing: "abc", rounds: 9);
        _config = _config with { NotifyClusterName = "renamed" };
        await RunAsync("abc", seeing: "");

        var ends = _received.Select(r =>
            DateTimeOffset.Parse(r.Body[0]!["endsAt"]!.AsString()!, System.Globalization.CultureInfo.InvariantCulture)
        );
        Assert.Equal([false, false, true], ends.Select(end => end <= _time.GetUtcNow()));
        Assert.Single(_received.DistinctBy(r => r.Body[0]!["labels"]!.ToString()));
        Assert.All(_received, r => Assert.Equal(("Basic dTpwQA==", "/private/api/v2/alerts"), (r.Login, r.Path)));
    }

    [Fact]
    public async Task Each_subject_is_an_alert_and_is_sent_again_only_when_more_fails()
    {
        var first = _alerts[0] with { Subject = "Node w1", Failing = ["db"] };
        var second = first with { Subject = "Node w2" };
        Alert[][] steps =
        [
            [first],
            [first, second],
            [second],
            [second with { Failing = ["web"] }],
            [second],
        ];
        foreach (var step in steps)
        {
            _alerts = step;
            await RunAsync("abc", seeing: "abc", rounds: 8);
        }

        Assert.Equal("a firing, a firing, a resolved, a firing", Sent);
        Assert.Equal(
            ["Node w1", "Node w2", "Node w1", "Node w2"],
            _received.Select(r => r.Body["commonLabels"]!["subject"]!.AsString())
        );
        Assert.Equal(2, _received.DistinctBy(r => r.Body["alerts"]![0]!["fingerprint"]!.AsString()).Count());
    }

    [Fact]
    public void Chat_text_has_no_mentions_or_hidden_links()
    {
        var alert = _alerts[0] with { Description = "<!here> @all &#64;all [x](y)" };

        var body = AlertPayload.ForWebhook(new Delivery(alert, "c", false, 1, _time.Start));

        Assert.Equal("[firing] X in c: &lt;!here> @\u200Ball &amp;#64;all [x]\u200B(y)", body["text"]!.AsString());
        Assert.Equal(alert.Description, body["commonAnnotations"]!["description"]!.AsString());
    }

    [Fact]
    public async Task An_older_server_keeps_sending_its_alerts_and_never_sees_those_with_a_subject()
    {
        var older = $$"""
            {"machine": "a", "firing": [], "clear": [], "snapshotFailure": null,
             "receivers": [{"id": "{{Receiver.Of(_config)[0].Id}}", "name": "webhook", "delivered": []}]}
            """;
        _otherAnswers = [NotifierState.Parse(older)];
        _alerts = [_alerts[0] with { Name = "Old" }, _alerts[0] with { Subject = "Node w1" }];
        await RunAsync("bc", seeing: "bc");

        Assert.Equal("b firing", Sent);
        var asOlderReads = MachineClient.Parse(_servers['b'].Published, NotificationsJson.Default.NotifierState);
        Assert.Equal("Old", Assert.Single(asOlderReads.Firing).Name);
        Assert.Empty(asOlderReads.Receivers[0].Delivered);
    }

    [Fact]
    public async Task The_previous_release_never_sees_a_failed_job_and_an_alert_of_a_later_one_is_resolved()
    {
        var alert = _alerts[0] with { Subject = "Job a/b" };
        _alerts = [alert with { Name = "TriremeJobFailed" }, alert with { Name = "TriremeOfLaterRelease" }];
        await RunAsync("a", seeing: "a");
        var asOlderReads = MachineClient
            .Parse(_servers['a'].Published, NotificationsJson.Default.NotifierState)
            .Complete!;
        Assert.Equal("TriremeOfLaterRelease", Assert.Single(asOlderReads.Receivers[0].Delivered).Alert.Name);

        _servers.Clear();
        await RunAsync("a", seeing: null);

        Assert.Equal("a firing, a firing, a resolved", Sent);
        Assert.Equal(2, _servers['a'].State!.Receivers[0].Delivered.Length);
    }

    [Theory]
    [InlineData(true, null, 0, 2)]
    [InlineData(false, null, 0, 0)]
    [InlineData(true, "no leader", 0, 0)]
    [InlineData(true, null, 1, 0)]
    public async Task The_heartbeat_needs_a_cluster_that_can_notice_and_notify(
        bool isCurrent,
        string? problem,
        int failures,
        int expected
    )
    {
        var config = _config with { NotifyHeartbeat = _listener.Urls.First() + "/ping", NotifyToken = "secret" };
        var state = new NotifierState("a", [], [], [new("id", "webhook", [], failures)], null);
        var heartbeat = new Heartbeat(_time, NullLogger.Instance);
        for (var round = 0; round < 12; round++)
        {
            var facts = new ClusterFacts { IsCurrent = isCurrent, ObserverProblem = problem };
            await heartbeat.SendIfDueAsync(config, facts, state, TestContext.Current.CancellationToken);
            _time.Advance(Notifier.Interval);
        }

        Assert.Equal(Enumerable.Repeat(("", "/ping"), expected), _received.Select(r => (r.Login, r.Path)));
    }

    // All servers read before any acts, which is the order most likely to deliver twice.
    private async Task RunAsync(string running, string? seeing, int rounds = 6)
    {
        _servers.Keys.Except(running).ToList().ForEach(name => _servers.Remove(name));
        foreach (var name in running)
        {
            var directory = new MachineDirectory(Directory.CreateDirectory(_root[$"{name}"]).FullName);
            _servers.TryAdd(name, new Notifier(directory, _time, NullLogger.Instance));
        }

        for (var round = 0; round < rounds; round++)
        {
            var answers = _servers
                .Values.Where(server => server.Published.Length > 0)
                .Select(server => NotifierState.Parse(server.Published))
                .Concat(_otherAnswers)
                .ToList();
            foreach (var (name, server) in _servers)
            {
                var sees = seeing?.Contains(name, StringComparison.Ordinal);
                Alert[] firing = sees == true ? _alerts : [];
                var seen = new NotifierState(
                    $"{name}",
                    firing,
                    sees == false || firing.Any(alert => alert.Subject is not null) ? ["X"] : [],
                    [],
                    null
                );
                await server.RoundAsync(
                    seen,
                    Receiver.Of(_config with { NotifyToken = $"{name}" }),
                    answers,
                    TestContext.Current.CancellationToken
                );
            }

            _time.Advance(Notifier.Interval);
        }
    }
}
