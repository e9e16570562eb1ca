using System.Globalization;

namespace Trireme.ApiServer.Requests;

/// <summary>One entry of an Accept header, with the parameters by which Kubernetes names the kind that is wanted.</summary>
internal readonly ref struct MediaRange
{
    public MediaRange(ReadOnlySpan<char> text)
    {
        var isFirst = true;
        foreach (var range in text.Split(';'))
        {
            var part = text[range].Trim();
            if (isFirst)
            {
                Type = part;
                isFirst = false;
            }
            else if (part.StartsWith("as=", StringComparison.Ordinal))
            {
                Kind = part[3..];
            }
            else if (part.StartsWith("g=", StringComparison.Ordinal))
            {
                Group = part[2..];
            }
            else if (part.StartsWith("v=", StringComparison.Ordinal))
            {
                Version = part[2..];
            }
            else if (part.StartsWith("q=", StringComparison.Ordinal))
            {
                Rank = (float.TryParse(part[2..], CultureInfo.InvariantCulture, out var given) && given > 0 ? given : 0, false);
            }
        }

        Rank = (Rank.Quality, !IsWildcard);
    }

    public ReadOnlySpan<char> Type { get; }

    public ReadOnlySpan<char> Kind { get; }

    public ReadOnlySpan<char> Group { get; }

    public ReadOnlySpan<char> Version { get; }

    public bool IsWildcard => Type is "application/*" or "*/*";

    /// <summary>The higher quality wins, then the type that is named; of equals the one that came first.</summary>
    public (float Quality, bool IsNamed) Rank { get; } = (1, false);
}
