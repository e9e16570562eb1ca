using System.Globalization;
using System.Net;
using Trireme.Api.Validation;

namespace Trireme.Proxy.Resets;

/// <summary>A TCP connection whose destination this node has translated.</summary>
/// <param name="Client">Who made it.</param>
/// <param name="Destination">Where he believes that it leads.</param>
/// <param name="Backend">Where it leads.</param>
/// <param name="IsEstablished">False while it waits for its first answer.</param>
internal sealed record TcpFlow(IPEndPoint Client, IPEndPoint Destination, IPEndPoint Backend, bool IsEstablished)
{
    /// <summary>Reads <c>conntrack -L</c>. Connections that one side has begun to close are left out: their last bytes may not have been read yet.</summary>
    public static IEnumerable<TcpFlow> Parse(string listing)
    {
        foreach (var line in listing.Split('\n'))
        {
            var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            var isEstablished = words.Contains("ESTABLISHED");
            if ((isEstablished || words.Contains("SYN_SENT"))
                && End(words, "src=", "sport=", 0) is { } client && End(words, "dst=", "dport=", 0) is { } destination && End(words, "src=", "sport=", 1) is { } backend
                && !backend.Equals(destination))
            {
                yield return new TcpFlow(client, destination, backend, isEstablished);
            }
        }
    }

    // A line has two tuples: the way there and the way back.
    private static IPEndPoint? End(string[] words, string addressKey, string portKey, int tuple)
    {
        return AddressRules.TryParse(Value(addressKey), out var address) && ushort.TryParse(Value(portKey), NumberStyles.None, CultureInfo.InvariantCulture, out var port) ? new(address, port) : null;

        string? Value(string key) => words.Where(w => w.StartsWith(key, StringComparison.Ordinal)).ElementAtOrDefault(tuple)?[key.Length..];
    }
}
