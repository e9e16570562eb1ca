using System.Net;
using System.Text.Json;
using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Cluster.Phases;

/// <summary>Keeps init from making a second cluster beside one that lives: on a first server that was wiped and set up again, or on two at the same time.</summary>
internal static class SecondClusterPhase
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(3);

    public static Phase Create() => new(
        "second-cluster",
        "no other cluster answers at the address of this one",
        context => Addresses(context).Select(a => $"ask whether a cluster answers at {a}, and stop if one does"),
        async (context, cancellationToken) =>
        {
            // What answers behind a machine that has begun is the machine itself.
            if (context.Config.Components.Count > 0)
            {
                return;
            }

            foreach (var address in Addresses(context))
            {
                if (await VersionOfAsync(address, cancellationToken) is { } version)
                {
                    throw new PhaseException(
                        $"A cluster answers at {address} already ({version}): let this machine join it ('trireme phase upload-certs' on one of its servers, then 'trireme join'), or give another --virtual-ip or --control-plane-endpoint");
                }
            }
        });

    private static IEnumerable<string> Addresses(PhaseContext context)
    {
        if (context.Config.VirtualIP is { } virtualIP)
        {
            yield return new IPEndPoint(virtualIP, Ports.ApiServer).ToString();
        }

        if (context.Config.ControlPlaneEndpoint is { } endpoint)
        {
            yield return endpoint;
        }
    }

    /// <summary>The version of the Kubernetes that answers there; null when nobody or something else does.</summary>
    internal static async Task<string?> VersionOfAsync(string address, CancellationToken cancellationToken)
    {
#pragma warning disable CA5359 // Nothing is told and nothing trusted: any cluster is one too many, whoever has signed its certificate.
        using var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectTimeout = s_patience,
            SslOptions = { CertificateChainPolicy = OfflineChain.TrustingNone(), RemoteCertificateValidationCallback = static (_, _, _, _) => true },
        };
#pragma warning restore CA5359
        using var http = new HttpClient(handler) { Timeout = s_patience, MaxResponseContentBufferSize = 64 * 1024 };
        try
        {
            using var response = await http.GetAsync(new Uri($"https://{address}/version"), cancellationToken);
            using var version = JsonDocument.Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken));
            return version.RootElement is not { ValueKind: JsonValueKind.Object } root ? null
                : root.TryGetProperty("gitVersion", out var git) && git.ValueKind == JsonValueKind.String ? git.GetString()
                : root.TryGetProperty("kind", out var kind) && kind.ValueEquals("Status") ? "Kubernetes" // one that tells strangers nothing
                : null;
        }
        catch (Exception e) when (e is HttpRequestException or JsonException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return null;
        }
    }
}
