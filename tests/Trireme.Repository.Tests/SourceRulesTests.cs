using System.Globalization;
using System.Text.RegularExpressions;

namespace Trireme.Repository.Tests;

/// <summary>House rules that no analyzer knows.</summary>
public partial class SourceRulesTests
{
    [Fact]
    public void Nothing_is_promised_and_left_out()
    {
        var left = Checkout.Sources("src")
            .SelectMany(file => File.ReadLines(file).Select((line, i) => (file, line, i)))
            .Where(l => Unfinished().IsMatch(l.line))
            .Select(l => $"{Checkout.Relative(l.file)}:{l.i + 1}: {l.line.Trim()}");

        Assert.Empty(left);
    }

    [Fact]
    public void No_test_is_skipped()
    {
        var skipped = Checkout.Sources("tests").Where(f => Skipped().IsMatch(File.ReadAllText(f))).Select(Checkout.Relative);

        Assert.Empty(skipped);
    }

    [Fact]
    public void A_file_has_the_namespace_of_its_folder()
    {
        var wrong = new List<string>();
        foreach (var file in Checkout.Sources("src"))
        {
            var match = NamespaceLine().Match(File.ReadAllText(file));
            var parts = Checkout.Relative(file).Split('/');
            var folder = string.Join('.', parts[2..^1].Prepend(Checkout.NamespaceOf(parts[1])));
            if (match.Success && match.Groups[1].Value != folder)
            {
                wrong.Add($"{Checkout.Relative(file)}: {match.Groups[1].Value}");
            }
        }

        Assert.Empty(wrong);
    }

    /// <summary>Tenants and nodes write the objects that these read: what belongs into a URL is an address, a number and escaped parts, put together by <see cref="UriBuilder"/>.</summary>
    [Theory]
    [InlineData("Trireme.ApiServer")]
    [InlineData("Trireme.Controllers")]
    [InlineData("Trireme.Dns")]
    [InlineData("Trireme.Ingress")]
    [InlineData("Trireme.Kubelet")]
    [InlineData("Trireme.Proxy")]
    [InlineData("Trireme.Scheduler")]
    public void No_url_is_put_together_from_text(string project)
    {
        var lines = Checkout.Sources("src/" + project)
            .SelectMany(file => File.ReadLines(file).Select((line, i) => (file, line, i)))
            .Where(l => UrlOfText().IsMatch(l.line))
            .Select(l => $"{Checkout.Relative(l.file)}:{l.i + 1}: {l.line.Trim()}");

        Assert.Empty(lines);
    }

    [Fact]
    public void Whoever_judges_a_peers_certificate_itself_has_it_judged_offline_before()
    {
        // .NET builds the chain first, and fetches what the certificate names, if nobody says otherwise.
        var online = Checkout.Sources("src")
            .Select(file => (File: file, Text: File.ReadAllText(file)))
            .Where(f => f.Text.Contains("RemoteCertificateValidationCallback", StringComparison.Ordinal) || f.Text.Contains("ClientCertificateMode.", StringComparison.Ordinal))
            .Where(f => !f.Text.Contains("CertificateChainPolicy = OfflineChain.", StringComparison.Ordinal))
            .Select(f => Checkout.Relative(f.File));

        Assert.Empty(online);
    }

    [Fact]
    public void Every_moment_that_is_declared_is_reached_in_one_file()
    {
        var sources = Checkout.Sources("src").Select(File.ReadAllText).ToList();
        var declared = sources.Single(s => s.Contains("enum Moment ", StringComparison.Ordinal)).Split('{', '}')[1]
            .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).Select(member => member.Split(' ')[0]).ToList();

        Assert.NotEmpty(declared);
        Assert.All(declared, moment => Assert.Single(sources, s => s.Contains($"Failpoints.Reach(Moment.{moment}", StringComparison.Ordinal)));
    }

    /// <summary>A fact that stands twice is changed once.</summary>
    [Theory]
    [InlineData("\"10.96.0.0/16\"", "ClusterDefaults.cs")]
    [InlineData("\"10.201.0.0/16\"", "ClusterDefaults.cs")]
    [InlineData("\"cluster.local\"", "ClusterDefaults.cs")]
    [InlineData("\"topology.kubernetes.io/zone\"", "WellKnownLabels.cs")]
    [InlineData("\"kubernetes.io/service-name\"", "WellKnownLabels.cs")]
    [InlineData("\"node.kubernetes.io/not-ready\"", "WellKnownTaints.cs")]
    [InlineData("\"kubectl.kubernetes.io/last-applied-configuration\"", "WellKnownAnnotations.cs")]
    [InlineData("\"kubernetes.io/kubelet-serving\"", "WellKnownSigners.cs")]
    [InlineData("\"bootstrap.kubernetes.io/token\"", "WellKnownSecretTypes.cs")]
    [InlineData("\"system:node:\"", "WellKnownUsers.cs")]
    [InlineData("10250", "Ports.cs")]
    [InlineData("10248", "Ports.cs")]
    [InlineData("10256", "Ports.cs")]
    [InlineData("10257", "Ports.cs")]
    [InlineData("10259", "Ports.cs")]
    [InlineData(" 6443", "Ports.cs")]
    [InlineData("\"libc\"", "Libc.cs")]
    [InlineData("Math.Pow(2", "")] // pauses grow in Backoff
    [InlineData("/0.1.0", "")]
    [InlineData("\"1.36", "ProductVersion.cs")]
    [InlineData("v1.36", "")]
    public void A_fact_is_stated_once(string fact, string place)
    {
        // Texts in JSON that a cluster is given, and examples in comments, are no statements.
        var stated = Checkout.Sources("src")
            .Where(f => File.ReadLines(f).Any(l => l.Contains(fact, StringComparison.Ordinal) && !l.TrimStart().StartsWith("//", StringComparison.Ordinal) && !l.TrimStart().StartsWith('{')))
            .Select(f => Path.GetFileName(f));

        Assert.Equal(place.Length == 0 ? [] : [place], stated);
    }

    /// <summary>Who takes the system's clock himself cannot be tested with another. The model of the store, which no program runs, has it as a default.</summary>
    [Fact]
    public void Only_who_wires_the_components_chooses_the_clock()
    {
        var choosers = Checkout.Sources("src")
            .Where(f => Checkout.Relative(f).Split('/')[1] is not ("Trireme" or "Trireme.Testing") && File.ReadAllText(f).Contains("TimeProvider.System", StringComparison.Ordinal))
            .Select(f => Path.GetFileName(f));

        Assert.Empty(choosers.Except(["InMemoryStore.cs"]));
    }

    /// <summary>A message stands where it is said.</summary>
    [Fact]
    public void There_is_one_way_to_log() =>
        Assert.Empty(Checkout.Sources("src").Where(f => File.ReadAllText(f).Contains("LoggerMessage", StringComparison.Ordinal)).Select(Checkout.Relative));

    /// <summary>No analyzer holds this one. Long texts stay in one piece, so that a message can be searched for.</summary>
    [Fact]
    public void No_line_is_longer_than_the_editor_is_told()
    {
        var longest = int.Parse(File.ReadAllText(Path.Combine(Checkout.Root, ".editorconfig")).Split("max_line_length = ")[1].Split('\n')[0], CultureInfo.InvariantCulture);
        var lines = Checkout.Sources("src")
            .SelectMany(file => LongText().Replace(File.ReadAllText(file), "\n").Split('\n').Where(l => l.Length > longest).Select(l => $"{Checkout.Relative(file)}: {l.Trim()}"));

        Assert.Empty(lines);
    }

    [Fact]
    public void No_room_is_called_helpers()
    {
        var vague = Checkout.Sources("src").Select(f => Path.GetDirectoryName(Checkout.Relative(f))!)
            .Where(d => d.Split('/').Any(p => p is "Helpers" or "Utils" or "Utilities" or "Common" or "Misc"))
            .Distinct();

        Assert.Empty(vague);
    }

    [GeneratedRegex(@"NotImplementedException|\bTODO\b|\bFIXME\b|\bHACK\b")]
    private static partial Regex Unfinished();

    [GeneratedRegex(@"(new Uri|Uri\.TryCreate|ForAddress)\((string\.Create\([^$]*)?\$""|new Uri\([^)]*"" \+")]
    private static partial Regex UrlOfText();

    [GeneratedRegex("\"{3}[\\s\\S]*?\"{3}|\".{150,}[^\"]\"(?!\")")]
    private static partial Regex LongText();

    // Written so that the rule does not find itself.
    [GeneratedRegex("""S[k]ip\s*=\s*"|\[I[g]nore""")]
    private static partial Regex Skipped();

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceLine();
}
