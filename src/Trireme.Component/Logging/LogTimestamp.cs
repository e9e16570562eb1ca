using System.Globalization;
using System.Text.RegularExpressions;

namespace Trireme.Component.Logging;

/// <summary>Reads the timestamps of Trireme, etcd, containerd, Ceph, BIRD, keepalived and the audit log.</summary>
public static partial class LogTimestamp
{
    private const DateTimeStyles Styles = DateTimeStyles.AssumeLocal | DateTimeStyles.AllowInnerWhite;

    /// <summary>Null for a line without one, such as a line of a stack trace.</summary>
    public static DateTimeOffset? Of(string line)
    {
        var culture = CultureInfo.InvariantCulture;
        if (Iso().Match(line) is { Success: true } iso)
        {
            return DateTimeOffset.TryParse(iso.Groups[1].ValueSpan, culture, Styles, out var time) ? time : null;
        }

        var text = Ctime().Match(line).Groups[1].Value;
        return DateTimeOffset.TryParseExact(text, "MMM d HH:mm:ss yyyy", culture, Styles, out var local) ? local : null;
    }

    [GeneratedRegex(
        """^(?:time="|bird: |\{.*?"(?:ts|time|stageTimestamp)":")?"""
            + @"(\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:?\d\d)?)"
    )]
    private static partial Regex Iso();

    [GeneratedRegex(@"^[A-Z][a-z]{2} ([A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4}):")]
    private static partial Regex Ctime();
}
