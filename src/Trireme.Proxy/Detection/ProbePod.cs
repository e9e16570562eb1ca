using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Detection;

/// <summary>Connects a namespace to the bridge as the CNI plugin connects a pod, for probes to take its path.</summary>
internal sealed class ProbePod(ProxyOptions options, ProbeSockets sockets) : IDisposable
{
    private const string Link = "veth-probe";

    // Fixed, so that neighbour caches outlast a restart. High, because a bridge may adopt its ports' lowest address.
    private const string LinkMac = "fe:ff:ff:ff:ff:fe";
    private const string PodMac = "fe:ff:ff:ff:ff:fd";

    private ProbeNamespace? _namespace;
    private List<IPNetwork> _ranges = [];
    private int _mtu;

    /// <summary>Follows the bridge and the CNI configuration. Returns null on success, else the error.</summary>
    /// <param name="isSuspect">Whether probes fail in a way that a detached link would explain.</param>
    /// <param name="cancellationToken">Stops.</param>
    public async Task<string?> SyncAsync(bool isSuspect, CancellationToken cancellationToken)
    {
        try
        {
            var (ranges, mtu) = ReadWanted();
            var isCurrent = mtu == _mtu && ranges.SequenceEqual(_ranges);
            if (isCurrent && (!isSuspect || mtu == 0 || await AttachAsync(cancellationToken) is null))
            {
                return null;
            }

            (sockets.PodMtu, _mtu, _ranges) = (0, 0, []);
            _ = await IpAsync($"link delete {Link}", cancellationToken);
            if (mtu > 0 && await CreateAsync(ranges, mtu, cancellationToken) is { } error)
            {
                return error;
            }

            (sockets.PodMtu, _mtu, _ranges) = (Math.Min(mtu, ProbePacket.MaxMtu), mtu, ranges);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException or SocketException)
        {
            return e.Message;
        }
    }

    public void Dispose() => _namespace?.Dispose();

    private static async Task<string?> IpAsync(string command, CancellationToken cancellationToken) =>
        (await HostTools.RunAsync("ip", command.Split(' '), null, cancellationToken)).Complaint;

    private static Task<string?> AttachAsync(CancellationToken cancellationToken) =>
        IpAsync($"link set dev {Link} master {CniConfig.Bridge} up", cancellationToken);

    private static string Configure(IPNetwork range) =>
        $"address add {CniConfig.ProbeAddress(range)}/{range.PrefixLength} dev eth0"
        + (range.Family() == AddressFamily.InterNetworkV6 ? " nodad" : "")
        + $"\nroute add default via {Peer.AddressIn(range)}\n";

    private (List<IPNetwork> Ranges, int Mtu) ReadWanted()
    {
        var path = options.CniConfigFolder is { } folder ? Path.Combine(folder, CniConfig.FileName) : null;
        if (!options.PodNetwork || !File.Exists(path))
        {
            return ([], 0);
        }

        var bridge = JsonElement.Parse(File.ReadAllText(path)).Items("plugins").FirstOrDefault();
        var gateways = InterfaceAddress.All().Where(own => own.Device == CniConfig.Bridge).ToList();
        var ranges = new List<IPNetwork>();
        foreach (var set in bridge.Member("ipam").Items("ranges"))
        {
            var entry = set.ValueKind == JsonValueKind.Array ? set.EnumerateArray().FirstOrDefault() : default;
            if (
                entry.Text("rangeEnd") is null
                || !IPNetwork.TryParse(entry.Text("subnet"), out var range)
                || !gateways.Exists(gateway => gateway.Address.Equals(Peer.AddressIn(range)))
                || IsLeased(CniConfig.ProbeAddress(range))
            )
            {
                return ([], 0);
            }

            ranges.Add(range);
        }

        return (ranges, ranges.Count == 0 ? 0 : bridge.Number("mtu") ?? ProbePacket.MaxMtu);
    }

    // Older versions did not reserve the address.
    private bool IsLeased(IPAddress address) =>
        File.Exists(Path.Combine(options.CniStateFolder, CniConfig.Network, address.ToString()));

    private async Task<string?> CreateAsync(List<IPNetwork> ranges, int mtu, CancellationToken cancellationToken)
    {
        _namespace ??= new ProbeNamespace();
        sockets.ListenIn(_namespace);
        var peer = $"name eth0 address {PodMac} mtu {mtu} netns {_namespace.Path}";
        var batch = "link set lo up\nlink set eth0 up\n" + string.Concat(ranges.Select(Configure));
        string[] inside = [$"--net={_namespace.Path}", "ip", "-batch", "-"];
        return await IpAsync($"link add {Link} address {LinkMac} mtu {mtu} type veth peer {peer}", cancellationToken)
            ?? await AttachAsync(cancellationToken)
            ?? (await HostTools.RunAsync("nsenter", inside, batch, cancellationToken)).Complaint;
    }
}
