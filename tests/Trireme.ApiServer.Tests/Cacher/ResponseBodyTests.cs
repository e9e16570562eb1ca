using System.IO.Pipelines;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Cacher;

namespace Trireme.ApiServer.Tests.Cacher;

public sealed class ResponseBodyTests
{
    [Fact]
    public async Task A_client_that_takes_nothing_for_a_minute_is_given_up()
    {
        var time = new FakeTimeProvider();
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        var body = new ResponseBody(pipe.Writer, compress: false, TestContext.Current.CancellationToken) { Stalled = (time, () => pipe.Reader.Complete()) };
        body.Write("an event"u8);
        var flush = body.FlushAsync(TestContext.Current.CancellationToken).AsTask();

        time.Advance(TimeSpan.FromSeconds(59));
        Assert.False(flush.IsCompleted);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(await flush);
    }
}
