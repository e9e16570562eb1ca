using System.Net;
using System.Text;
using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Proxy.Overlay;

/// <summary>The node's end of its encrypted tunnels, by the program <c>wg</c>. The private key never leaves the machine.</summary>
/// <param name="name">Name of the device.</param>
/// <param name="folder">Where the key is kept; null makes a new one in each process.</param>
internal sealed class WireGuardDevice(string name, string? folder)
{
    private (WireGuardKey Private, WireGuardKey Public)? _keys;
    private (string Given, string Shown) _applied;

    public string Name => name;

    /// <summary>Whether <see cref="PrepareAsync"/> has found WireGuard.</summary>
    public bool IsPrepared => _keys is not null;

    /// <summary>Makes device and keys where they are missing. The public key; null when this machine has no WireGuard.</summary>
    /// <exception cref="IOException">The key cannot be read or kept.</exception>
    public async Task<WireGuardKey?> PrepareAsync(CancellationToken cancellationToken)
    {
        if (_keys is null && (await HostTools.RunAsync("wg", ["--version"], null, cancellationToken)).Complaint is null && await MakeAsync(cancellationToken))
        {
            var path = folder is null ? null : Path.Combine(folder, "wireguard.key");
            var secret = File.Exists(path) ? WireGuardKey.Read(await File.ReadAllTextAsync(path, cancellationToken)) : null;
            if (secret is null)
            {
                secret = WireGuardKey.Read((await HostTools.RunAsync("wg", ["genkey"], null, cancellationToken)).Output);
                Keep(path, secret);
            }

            if (secret is not null && WireGuardKey.Read((await HostTools.RunAsync("wg", ["pubkey"], secret.ToString(), cancellationToken)).Output) is { } known)
            {
                _keys = (secret, known);
            }
        }

        return _keys?.Public;
    }

    /// <summary>Makes the device know these peers and no others. Null when it does, else why not.</summary>
    public async Task<string?> ApplyAsync(IEnumerable<Peer> peers, CancellationToken cancellationToken)
    {
        if (await PrepareAsync(cancellationToken) is null || !await MakeAsync(cancellationToken))
        {
            return "WireGuard is no longer available on this machine";
        }

        // Packets are lost while a peer's ranges are replaced, if by the same: so only when something differs.
        var config = Config(_keys!.Value.Private, peers);
        if (_applied == (config, await ShowAsync(cancellationToken)))
        {
            return null;
        }

        var (complaint, _) = await HostTools.RunAsync("wg", ["syncconf", name, "/dev/stdin"], config, cancellationToken);
        _applied = complaint is null ? (config, await ShowAsync(cancellationToken)) : default;
        return complaint;
    }

    /// <summary>The configuration in the words of <c>wg</c>.</summary>
    /// <remarks>
    /// A node may name another's public key as its own. Then the key gets the ranges of both and no address: who has the private key calls by himself, and the
    /// liar has only given his own packets away.
    /// </remarks>
    internal static string Config(WireGuardKey secret, IEnumerable<Peer> peers)
    {
        var text = new StringBuilder($"[Interface]\nPrivateKey = {secret}\nListenPort = {Ports.WireGuard}\n");
        foreach (var same in peers.Where(p => p.Key is not null).GroupBy(p => p.Key))
        {
            text.Append("[Peer]\nPublicKey = ").Append(same.Key).Append("\nAllowedIPs = ").AppendJoin(", ", same.SelectMany(p => p.Ranges)).Append('\n');
            if (same.ToList() is [var only])
            {
                text.Append("Endpoint = ").Append(new IPEndPoint(only.Address, Ports.WireGuard)).Append('\n');
            }
        }

        return text.ToString();
    }

    private static void Keep(string? path, WireGuardKey? secret)
    {
        if (path is null || secret is null)
        {
            return;
        }

        AtomicFile.Write(path, Encoding.ASCII.GetBytes(secret.ToString()), durable: true, AtomicFile.OwnerOnly);
    }

    private async Task<bool> MakeAsync(CancellationToken cancellationToken) =>
        (await HostTools.RunAsync("ip", ["link", "show", "dev", name], null, cancellationToken)).Complaint is null
        || (await HostTools.RunAsync("ip", ["link", "add", name, "type", "wireguard"], null, cancellationToken)).Complaint is null;

    // Without the peers' addresses, which WireGuard learns by itself.
    private async Task<string> ShowAsync(CancellationToken cancellationToken)
    {
        var (_, shown) = await HostTools.RunAsync("wg", ["showconf", name], null, cancellationToken);
        return string.Join('\n', shown.Split('\n').Where(l => !l.StartsWith("Endpoint", StringComparison.Ordinal)).Order(StringComparer.Ordinal));
    }
}
