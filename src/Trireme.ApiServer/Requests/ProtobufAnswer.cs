using Microsoft.AspNetCore.Http;
using Trireme.Api.Documents;
using Trireme.ApiServer.Protobuf;

namespace Trireme.ApiServer.Requests;

/// <summary>Answers with one object in Protobuf.</summary>
internal static class ProtobufAnswer
{
    /// <summary>Answers with what has one shape only: in Protobuf if the client likes that best and the kind has a message, else with the JSON.</summary>
    public static Task WriteIfPreferredAsync(HttpContext http, byte[] json) =>
        ResponseFormat.PrefersProtobuf(http.Request) && Encode(json) is { } encoded ? WriteAsync(http, encoded) : JsonAnswer.WriteAsync(http, json);

    /// <summary>An object as the built-in kind that it names; null when there is none, or its message cannot say what the JSON says.</summary>
    public static byte[]? Encode(ReadOnlySpan<byte> json) => ProtobufKind.Find(ObjectScanner.GetString(json, "apiVersion"), ObjectScanner.GetString(json, "kind"))?.Encode(json);

    /// <summary>Answers with an encoded object, with the status code that is set.</summary>
    public static Task WriteAsync(HttpContext http, byte[] encoded)
    {
        http.Response.ContentType = ProtobufDecoder.MediaType;
        return JsonAnswer.WriteAsync(http, Compression.Begin(http, encoded.Length) ? Compression.Gzip(encoded) : encoded);
    }
}
