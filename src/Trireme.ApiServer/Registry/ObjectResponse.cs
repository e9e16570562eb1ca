using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry;

/// <summary>Answers a write with the object that it made.</summary>
internal static class ObjectResponse
{
    public static Task WriteAsync(HttpContext http, ApiDocument obj, int code, bool isCustom = false)
    {
        http.Response.StatusCode = code;
        var format = ResponseFormat.Negotiate(http.Request, hasMessage: !isCustom);
        return format.Protobuf is { } shape && ProtobufAnswer.Encode(InShape(obj, shape)) is { } encoded
            ? ProtobufAnswer.WriteAsync(http, encoded)
            : JsonAnswer.WriteAsync(http, InShape(obj, format.Json()));
    }

    public static Task WriteAsync(HttpContext http, ApiStatus status) => StatusWriter.WriteAsync(http, status);

    private static byte[] InShape(ApiDocument obj, ResponseShape shape)
    {
        if (shape == ResponseShape.PartialObjectMetadata)
        {
            var partial = new ApiDocument("meta.k8s.io/v1", "PartialObjectMetadata");
            partial["metadata"] = obj["metadata"]?.DeepClone();
            obj = partial;
        }

        return obj.ToUtf8();
    }
}
