using System.Net.Sockets;
using System.Security.Authentication;

namespace Trireme.Client.Transport;

/// <summary>Explains why a request got no response.</summary>
internal static class ConnectionErrors
{
    public static string Describe(Exception error) =>
        (error, error.InnerException) switch
        {
            (OperationCanceledException, TimeoutException) => "connection timed out. Check the address and firewalls",
            (OperationCanceledException, _) => "timed out waiting for a response",
            (HttpRequestException { HttpRequestError: HttpRequestError.NameResolutionError }, _) =>
                "cannot resolve the host name. Check its spelling and your DNS settings",
            (HttpRequestException { HttpRequestError: HttpRequestError.ProxyTunnelError, StatusCode: { } code }, _) =>
                $"the proxy responded with HTTP {(int)code}. Check its credentials and access rules",
            (_, SocketException { SocketErrorCode: SocketError.ConnectionRefused }) =>
                "Connection refused. Check the host and port, and that the server is running",
            (_, AuthenticationException tls) => DescribeTls(tls.GetBaseException().Message)
                ?? $"TLS handshake failed: {tls.GetBaseException().Message}",
            _ => error.InnerException?.Message ?? error.Message,
        };

    // .NET gives the cause only in the message, as the name of an enumeration value.
    private static string? DescribeTls(string message)
    {
        return message switch
        {
            _ when Has("NotTimeValid") => "the server's certificate has expired or is not yet valid. Check the clocks",
            _ when Has("UntrustedRoot") || Has("PartialChain") || Has("NotSignatureValid") || Has("ChainErrors") =>
                "the server's certificate is not signed by a trusted CA. Check certificate-authority in the kubeconfig",
            _ when Has("NameMismatch") =>
                "the server's certificate is not valid for this name. Use another address or set tls-server-name",
            _ => null,
        };

        bool Has(string cause) => message.Contains(cause, StringComparison.Ordinal);
    }
}
