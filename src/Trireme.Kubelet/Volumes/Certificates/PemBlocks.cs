using System.Security.Cryptography;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes.Certificates;

internal static class PemBlocks
{
    /// <summary>Each block in canonical form, without the text between blocks, which some TLS libraries reject.</summary>
    public static List<string> Of(ReadOnlySpan<char> text)
    {
        var blocks = new List<string>();
        while (PemEncoding.TryFind(text, out var found))
        {
            blocks.Add(
                PemEncoding.WriteString(text[found.Label], Base64Text.Decode(text[found.Base64Data].ToString())) + "\n"
            );
            text = text[found.Location.End..];
        }

        return blocks;
    }
}
