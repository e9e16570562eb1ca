namespace Trireme.Storage;

/// <summary>Where copies of deleted objects are: <see cref="Prefix"/>, the object's key, and a suffix.</summary>
/// <remarks>
/// They are outside of <c>/</c>, so API servers do not watch them, and the key rotation of an earlier release does not
/// rewrite them in plaintext.
/// </remarks>
public static class TrashKeys
{
    public const string Prefix = "trireme/trash";

    /// <summary>The part of a key that says how its value is encrypted.</summary>
    internal static ReadOnlySpan<char> Original(string key) =>
        key.AsSpan(key.StartsWith(Prefix, StringComparison.Ordinal) ? Prefix.Length : 0);
}
