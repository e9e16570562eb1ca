using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>Calls the <see cref="MirrorEndpoints"/> of other nodes over mutual TLS.</summary>
internal sealed class PeerClient(NodeTrust trust, TimeSpan timeout, TimeProvider time) : IDisposable
{
    private const int MaxMissedAnswers = 3;

    private readonly HttpClient _http = new(
        new SocketsHttpHandler
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            ConnectTimeout = MaxMissedAnswers * timeout,
            PooledConnectionLifetime = TimeSpan.FromMinutes(10),
            SslOptions = new SslClientAuthenticationOptions
            {
                // A resumed session would keep a certificate that was rotated.
                AllowTlsResume = false,
                LocalCertificateSelectionCallback = (_, _, _, _, _) => trust.Certificate,
                CertificateChainPolicy = OfflineChain.TrustingNone(),
                RemoteCertificateValidationCallback = (sender, certificate, _, _) =>
                    trust.NodeOf(certificate as X509Certificate2, KeyPurpose.ServerAuth)
                    == ((SslStream)sender).TargetHostName,
            },
        }
    )
    {
        Timeout = Timeout.InfiniteTimeSpan,
        MaxResponseContentBufferSize = 4 << 20,
    };

    public void Dispose() => _http.Dispose();

    /// <summary>The records of an image that a peer can serve; null if it does not answer.</summary>
    public Task<SignedRecord[]?> RecordsAsync(Peer peer, string image, CancellationToken cancellationToken) =>
        QueryAsync(
            peer,
            $"records?image={Uri.EscapeDataString(image)}",
            MirrorJson.Default.SignedRecordArray,
            cancellationToken
        );

    /// <summary>The IDs of this node's records that a peer keeps; null if it does not answer.</summary>
    public Task<string[]?> CopiesAsync(Peer peer, CancellationToken cancellationToken) =>
        QueryAsync(peer, "copies", MirrorJson.Default.StringArray, cancellationToken);

    /// <summary>Returns when the peer has the whole copy on its disk.</summary>
    public Task OfferAsync(Peer peer, ImageCopy copy, CancellationToken cancellationToken) =>
        WhileAliveAsync(
            peer,
            async stop =>
            {
                using var request = Request(HttpMethod.Post, peer, "copies");
                request.Content = new ByteArrayContent(
                    JsonSerializer.SerializeToUtf8Bytes(copy, MirrorJson.Default.ImageCopy)
                );
                using var response = await _http.SendAsync(request, stop);
                if (response.StatusCode == HttpStatusCode.Conflict)
                {
                    var reason = await response.Content.ReadAsByteArrayAsync(stop);
                    throw new IOException(System.Text.Encoding.UTF8.GetString(reason, 0, Math.Min(reason.Length, 200)));
                }

                response.EnsureSuccessStatusCode();
            },
            cancellationToken
        );

    /// <summary>Returns when the headers have arrived.</summary>
    public async Task<HttpResponseMessage> SendAsync(
        HttpMethod method,
        Peer peer,
        string path,
        CancellationToken cancellationToken
    )
    {
        using var request = Request(method, peer, path);
        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
    }

    public async Task<Stream> OpenAsync(Peer peer, Blob blob, CancellationToken cancellationToken)
    {
        var response = await SendAsync(HttpMethod.Get, peer, $"v2/copy/blobs/{blob.Digest}", cancellationToken);
        if (!response.IsSuccessStatusCode)
        {
            response.Dispose();
            throw new IOException($"node {peer.Name} does not serve {blob.Digest}");
        }

        return await response.Content.ReadAsStreamAsync(cancellationToken);
    }

    /// <summary>Runs a transfer of any length, and cancels it when the peer stops answering.</summary>
    /// <exception cref="IOException">The peer stopped answering.</exception>
    public async Task WhileAliveAsync(
        Peer peer,
        Func<CancellationToken, Task> transfer,
        CancellationToken cancellationToken
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var (running, watching) = (transfer(stop.Token), UntilSilentAsync(peer, stop.Token));
        await Task.WhenAny(running, watching);
        await stop.CancelAsync();
        await Task.WhenAny(watching);
        try
        {
            await running;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"node {peer.Name} stopped answering");
        }
    }

    private async Task UntilSilentAsync(Peer peer, CancellationToken cancellationToken)
    {
        var missed = 0;
        while (missed < MaxMissedAnswers)
        {
            await Task.Delay(timeout / 2, time, cancellationToken);
            missed = await CopiesAsync(peer, cancellationToken) is null ? missed + 1 : 0;
        }
    }

    private async Task<T?> QueryAsync<T>(
        Peer peer,
        string path,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken
    )
        where T : class
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        try
        {
            using var request = Request(HttpMethod.Get, peer, path);
            using var response = await _http.SendAsync(request, stop.Token);
            return response.IsSuccessStatusCode
                ? JsonSerializer.Deserialize(await response.Content.ReadAsByteArrayAsync(stop.Token), type)
                : null;
        }
        catch (Exception e) when (ExpectedFailure.Is(e) || e is JsonException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }

    private static HttpRequestMessage Request(HttpMethod method, Peer peer, string path)
    {
        // The host becomes the TLS target name, which the peer's certificate must match.
        var request = new HttpRequestMessage(method, peer.Url(path));
        request.Headers.TryAddWithoutValidation("Host", peer.Name);
        return request;
    }
}
