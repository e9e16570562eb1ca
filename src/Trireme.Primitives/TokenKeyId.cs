using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text.Json;

namespace Trireme.Primitives;

/// <summary>The name of a key that signs tokens (<c>kid</c>, RFC 7515, 4.1.4): the SHA-256 of its public part, so that every machine names it alike.</summary>
public static class TokenKeyId
{
    /// <summary>Of a public key in DER form (SubjectPublicKeyInfo).</summary>
    public static string OfKey(ReadOnlySpan<byte> publicKey) => Base64Url.EncodeToString(SHA256.HashData(publicKey));

    /// <summary>Of the first public key of a PEM text; null when it has none.</summary>
    public static string? OfPem(string pem) => PemEncoding.TryFind(pem, out var fields) ? OfKey(Base64Text.Decode(pem[fields.Base64Data])) : null;

    /// <summary>Of the first public key of a PEM file; null when it has none or cannot be read.</summary>
    public static string? OfFirstIn(string path)
    {
        try
        {
            return File.Exists(path) ? OfPem(File.ReadAllText(path)) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>The key that a token says it is signed by, unverified; null when it is no JSON Web Token, or names none.</summary>
    public static string? OfToken(string token)
    {
        try
        {
            using var header = JsonDocument.Parse(Base64Url.DecodeFromChars(token.Split('.')[0]));
            return header.RootElement.TryGetProperty("kid", out var id) ? id.GetString() : null;
        }
        catch (Exception e) when (e is FormatException or JsonException or InvalidOperationException)
        {
            return null;
        }
    }
}
