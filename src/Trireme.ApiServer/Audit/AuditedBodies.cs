using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.Api.Documents;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Audit;

/// <summary>Copies of what a request brought and was answered, up to the size of one object each.</summary>
internal sealed class AuditedBodies(AuditOrder order)
{
    private byte[] _request = [];
    private Copying? _response;

    public ApiNode? Request => Read(_request, isAnswer: false);

    public ApiNode? Response => Read(_response?.Copy?.ToArray() ?? [], isAnswer: true);

    /// <summary>A stage of its own after authorization: nobody without rights makes the server hold a body.</summary>
    public static RequestHandler Before(RequestHandler next) => (http, context) => http.Features.Get<AuditedBodies>()?.CopyAsync(http, context, next) ?? next(http, context);

    private async Task CopyAsync(HttpContext http, RequestContext context, RequestHandler next)
    {
        if (!context.Info.IsReadOnly)
        {
            http.Request.Body = new MemoryStream(_request = await JsonAnswer.ReadBodyAsync(http));
        }

        if (order.Level < AuditLevel.RequestResponse)
        {
            await next(http, context);
            return;
        }

        http.Request.Headers.Remove("Accept-Encoding");
        var original = http.Features.GetRequiredFeature<IHttpResponseBodyFeature>();
        await using var response = new Copying(original.Stream);
        var copying = new StreamResponseBodyFeature(_response = response, original);
        http.Features.Set<IHttpResponseBodyFeature>(copying);
        try
        {
            await next(http, context);
            await copying.CompleteAsync();
        }
        finally
        {
            http.Features.Set(original);
        }
    }

    private ApiNode? Read(byte[] body, bool isAnswer)
    {
        try
        {
            var node = body.Length == 0 ? null
                : body.AsSpan().StartsWith(ProtobufDecoder.Magic) ? ApiNode.Parse(isAnswer ? ProtobufDecoder.AnswerToJson(body) : ProtobufDecoder.ToJson(body))
                : body[0] is (byte)'{' or (byte)'[' ? ApiNode.Parse(body) : YamlDocuments.Parse(body).Root;
            foreach (var obj in order.OmitsManagedFields && node is not null ? node["items"]?.AsArray() ?? [node] : [])
            {
                obj["metadata"]?.AsObject()?.Remove("managedFields");
            }

            return node;
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private sealed class Copying(Stream connection) : WriteOnlyStream
    {
        public MemoryStream? Copy { get; private set; } = new();

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            Copy = Copy?.Length + buffer.Length <= JsonAnswer.MaxBodyBytes ? Copy : null;
            Copy?.Write(buffer.Span);
            return connection.WriteAsync(buffer, cancellationToken);
        }

        public override Task FlushAsync(CancellationToken cancellationToken) => connection.FlushAsync(cancellationToken);

        public override void Write(ReadOnlySpan<byte> buffer) => throw new NotSupportedException("Answers are written asynchronously");
    }
}
