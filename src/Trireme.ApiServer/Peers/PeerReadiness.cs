using System.Net;
using Trireme.ApiServer.Presence;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Peers;

/// <summary>Reads <c>/readyz</c> of other API servers over a long-lived connection.</summary>
internal sealed class PeerReadiness(
    CertificateFiles certificate,
    CertificateAuthorityFile authorities,
    TimeProvider time
) : IDisposable
{
    private const int MaxBodyBytes = 16 << 10;

    // A timeout closes the connection, and a server that is only slow does not need another handshake.
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);

    private readonly HttpMessageInvoker _connections = new(new PeerTransport(certificate, authorities, static handler =>
        {
            handler.PooledConnectionLifetime = TimeSpan.FromMinutes(30);

            // HTTP/1.1 has no pings, but their timer would still run.
            handler.KeepAlivePingDelay = Timeout.InfiniteTimeSpan;
        }));

    /// <summary>Whether the server says that it is ready; false when it cannot be asked.</summary>
    public async Task<bool> IsReadyAsync(ServerAddress server, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var url = new UriBuilder("https", server.Address.ToString(), server.Port, "/readyz").Uri;
        using var request = new HttpRequestMessage(HttpMethod.Get, url);
        PeerTransport.Introduce(request.Headers, UserInfo.ApiServer);
        try
        {
            using var response = await _connections.SendAsync(request, either.Token);
            await response.Content.LoadIntoBufferAsync(MaxBodyBytes, either.Token);
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _connections.Dispose();
}
