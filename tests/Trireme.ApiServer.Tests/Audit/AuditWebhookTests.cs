using System.Buffers;
using System.Net;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Documents;
using Trireme.ApiServer.Audit;
using Trireme.ApiServer.Tests.Callouts;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Component.Metrics;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Audit;

public sealed class AuditWebhookTests : IAsyncDisposable
{
    private readonly InMemoryStore _store = new();
    private readonly HostHarness _harness = new();
    private readonly StandInWebhook _hook = new(_ => "{a: b}");
    private readonly MetricsRegistry _metrics = new();

    [Fact]
    public async Task Events_arrive_and_requests_do_not_wait_for_a_webhook_that_hangs()
    {
        _hook.Code = StandInWebhook.Silence;
        var host = await _harness.StartAsync(_store, options => options with { AuditWebhook = Options() with { MaxBatchWait = TimeSpan.FromMilliseconds(1) } });
        using var admin = _harness.Admin(host);
        admin.DefaultRequestHeaders.Add("Impersonate-User", "bob");
        await admin.GetAsync("/api/v1/secrets");
        var list = await _hook.NextAsync();
        Assert.Equal("EventList", list["kind"]!.AsString());
        Assert.Equal("bob", list["items"]![0]!.Find("impersonatedUser", "username")!.AsString());
        Assert.Equal("impersonate:user-info", list["items"]![0]!.Find("authenticationMetadata", "impersonationConstraint")!.AsString());
        Assert.Equal("forbid", list["items"]![0]!.Find("annotations", "authorization.k8s.io/decision")!.AsString());

        admin.DefaultRequestHeaders.Clear();
        Assert.Equal(HttpStatusCode.OK, (await admin.GetAsync("/api/v1/secrets")).StatusCode);
    }

    [Fact]
    public async Task A_watch_that_its_client_closes_is_recorded_with_the_status_that_was_sent()
    {
        var host = await _harness.StartAsync(_store, options => options with { AuditWebhook = Options() with { MaxBatchWait = TimeSpan.FromMilliseconds(1) } });
        using (var admin = _harness.Admin(host))
        {
            using var watch = await admin.GetAsync("/api/v1/secrets?watch=true", HttpCompletionOption.ResponseHeadersRead);
        }

        var recorded = (await _hook.NextAsync())["items"]![0]!;
        Assert.Equal("watch", recorded["verb"]!.AsString());
        Assert.Equal(200, recorded.Find("responseStatus", "code")!.AsInt32());
    }

    [Fact]
    public async Task A_batch_is_sent_until_it_is_taken_and_what_finds_no_room_meanwhile_is_counted()
    {
        _hook.Code = 503;
        await using var webhook = Open(Options() with { MaxBatchSize = 2, BufferSize = 4 });
        Write(webhook, 1, 2);
        Assert.Equal("[1,2]", Items(await _hook.NextAsync()));
        Write(webhook, 3, 4, 5, 6, 7);
        Assert.Equal("[1,2]", Items(await _hook.NextAsync()));
        Assert.Contains("trireme_audit_webhook_queued_events 4", Metrics(), StringComparison.Ordinal);
        _hook.Code = 200;
        while (Items(await _hook.NextAsync()) != "[5,6]")
        {
        }

        Assert.Equal(["[1,2]", "[3,4]", "[5,6]"], _hook.Asked.Select(Items).Distinct());
        Assert.Contains("apiserver_audit_error_total{plugin=\"webhook\"} 1\n", Metrics(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_batch_that_is_refused_does_not_hold_up_the_next_and_the_rest_goes_out_at_the_end()
    {
        _hook.Code = 400;

        // On a clock that stands still, only the end can send a batch that is not full, and the end has all the time it needs.
        var webhook = new AuditWebhook(Options() with { MaxBatchSize = 2 }, _metrics, new FakeTimeProvider(), NullLogger.Instance);
        Write(webhook, 1, 2, 3);
        await _hook.NextAsync();
        _hook.Code = 200;
        await webhook.DisposeAsync();
        Assert.Equal(["[1,2]", "[3]"], _hook.Asked.Select(Items));
        Assert.Contains("apiserver_audit_error_total{plugin=\"webhook\"} 2\n", Metrics(), StringComparison.Ordinal);
        Assert.Contains("trireme_audit_webhook_delivered_events_total 1\n", Metrics(), StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await _hook.DisposeAsync();
        await _store.DisposeAsync();
    }

    private static string Items(ApiNode list) => list["items"]!.ToString();

    private static void Write(AuditWebhook webhook, params byte[] digits) => Array.ForEach(digits, digit => webhook.Write([(byte)('0' + digit)]));

    private AuditWebhookOptions Options() => new(_hook.WriteKubeconfig(_harness.PathOf("hook.conf"))) { MaxBatchWait = TimeSpan.FromHours(1), InitialBackoff = TimeSpan.FromMilliseconds(10) };

    private AuditWebhook Open(AuditWebhookOptions options) => new(options, _metrics, TimeProvider.System, NullLogger.Instance);

    private string Metrics()
    {
        var text = new ArrayBufferWriter<byte>();
        _metrics.WriteTo(text);
        return Encoding.UTF8.GetString(text.WrittenSpan);
    }
}
