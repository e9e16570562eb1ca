using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry;

/// <summary>Answers a write with the object that it made.</summary>
internal static class ObjectResponse
{
    public static Task WriteAsync(HttpContext http, ApiDocument obj, int code, bool isCustom = false) =>
        WriteAsync(http, obj, obj.ToUtf8, code, isCustom);

    public static Task WriteAsync(HttpContext http, WriteResult written, bool isCustom) =>
        WriteAsync(http, written.Object, written.ToUtf8, written.IsCreated ? StatusCodes.Status201Created : StatusCodes.Status200OK, isCustom);

    private static Task WriteAsync(HttpContext http, ApiDocument obj, Func<byte[]> toUtf8, int code, bool isCustom)
    {
        http.Response.StatusCode = code;
        var format = ResponseFormat.Negotiate(http.Request, hasMessage: !isCustom);
        return format.Protobuf is { } shape && ProtobufAnswer.Encode(InShape(obj, toUtf8, shape)) is { } encoded
            ? ProtobufAnswer.WriteAsync(http, encoded)
            : JsonAnswer.WriteAsync(http, InShape(obj, toUtf8, format.Json()));
    }

    public static Task WriteAsync(HttpContext http, ApiStatus status) => StatusWriter.WriteAsync(http, status);

    /// <summary>For a client that takes no JSON: refuses a write before it is done whose answer would be this object, if no message can say that.</summary>
    /// <exception cref="ApiStatusException">406.</exception>
    public static void DemandAnswerable(ResponseFormat format, ApiDocument obj)
    {
        if (format is { TakesJson: false, Protobuf: { } shape } && ProtobufAnswer.Encode(InShape(obj, obj.ToUtf8, shape)) is null)
        {
            format.Json();
        }
    }

    private static byte[] InShape(ApiDocument obj, Func<byte[]> toUtf8, ResponseShape shape)
    {
        if (shape == ResponseShape.PartialObjectMetadata)
        {
            var partial = new ApiDocument("meta.k8s.io/v1", "PartialObjectMetadata");
            partial["metadata"] = obj["metadata"]?.DeepClone();
            return partial.ToUtf8();
        }

        return toUtf8();
    }
}
