using System.Text.RegularExpressions;

namespace Trireme.Cluster.Engines;

/// <summary>Reads the version of a program out of what packages and programs say.</summary>
internal static partial class PackageVersion
{
    /// <summary>The first version of three numbers in a text: of a package (<c>1:2.1.9+ds1-5</c>) or of what a program answers to <c>--version</c>.</summary>
    public static Version? Upstream(string text) => ThreeNumbers().Match(text) is { Success: true } match ? Version.Parse(match.Value) : null;

    [GeneratedRegex(@"(?<![\d.])\d{1,6}\.\d{1,6}\.\d{1,6}(?![\d.])")]
    private static partial Regex ThreeNumbers();
}
