using Trireme.Api.Documents;

namespace Trireme.ApiServer.Tracing;

/// <summary>Kubernetes' file of that kind (KEP-647): where spans go, and of how many requests.</summary>
internal sealed class TracingConfiguration
{
    public const string Schema = """
        type: object
        properties:
          endpoint: {type: string}
          samplingRatePerMillion: {type: integer, minimum: 0, maximum: 1000000}
        """;

    /// <exception cref="FormatException">The endpoint is no host and port.</exception>
    public TracingConfiguration(ApiObject file)
    {
        var endpoint = file.GetString("endpoint") ?? "localhost:4317";
        var colon = endpoint.LastIndexOf(':');
        if (colon < 0 || Uri.CheckHostName(endpoint[..colon]) == UriHostNameType.Unknown || !ushort.TryParse(endpoint.AsSpan(colon + 1), out var port))
        {
            throw new FormatException($"endpoint: Invalid value: \"{endpoint}\": must be a host and a port");
        }

        Export = new UriBuilder("http", endpoint[..colon], port, "/opentelemetry.proto.collector.trace.v1.TraceService/Export").Uri;
        RatePerMillion = file.GetInt32("samplingRatePerMillion") ?? 0;
    }

    /// <summary>The collector's method: OTLP over gRPC, without TLS as in Kubernetes.</summary>
    public Uri Export { get; }

    /// <summary>Of the requests that bring no decision of their own.</summary>
    public int RatePerMillion { get; }
}
