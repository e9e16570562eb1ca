using System.Net.Http.Headers;

namespace Trireme.Ingress.Serving;

/// <summary>Tells the responses that blame the server from those that blame the request.</summary>
internal static class ServerErrors
{
    /// <summary>501 and 505 refuse the client's method or protocol.</summary>
    public static bool IsError(int status) => status is >= 500 and not (501 or 505);

    /// <summary>gRPC answers 200. Its status is in the trailers, or in the headers if there is no message.</summary>
    public static bool IsGrpcError(HttpResponseMessage response) =>
        response.Version.Major == 2
        && response.Content.Headers.NonValidated.TryGetValues("Content-Type", out var type)
        && type.ToString().StartsWith("application/grpc", StringComparison.OrdinalIgnoreCase)
        && IsGrpcError(GrpcStatus(response.Headers) ?? GrpcStatus(response.TrailingHeaders));

    // UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE and DATA_LOSS.
    private static bool IsGrpcError(string? status) => status is "2" or "4" or "13" or "14" or "15";

    private static string? GrpcStatus(HttpHeaders headers) =>
        headers.NonValidated.TryGetValues("grpc-status", out var values) ? values.ToString() : null;
}
