using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.Ingress.Serving;

namespace Trireme.Ingress.Tests;

/// <summary>What can be proved of HTTP/3 without libmsquic.</summary>
public sealed class Http3Tests
{
    [Theory]
    [InlineData("")]
    [InlineData("a body")]
    public async Task A_get_whose_end_comes_after_its_headers_has_a_body_only_if_one_came(string body)
    {
        var (pipe, http) = (new Pipe(), new DefaultHttpContext { Request = { Method = "GET", Protocol = "HTTP/3" } });
        http.Request.Body = pipe.Reader.AsStream();
        Assert.True(Http3.MayBeEmpty(http.Request));
        var hasBody = Http3.AwaitBodyAsync(http, Rig.Token);
        Assert.False(hasBody.IsCompleted);

        await pipe.Writer.WriteAsync(Encoding.UTF8.GetBytes(body), Rig.Token);
        await pipe.Writer.CompleteAsync();
        Assert.Equal((body.Length > 0, body.Length > 0), (await hasBody, http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody != false));
        Assert.Equal(body, await new StreamReader(http.Request.BodyReader.AsStream()).ReadToEndAsync(Rig.Token));
    }
}
