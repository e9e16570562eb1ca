using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Validation;
using Trireme.Primitives;

namespace Trireme.Proxy.Overlay;

/// <summary>When the pods of two nodes reach each other through a tunnel.</summary>
public enum OverlayMode
{
    /// <summary>When the nodes share no link that carries pod addresses, and the tunnel has been seen to work.</summary>
    Auto,

    /// <summary>Also on one link, and whether it works or not.</summary>
    Always,

    /// <summary>Not at all: routers know the routes.</summary>
    Never,
}

/// <summary>What a node that takes tunnels says of itself, in an annotation of its Node: no other node may write that.</summary>
/// <param name="Link">The network of its address.</param>
/// <param name="Insists">Whether it wants a tunnel to everybody.</param>
/// <param name="Key">Its public key; null when it has no WireGuard.</param>
internal sealed record OverlayOffer(IPNetwork Link, bool Insists, WireGuardKey? Key)
{
    public const string Annotation = "network.trireme.io/overlay";

    /// <summary>Whether it has found that its link drops pod addresses, so that neighbours need tunnels too.</summary>
    public bool LinkDropsPods { get; init; }

    /// <summary>A node's offer; null when it makes none that can be read. Words that a later version adds are passed over.</summary>
    public static OverlayOffer? Of(Node node)
    {
        if (node.Metadata.Annotations?.GetValueOrDefault(Annotation) is not { Length: <= 1024 } text)
        {
            return null;
        }

        var words = text.Split(' ').Select(w => w.Split('=', 2)).ToLookup(w => w[0], w => w[^1], StringComparer.Ordinal);
        return AddressRules.TryParseRange(words["link"].FirstOrDefault(), out var link)
            ? new(link, words["mode"].Contains("always"), WireGuardKey.Read(words["key"].FirstOrDefault())) { LinkDropsPods = words["direct"].Contains("no") }
            : null;
    }

    public override string ToString() => $"link={Link} mode={(Insists ? "always" : "auto")}{(Key is null ? "" : $" key={Key}")}{(LinkDropsPods ? " direct=no" : "")}";
}

/// <summary>A key of WireGuard: 32 bytes, written in Base64 by us, whoever gave them.</summary>
internal sealed record WireGuardKey
{
    private readonly string _text;

    private WireGuardKey(string text) => _text = text;

    /// <summary>The key in a text; null when it is none.</summary>
    public static WireGuardKey? Read(string? text)
    {
        Span<byte> bytes = stackalloc byte[32];
        return text is not null && Base64Text.TryDecode(text, bytes, out var length) && length == bytes.Length ? new(Convert.ToBase64String(bytes)) : null;
    }

    public override string ToString() => _text;
}
