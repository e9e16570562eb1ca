using System.Globalization;
using System.Text.RegularExpressions;

namespace Trireme.Audit.Machines;

/// <summary>Samples in Prometheus' text format.</summary>
public sealed partial class MetricsText(string text)
{
    /// <summary>The values of a metric, each with that of one label (empty where it has none).</summary>
    public IEnumerable<(string Label, double Value)> Samples(string name, string label = "")
    {
        // etcd's page has thousands of lines, of which only these are copied.
        for (var at = text.IndexOf(name, StringComparison.Ordinal); at >= 0; at = text.IndexOf(name, at + 1, StringComparison.Ordinal))
        {
            var line = text.AsSpan(at).IndexOfAny('\r', '\n') is >= 0 and var length ? text.Substring(at, length) : text[at..];
            if ((at == 0 || text[at - 1] == '\n') && Sample().Match(line) is { Success: true, Groups: var parts } && parts[1].Value == name
                && double.TryParse(parts[4].Value, CultureInfo.InvariantCulture, out var value))
            {
                yield return (parts[2].Captures.Zip(parts[3].Captures).FirstOrDefault(p => p.First.Value == label).Second?.Value ?? "", value);
            }
        }
    }

    /// <summary>The sum over all labels; 0 when the metric is not there.</summary>
    public double Sum(string name) => Samples(name).Sum(s => s.Value);

    /// <summary>The largest bound of a histogram that more than a hundredth exceed; 0 for fewer than 200 observations, of which that says nothing.</summary>
    public double SlowestHundredth(string name) => Sum(name + "_count") is >= 200 and var all
        ? Samples(name + "_bucket", "le").GroupBy(s => s.Label, s => s.Value).Where(bucket => bucket.Sum() < all * 0.99)
            .Select(bucket => double.TryParse(bucket.Key, CultureInfo.InvariantCulture, out var bound) ? bound : 0).DefaultIfEmpty().Max()
        : 0;

    [GeneratedRegex("""^([\w:]+)(?:\{(?:(\w+)="((?:[^"\\]|\\.)*)",?)*\})? (\S+)""")]
    private static partial Regex Sample();
}
