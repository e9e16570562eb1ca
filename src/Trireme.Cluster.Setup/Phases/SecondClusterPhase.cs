using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Trireme.Api;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;

namespace Trireme.Cluster.Phases;

/// <summary>Keeps init from making a second cluster beside one that lives: on a first server that was wiped and set up again, or on two at the same time.</summary>
internal static class SecondClusterPhase
{
    private const string HowToJoin = "run 'trireme certs upload' on one of its servers, then 'trireme join' here";

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(3);

    // Members call for one that is missing ten times a second, and other inits speak as often.
    private static readonly TimeSpan s_listening = TimeSpan.FromMilliseconds(600);

    public static Phase Create() => new(
        "second-cluster",
        "no other cluster uses this endpoint or lists this machine as a member",
        context => Addresses(context).Select(a => $"stop if a cluster exists or is being created at {a}")
            .Append("listen for connections from existing etcd members, and stop if there are any"),
        async (context, cancellationToken) =>
        {
            // What answers behind a machine that has begun is the machine itself.
            if (context.Config.Components.Count > 0)
            {
                return;
            }

            using var listening = new CancellationTokenSource(s_listening, context.Time);
            var (rival, peer) = (RivalAsync(context, listening.Token), CallingPeerAsync(context.Config, listening.Token));
            var taken = IsVirtualIPTakenAsync(context, cancellationToken);
            await Task.WhenAll(RefuseWhoAnswersAsync(context, cancellationToken), rival, peer, taken);
            if (await rival is { } founder)
            {
                throw new PhaseException($"{founder} is already creating a cluster with the same address: wait for it to print a join command, and run that on this machine");
            }

            if (await peer is { } member)
            {
                throw new PhaseException(
                    $"An etcd member at {member} still lists this machine as a server of its cluster. To rejoin, {HowToJoin}. To create a new cluster, "
                        + "first remove this machine from the old one with 'trireme replace'");
            }

            if (await taken)
            {
                throw new PhaseException($"Another device already uses {context.Config.VirtualIP}: set --virtual-ip to an unused address outside the DHCP range");
            }
        });

    private static async Task<bool> IsVirtualIPTakenAsync(PhaseContext context, CancellationToken cancellationToken) =>
        context.Config is { SpeaksVrrp: true, VirtualIP: { } address }
        && context.Config.HasVirtualIPOnLink(InterfaceAddress.All())
        && await VirtualIpCheck.IsInUseAsync(address, isOnLink: true, context.Time, cancellationToken);

    private static async Task RefuseWhoAnswersAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        foreach (var address in Addresses(context))
        {
            if (await VersionOfAsync(address, cancellationToken) is { } version)
            {
                throw new PhaseException($"A cluster already exists at {address} ({version}): join it ({HowToJoin}), or use another --virtual-ip or --control-plane-endpoint");
            }
        }
    }

    private static Task<IPAddress?> RivalAsync(PhaseContext context, CancellationToken until) =>
        Addresses(context).FirstOrDefault() is { } entrance && context.Config.AdvertiseAddress is { AddressFamily: AddressFamily.InterNetwork } own
            ? context.Keep(new FoundingClaim(own, entrance, context.Time)).HearAsync(until)
            : Task.FromResult<IPAddress?>(null);

    // It needs no shared link and no shared address: a store that misses a member never stops calling.
    private static async Task<IPAddress?> CallingPeerAsync(MachineConfig config, CancellationToken until)
    {
        try
        {
            using var listener = new TcpListener(config.AdvertiseAddress, Ports.EtcdPeer);
            listener.Start();
            using var caller = await listener.AcceptSocketAsync(until);
            return ((IPEndPoint)caller.RemoteEndPoint!).Address;
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException)
        {
            // Nobody calls; or the port is that of an external etcd, which preflight allows.
            return null;
        }
    }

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
