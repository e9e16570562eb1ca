using System.Text.RegularExpressions;

namespace Trireme.Repository.Tests;

/// <summary>docs/guides/metrics.md names the metrics that there are, and no others.</summary>
public partial class MetricsPageTests
{
    [Fact]
    public void The_page_of_metrics_names_each_that_is_made()
    {
        var made = Checkout.Sources("src").SelectMany(f => Making().Matches(File.ReadAllText(f))).Select(m => m.Groups[1].Value).Distinct().Order(StringComparer.Ordinal);
        var named = Row().Matches(File.ReadAllText(Path.Combine(Checkout.Root, "docs/guides/metrics.md"))).Select(m => m.Groups[1].Value).Distinct().Order(StringComparer.Ordinal);

        Assert.Equal(made, named);
    }

    [GeneratedRegex("""(?:\.Counter|\.Gauge|\.Total|\.Histogram|CreateCounter<long>|CreateHistogram<double>|\bFamily|\bNetwork)\(\s*(?:text,\s*)?"([a-z][a-z0-9_]+)",""")]
    private static partial Regex Making();

    [GeneratedRegex("^\\| `([a-z0-9_]+)` \\|", RegexOptions.Multiline)]
    private static partial Regex Row();
}
