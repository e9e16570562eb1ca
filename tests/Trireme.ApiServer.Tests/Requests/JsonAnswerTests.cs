using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Tests.Requests;

public sealed class JsonAnswerTests
{
    [Fact]
    public async Task A_body_that_its_client_breaks_off_is_no_failure_of_the_server()
    {
        var body = new Pipe();
        await body.Writer.CompleteAsync(new IOException("The client reset the request stream."));

        var refusal = await Assert.ThrowsAsync<ApiStatusException>(() => JsonAnswer.ReadBodyAsync(new DefaultHttpContext { Request = { Body = body.Reader.AsStream() } }));

        Assert.Equal(StatusCodes.Status400BadRequest, refusal.Status.Code);
    }
}
