using System.IO.Pipes;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Snapshots;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Snapshots;

/// <summary>Snapshot targets that hang, or that differ from Amazon's S3.</summary>
public sealed class TargetFailureTests : IAsyncDisposable
{
    private const string Name = "0-20270101T000000Z.snapshot";

    private readonly S3StandIn _service = new();
    private readonly FakeTimeProvider _time = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("GET", 200)]
    [InlineData("GET", 500)]
    [InlineData("PUT", 200)]
    public async Task A_stalled_response_body_times_out(string method, int status)
    {
        var arrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _service.Stall = _ =>
        {
            arrived.TrySetResult();
            return status;
        };
        using var target = Open();

        var call = method == "GET" ? target.ListAsync(Token) : WriteAsync(target);
        await arrived.Task.WaitAsync(Eventually.Limit, Token);

        await AssertTimesOutAsync<SnapshotException>(call);
    }

    [Fact]
    public async Task A_stalled_download_times_out()
    {
        _service.Stall = _ => 200;
        using var target = Open();
        await using var stream = await target.OpenAsync(Name, Token);

        await AssertTimesOutAsync<IOException>(SnapshotArchive.ReadHeaderAsync(stream, Token));
    }

    [Fact]
    public async Task A_file_that_blocks_in_the_kernel_times_out()
    {
        using var directory = new TempDirectory();
        await SystemTool.RunAsync("mkfifo", [directory[Name]], Token);
        using var target = new DirectoryTarget(directory.Path, _time);

        await AssertTimesOutAsync<IOException>(target.OpenAsync(Name, Token));

        // Releases the abandoned thread.
        await File.Open(directory[Name], FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite).DisposeAsync();
    }

    [Fact]
    public async Task A_stalled_write_times_out()
    {
        var guard = new StallGuard("pipe", StallGuard.DefaultTimeout, _time);
        await using var stream = new GuardedStream(new AnonymousPipeServerStream(PipeDirection.Out), guard);

        await AssertTimesOutAsync<IOException>(stream.WriteAsync(new byte[2 << 20], Token).AsTask());
    }

    [Fact]
    public async Task A_slow_transfer_that_makes_progress_has_no_limit()
    {
        var guard = new StallGuard("peer", StallGuard.DefaultTimeout, _time);

        Assert.Equal(8 << 20, await guard.RunAsync(SendAsync, Token));

        async Task<int> SendAsync(Action progress, CancellationToken stop)
        {
            using var body = new S3Body(new byte[8 << 20], () =>
            {
                _time.Advance(StallGuard.DefaultTimeout / 2);
                progress();
            });
            using var content = new StreamContent(body);
            return (await content.ReadAsByteArrayAsync(stop)).Length;
        }
    }

    [Theory]
    [InlineData("<IsTruncated>false</IsTruncated><NextContinuationToken/>")]
    [InlineData("<IsTruncated>false</IsTruncated><NextContinuationToken>x</NextContinuationToken>")]
    [InlineData("<NextContinuationToken/>")]
    public async Task A_token_on_the_last_page_is_ignored(string end)
    {
        _service.Page = $"<Contents><Key>{Name}</Key><Size>1</Size></Contents>{end}";
        using var target = Open();

        Assert.Single(await target.ListAsync(Token).WaitAsync(Eventually.Limit, Token));
    }

    [Theory]
    [InlineData("")]
    [InlineData("always the same")]
    public async Task A_truncated_list_that_cannot_be_continued_is_an_error(string token)
    {
        _service.Page = $"<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>";
        using var target = Open();

        await Assert.ThrowsAsync<SnapshotException>(() => target.ListAsync(Token).WaitAsync(Eventually.Limit, Token));
    }

    [Fact]
    public async Task The_path_of_the_endpoint_is_sent_and_signed()
    {
        using var target = Open("storage/v1/");

        await WriteAsync(target);

        Assert.Equal($"storage/v1/backups/{Name}", Assert.Single(_service.Objects.Keys));
        Assert.Single(await target.ListAsync(Token));
    }

    [Theory]
    [InlineData("endpoint=https://s3.test", "https://s3.test/bucket")]
    [InlineData("endpoint=https://s3.test/bucket/", "https://s3.test/bucket")]
    [InlineData("endpoint=http://s3.test:9000&addressing=virtual", "http://bucket.s3.test:9000")]
    [InlineData("endpoint=https://s3.test/api&addressing=virtual", "https://bucket.s3.test/api")]
    [InlineData("region=eu-west-1", "https://s3.eu-west-1.amazonaws.com/bucket")]
    public async Task The_bucket_goes_into_the_path_or_the_host_name(string options, string bucket)
    {
        var address = S3Address.Parse($"s3://bucket/of%20us?{options}");
        using var recorder = new Recorder();
        using var client = new S3Client(address, new S3Credentials("id", "secret", null), recorder);

        await client.DeleteObjectAsync(address.Bucket, address.Prefix + "x", Token);

        Assert.Equal($"{bucket}/of%20us/x", recorder.Request?.RequestUri?.AbsoluteUri);
        Assert.Contains($"/{address.Region}/s3/", $"{recorder.Request?.Headers}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("<Error><Code>InternalError</Code><Message>late</Message></Error>")]
    [InlineData("<html>Log in<br></html>")]
    [InlineData("")]
    public async Task Status_200_without_a_result_is_neither_an_empty_list_nor_a_finished_upload(string body)
    {
        _service.Override = request =>
            request.HttpMethod == "GET" || (request.HttpMethod == "POST" && request.HasEntityBody) ? body : null;
        using var target = Open();

        await AssertFailsAsync(target.ListAsync(Token));
        await AssertFailsAsync(
            target.WriteAsync(Name, (stream, stop) => stream.WriteAsync(new byte[1500], stop).AsTask(), Token)
        );

        async Task AssertFailsAsync(Task call)
        {
            await AdvanceUntilAsync(call, TimeSpan.FromMilliseconds(200));
            await Assert.ThrowsAsync<SnapshotException>(() => call);
        }
    }

    [Fact]
    public async Task An_error_inside_status_200_is_retried()
    {
        var failures = 2;
        _service.Override = _ =>
            failures-- > 0 ? "<Error><Code>InternalError</Code><Message>late</Message></Error>" : null;
        using var target = Open();

        var list = target.ListAsync(Token);
        await AdvanceUntilAsync(list, TimeSpan.FromMilliseconds(200));

        Assert.Empty(await list);
    }

    [Theory]
    [InlineData("s3://backups/shop", "s3://backups/shop?endpoint=https://s3.test")]
    [InlineData("s3://backups/shop?region=eu", "s3://backups/shop?region=eu")]
    [InlineData("s3://other/shop", "s3://other/shop")]
    public void A_restore_takes_the_options_of_the_same_bucket_from_the_cluster_file(string given, string used) =>
        Assert.Equal(used, SnapshotTargets.WithOptionsOf(given, "s3://backups/prod?endpoint=https://s3.test"));

    [Theory]
    [InlineData("addressing=dns")]
    [InlineData("addressing=virtual&endpoint=http://127.0.0.1")]
    [InlineData("endpoint=minio:9000")]
    [InlineData("region=a&region=b")]
    [InlineData("region=a b")]
    public void Invalid_options_are_rejected(string options) =>
        Assert.Throws<SnapshotException>(() => S3Address.Parse($"s3://b?{options}"));

    public ValueTask DisposeAsync() => _service.DisposeAsync();

    private static Task WriteAsync(S3Target target) =>
        target.WriteAsync(Name, (stream, stop) => stream.WriteAsync(new byte[1], stop).AsTask(), Token);

    private S3Target Open(string path = "") =>
        S3Target.Open(
            $"s3://backups?endpoint={_service.Endpoint}{path}",
            new S3Credentials(S3StandIn.KeyId, S3StandIn.Secret, null),
            _time,
            partLength: 1000
        );

    private Task AdvanceUntilAsync(Task call, TimeSpan step) =>
        Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(step);
                return call.IsCompleted;
            },
            "the call ends"
        );

    private async Task AssertTimesOutAsync<T>(Task call)
        where T : Exception
    {
        await AdvanceUntilAsync(call, TimeSpan.FromSeconds(5));
        Assert.Contains(
            "did not respond for 30 s",
            (await Assert.ThrowsAnyAsync<T>(() => call)).Message,
            StringComparison.Ordinal
        );
    }

    private sealed class Recorder : HttpMessageHandler
    {
        public HttpRequestMessage? Request { get; private set; }

        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            Request = request;
            return Task.FromResult(new HttpResponseMessage(System.Net.HttpStatusCode.NoContent));
        }
    }
}
