using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Pipeline;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Tests.Pipeline;

public sealed class ProtobufBodyStageTests
{
    [Theory]
    [InlineData("GET", "/api/v1/nodes")]
    [InlineData("GET", "/version")]
    [InlineData("POST", "/api/v1/namespaces/a/pods/b/exec")]
    public async Task Nobody_waits_for_a_body_that_is_not_needed(string method, string path)
    {
        var endless = new Pipe();
        var http = new DefaultHttpContext();
        http.Request.Method = method;
        http.Request.Path = path;
        http.Request.ContentType = ProtobufDecoder.MediaType;
        http.Request.Body = endless.Reader.AsStream();
        var answered = false;

        await new ProtobufBodyStage((_, _) =>
        {
            answered = true;
            return Task.CompletedTask;
        }).InvokeAsync(http, new RequestContext { Info = RequestInfoFactory.Create(http), Authorizer = new UnionAuthorizer([]), Draining = CancellationToken.None, AuditId = "" });

        Assert.True(answered);
    }
}
