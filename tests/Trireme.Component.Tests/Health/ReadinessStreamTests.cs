using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Health;

namespace Trireme.Component.Tests.Health;

public sealed class ReadinessStreamTests
{
    private static readonly Uri s_server = new("https://127.0.0.1");

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_line_comes_on_every_tick_until_the_server_fails_or_stops(bool stops)
    {
        var time = new FakeTimeProvider();
        var pipe = new Pipe();
        var context = new DefaultHttpContext { Response = { Body = pipe.Writer.AsStream() } };
        using var stopping = new CancellationTokenSource();
        var isReady = true;
        var stream = new ReadinessStream(time, stopping.Token);
        var writing = stream.WriteAsync(context.Response, () => isReady);
        using var server = new OneResponse(HttpStatusCode.OK, pipe.Reader.AsStream());
        using var http = new HttpClient(server);
        using var deadline = TestKit.Eventually.Deadline();
        await using var answers = ReadinessStream
            .ReadAsync(http, s_server, deadline.Token)
            .GetAsyncEnumerator(deadline.Token);

        Assert.True(await answers.MoveNextAsync() && answers.Current);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(await answers.MoveNextAsync() && answers.Current);
        if (stops)
        {
            await stopping.CancelAsync();
        }
        else
        {
            isReady = false;
            stream.OnFailure();
        }

        Assert.True(await answers.MoveNextAsync());
        Assert.False(answers.Current);
        await writing;
    }

    [Theory]
    [InlineData(HttpStatusCode.OK, true)]
    [InlineData(HttpStatusCode.InternalServerError, false)]
    public async Task A_server_that_answers_once_gives_one_verdict(HttpStatusCode status, bool isReady)
    {
        using var server = new OneResponse(status, new MemoryStream("ok"u8.ToArray()));
        using var http = new HttpClient(server);
        var token = TestContext.Current.CancellationToken;

        Assert.Equal([isReady], await ReadinessStream.ReadAsync(http, s_server, token).ToListAsync(token));
    }

    private sealed class OneResponse(HttpStatusCode status, Stream body) : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        ) => Task.FromResult(new HttpResponseMessage(status) { Content = new StreamContent(body) });
    }
}
