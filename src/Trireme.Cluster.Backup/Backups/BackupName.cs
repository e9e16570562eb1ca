using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Trireme.Cluster.Backups;

/// <summary>The name of a backup: <c>SERIES-TIME</c>.</summary>
/// <param name="Series">Identifies one image or subvolume of one Ceph cluster. A restored copy has another.</param>
/// <param name="Taken">In whole seconds.</param>
public sealed record BackupName(string Series, DateTimeOffset Taken)
{
    internal const string SnapshotPrefix = "backup-";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";
    private const int SeriesLength = 16;

    /// <summary>Null if the text is not such a name.</summary>
    public static BackupName? Parse(string text) =>
        text.Split('-') is [{ Length: SeriesLength } series, var time]
        && series.All(char.IsAsciiHexDigitLower)
        && DateTimeOffset.TryParseExact(
            time,
            TimeFormat,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var taken
        )
            ? new(series, taken)
            : null;

    public override string ToString() =>
        $"{Series}-{Taken.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture)}";

    internal static string SeriesOf(string identity) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)))[..SeriesLength];
}
