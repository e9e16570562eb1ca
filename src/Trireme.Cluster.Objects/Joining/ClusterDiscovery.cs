using System.Net.Http.Headers;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Configuration;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Joining;

/// <summary>What a machine learns of a cluster before it trusts anything.</summary>
/// <param name="AuthorityPem">Certificate of the cluster's authority: what matched a pin, and nothing else that was announced beside it.</param>
/// <param name="Servers">API servers that the cluster announces.</param>
internal sealed record DiscoveredCluster(string AuthorityPem, IReadOnlyList<Uri> Servers);

/// <summary>
/// Finds a cluster by the address of any of its servers and the pin of its authority: (1) reads <c>kube-public/cluster-info</c> without trust,
/// (2) takes the authority from it and compares its public key with the pins, (3) reads it again over a connection that this authority vouches for.
/// </summary>
internal sealed class ClusterDiscovery(IReadOnlyList<string> pins)
{
    private const string InfoPath = "/api/v1/namespaces/kube-public/configmaps/cluster-info";

    /// <summary>Gets the server's unverified time before TLS is verified, which a wrong clock would fail.</summary>
    public Action<Uri, DateTimeOffset?>? CheckClock { get; init; }

    /// <summary>Asks one server.</summary>
    /// <exception cref="HttpRequestException">It does not answer, has no cluster-info yet, or is not vouched for by the authority.</exception>
    /// <exception cref="DiscoveryException">The cluster there has another authority than the pinned one.</exception>
    /// <exception cref="ConfigurationException">What answers there is no cluster.</exception>
    public async Task<DiscoveredCluster> DiscoverAsync(Uri server, CancellationToken cancellationToken)
    {
        using var insecure = new SocketsHttpHandler { UseProxy = false, ConnectTimeout = TimeSpan.FromSeconds(2) };
#pragma warning disable CA5359 // Nothing that is read here is believed before its pin was checked.
        insecure.SslOptions.CertificateChainPolicy = OfflineChain.TrustingNone();
        insecure.SslOptions.RemoteCertificateValidationCallback = static (_, _, _, _) => true;
#pragma warning restore CA5359
        var (unverified, date) = await ReadAsync(insecure, server, cancellationToken);
        var authority = PinnedAuthority(unverified);
        CheckClock?.Invoke(server, date);

        using var secure = ServerCredentials.CreateHandler(authority, null);
        var (verified, _) = await ReadAsync(secure, server, cancellationToken);
        return new DiscoveredCluster(PinnedAuthority(verified), Kubeconfig.Parse(verified, "/").ToOptions().Servers);
    }

    private static async Task<(string Kubeconfig, DateTimeOffset? Date)> ReadAsync(SocketsHttpHandler handler, Uri server, CancellationToken cancellationToken)
    {
        using var http = new HttpClient(handler, disposeHandler: false);
        http.DefaultRequestHeaders.Accept.Add(new MediaTypeWithQualityHeaderValue("application/json"));
        http.Timeout = TimeSpan.FromSeconds(5);
        http.MaxResponseContentBufferSize = 1 << 20; // more than any announcement, and nobody knows yet who answers
        using var response = await http.GetAsync(new Uri(server, InfoPath), cancellationToken);
        var answer = await response.EnsureSuccessStatusCode().Content.ReadAsByteArrayAsync(cancellationToken);
        var map = ConfigurationException.Reading($"The response from {server}", () => ModelJson.Read<ConfigMap>(answer));
        var kubeconfig = map.Data?.GetValueOrDefault("kubeconfig") ?? throw new DiscoveryException($"The cluster-info ConfigMap at {server} has no kubeconfig");
        return (kubeconfig, response.Headers.Date);
    }

    private string PinnedAuthority(string kubeconfig)
    {
        try
        {
            var pem = Kubeconfig.Parse(kubeconfig, "/").ToOptions().CertificateAuthority?.Inline
                ?? throw new DiscoveryException("The cluster-info ConfigMap has no CA certificate");
            var announced = PemCertificates.Read("certificate-authority-data", pem);

            // Whoever is in between may add an authority of his own to the true one: each certificate has to be pinned itself.
            var hashes = announced.Select(CertificateInspection.PublicKeyHash).ToList();
            var pinned = announced.Where((_, i) => pins.Contains(hashes[i], StringComparer.OrdinalIgnoreCase)).ToList();
            return pinned.Count > 0
                ? string.Concat(pinned.Select(c => c.ExportCertificatePem() + "\n"))
                : throw new DiscoveryException(
                    $"The cluster's CA hash is {string.Join(" and ", hashes)}, which does not match --ca-cert-hash: this is another cluster, or the connection is being intercepted");
        }
        catch (ConfigurationException e)
        {
            throw new DiscoveryException($"The cluster-info ConfigMap has an invalid kubeconfig: {e.Message}", e);
        }
    }
}

/// <summary>What answers is not the cluster that was meant.</summary>
internal sealed class DiscoveryException(string message, Exception? inner = null) : ExpectedException(message, inner);
