using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.EndToEnd.Traffic;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.EndToEnd.Checks;

/// <summary>The writer against a real API server, behind a proxy that can refuse or falsify requests.</summary>
[Collection<WithoutMachines>]
public sealed class WriterCheckTests : IAsyncLifetime
{
    private readonly TestApi _api = new();
    private readonly TempDirectory _folder = new();
    private readonly HaltingTime _time = new();
    private volatile Func<HttpRequest, bool> _refuses = _ => false;
    private volatile bool _discardsWrites;
    private LoopbackServer _proxy = null!;
    private Writer _writer = null!;

    public async ValueTask InitializeAsync()
    {
        _proxy = await LoopbackServer.StartAsync(ForwardAsync);
        var kubeconfig = $$"""
            current-context: test
            contexts: [{ name: test, context: { cluster: test } }]
            clusters: [{ name: test, cluster: { server: "{{_proxy.Url}}" } }]
            """;
        await File.WriteAllTextAsync(_folder["kubeconfig"], kubeconfig);
        _writer = new Writer(_folder["kubeconfig"], Eventually.Limit, _time);
        await _writer.AwaitWritesAsync(2);
        await _writer.VerifyAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _writer.DisposeAsync();
        await _proxy.DisposeAsync();
        await _api.DisposeAsync();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("null", Writer.WritesPerObject)]
    [InlineData("\"altered\"", 0)]
    public async Task One_reverted_or_altered_write_is_found_whatever_is_written_later(string value, int laterWrites)
    {
        var change = Patch.Merge(Encoding.UTF8.GetBytes($$"""{ "data": { "0": {{value}} } }"""));
        await _api.PatchAsync<ConfigMap>("default", _writer.ObjectOf(0), change, null, CancellationToken.None);
        await _writer.AwaitWritesAsync(laterWrites);

        await Violation.IsFoundAsync("acknowledged writes are lost: 0.", ConcludeAsync);
    }

    [Fact]
    public async Task A_deleted_object_is_found_although_the_writer_creates_it_again()
    {
        await _api.DeleteAsync<ConfigMap>("default", _writer.ObjectOf(0), null, CancellationToken.None);

        await Violation.IsFoundAsync("acknowledged writes are lost: 0, 1", ConcludeAsync);
    }

    [Fact]
    public async Task A_write_that_is_acknowledged_but_not_stored_is_found()
    {
        _discardsWrites = true;

        await Violation.IsFoundAsync("missing from the next read", ConcludeAsync);
    }

    [Fact]
    public async Task A_writer_that_never_succeeded_proves_nothing()
    {
        _refuses = IsWrite;
        await using var refused = new Writer(_folder["kubeconfig"]);

        await Violation.IsFoundAsync("no write was acknowledged", refused.VerifyAsync);
    }

    [Fact]
    public async Task A_long_outage_is_found_after_it_has_ended()
    {
        await RefuseWritesAsync(1);
        _time.Halt(LabFaults.GapBound);
        _refuses = _ => false;

        await Violation.IsFoundAsync("writes: no success for", ConcludeAsync);
    }

    [Fact]
    public async Task Reads_that_stay_down_are_found_while_writes_continue()
    {
        _refuses = request => request.Path == "/api/v1/namespaces/default";
        for (var step = 0; step < 5; step++)
        {
            _time.Halt(LabFaults.GapBound / 3);
            await _writer.AwaitWritesAsync(2);
        }

        await Violation.IsFoundAsync("reads: no success for", ConcludeAsync);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task More_failures_than_the_moves_of_the_virtual_IP_explain_are_found(int moves)
    {
        _writer.CheckFailures(moves);

        await RefuseWritesAsync((moves * Writer.FailuresPerMove) + 1);

        await Violation.IsFoundAsync("requests failed", () => Task.Run(() => _writer.CheckFailures(moves)));
    }

    [Fact]
    public async Task An_answer_that_stops_after_its_headers_times_out()
    {
        await using var silent = await LoopbackServer.StartAsync(async http =>
        {
            await http.Response.Body.FlushAsync();
            await new TaskCompletionSource().Task.WaitAsync(http.RequestAborted);
        });
        var kubeconfig = await File.ReadAllTextAsync(_folder["kubeconfig"]);
        await File.WriteAllTextAsync(_folder["silent"], kubeconfig.Replace($"{_proxy.Url}", $"{silent.Url}"));

        await using var stalled = new Writer(_folder["silent"], TimeSpan.FromSeconds(1));

        await Eventually.HoldsAsync(() => stalled.Failures.Count >= 2, "requests time out");
    }

    private static bool IsWrite(HttpRequest request) => !HttpMethods.IsGet(request.Method);

    private Task ConcludeAsync() => _writer.ConcludeAsync("planted", LabFaults.GapBound);

    private Task RefuseWritesAsync(int count)
    {
        _refuses = IsWrite;
        return Eventually.HoldsAsync(() => _writer.Failures.Count >= count, "writes fail");
    }

    private async Task ForwardAsync(HttpContext http)
    {
        var request = http.Request;
        if (_refuses(request))
        {
            http.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
            return;
        }

        using var body = new MemoryStream();
        await request.Body.CopyToAsync(body);
        var isDiscarded = _discardsWrites && HttpMethods.IsPatch(request.Method);
        using var response = await _api.SendAsync(
            new HttpMethod(request.Method),
            $"{request.Path}{(isDiscarded ? "?dryRun=All" : request.QueryString.Value)}",
            IsWrite(request) ? body.ToArray() : default(ReadOnlyMemory<byte>?),
            request.ContentType?.Split(';')[0],
            http.RequestAborted
        );
        http.Response.StatusCode = (int)response.StatusCode;
        await response.Content.CopyToAsync(http.Response.Body);
    }
}
