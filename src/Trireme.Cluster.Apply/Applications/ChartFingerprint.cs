using System.Security.Cryptography;
using System.Text;

namespace Trireme.Cluster.Applications;

/// <summary>What an entry installs. A release's description holds it, so a manual upgrade shows.</summary>
/// <param name="Contents">Of the chart and the values files.</param>
/// <param name="Names">Of the files in a chart's directory; null for other charts.</param>
internal sealed record ChartFingerprint(string Contents, string? Names)
{
    private const int Length = 12;

    public string Description => $"trireme cluster apply {Contents} {Names}".TrimEnd();

    public static ChartFingerprint Of(ChartApplication chart)
    {
        var isLocal = Path.IsPathRooted(chart.Chart);
        var isDirectory = isLocal && Directory.Exists(chart.Chart);
        string[] chartFiles = isDirectory
            ? [.. Directory.GetFiles(chart.Chart, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)]
            : [chart.Chart];
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.UTF8.GetBytes(isLocal ? "" : $"{chart.Repository} {chart.Chart} {chart.Version}"));
        foreach (var file in isLocal ? chartFiles.Concat(chart.Values) : chart.Values)
        {
            hash.AppendData(SHA256.HashData(File.ReadAllBytes(file)));
        }

        var contents = Convert.ToHexStringLower(hash.GetHashAndReset(), 0, Length);
        if (!isDirectory)
        {
            return new(contents, null);
        }

        var names = string.Join('\0', chartFiles.Select(file => Path.GetRelativePath(chart.Chart, file)));
        return new(contents, Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(names)), 0, Length));
    }

    /// <summary>0.4.0 recorded no names. Its releases must not all be upgraded for that.</summary>
    public bool Matches(HelmRelease release) =>
        release.Description == Description || release.Description == (this with { Names = null }).Description;
}
