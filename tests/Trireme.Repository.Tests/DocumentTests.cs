using System.Text.RegularExpressions;

namespace Trireme.Repository.Tests;

/// <summary>What the documents say is there.</summary>
public partial class DocumentTests
{
    public static TheoryData<string> Documents() =>
        [.. Directory.EnumerateFiles(Checkout.Root, "*.md", SearchOption.TopDirectoryOnly).Concat(Checkout.Sources("docs", "*.md")).Concat(Checkout.Sources("src", "*.md")).Select(Checkout.Relative)];

    [Theory]
    [MemberData(nameof(Documents))]
    public void Every_relative_link_leads_somewhere(string document)
    {
        var file = Path.Combine(Checkout.Root, document);
        var broken = Link().Matches(File.ReadAllText(file)).Select(m => m.Groups[1].Value)
            .Where(target => !target.Contains("://", StringComparison.Ordinal) && !target.StartsWith('#'))
            .Where(target => !Path.Exists(Path.Combine(Path.GetDirectoryName(file)!, target.Split('#')[0])));

        Assert.Empty(broken);
    }

    /// <summary>Operators search the page for the error that they see, so it must quote the product exactly.</summary>
    [Fact]
    public void Every_message_on_the_troubleshooting_page_is_in_the_source()
    {
        var sources = string.Join('\n', Checkout.Sources("src").Select(File.ReadAllText));
        var page = File.ReadAllText(Path.Combine(Checkout.Root, "docs/guides/troubleshooting.md"));
        var fragments = QuotedMessage().Matches(page)
            .SelectMany(m => m.Groups[1].Value.Split('…', StringSplitOptions.TrimEntries)).ToList();

        Assert.NotEmpty(fragments);
        Assert.All(fragments, text => Assert.True(sources.Contains(text, StringComparison.Ordinal), "Not in src"));
    }

    /// <summary>The contents are the site's navigation. A folder's line stands for the pages in it.</summary>
    [Fact]
    public void Every_page_has_a_line_in_the_contents()
    {
        var docs = Path.Combine(Checkout.Root, "docs");
        var listed = File.ReadLines(Path.Combine(docs, "README.md")).Where(line => line.StartsWith("- [", StringComparison.Ordinal))
            .Select(line => Link().Match(line).Groups[1].Value).Append("README.md").ToHashSet();
        var missing = Checkout.Sources("docs", "*.md").Select(file => Path.GetRelativePath(docs, file))
            .Where(page => !listed.Contains(page) && !listed.Contains(Path.GetDirectoryName(page)!));

        Assert.Empty(missing);
    }

    [Fact]
    public void Every_command_of_the_README_exists()
    {
        var sources = string.Join('\n', Checkout.Sources("src/Trireme").Select(File.ReadAllText));
        var readme = File.ReadAllText(Path.Combine(Checkout.Root, "README.md"));
        var missing = Command().Matches(readme).Select(m => m.Groups[1].Value).Distinct()
            .Where(command => !sources.Contains($"\"{command}\"", StringComparison.Ordinal));

        Assert.Empty(missing);
    }

    /// <summary>The examples are built from the packages by an end-to-end test.</summary>
    [Theory]
    [InlineData("src/Trireme.Testing/README.md", "## Fixtures")]
    [InlineData("src/Trireme.Testing.Aspire/README.md", "# Trireme.Testing.Aspire")]
    public void Code_of_a_section_stands_in_an_example(string document, string heading)
    {
        var examples = Checkout.Sources("examples").Select(File.ReadAllText).ToList();

        Assert.All(CodeOf(document, heading), snippet => Assert.Contains(examples, example => example.Contains(snippet, StringComparison.Ordinal)));
    }

    /// <summary>It shows excerpts: a block leaves out what stands between its paragraphs, and is indented otherwise.</summary>
    [Fact]
    public void Each_paragraph_of_the_operator_in_its_README_stands_in_an_example()
    {
        var examples = Checkout.Sources("examples").Select(file => Unindented(File.ReadAllText(file))).ToList();

        Assert.All(
            CodeOf("examples/operator/README.md", "## The code").Select(Unindented),
            snippet => Assert.Contains(examples, example => snippet.Split("\n\n").All(paragraph => example.Contains(paragraph, StringComparison.Ordinal))));

        static string Unindented(string code) => string.Join('\n', code.Split('\n').Select(line => line.TrimStart()));
    }

    [Fact]
    public void Every_command_of_the_runbooks_is_given_by_an_end_to_end_test()
    {
        // Only the machines of the tutorial run systemd: there init runs that phase, the service the supervisor, and the page a reboot.
        string[] elsewhere = ["phase service", "supervisor", "reboot"];
        var tests = string.Join('\n', Checkout.Sources("tests/Trireme.EndToEnd").Select(File.ReadAllText));
        var ofPages = PageCommandTests.TakenByTests().Select(taken => Step().Match(taken.Command).Groups[1].Value);
        string[] pages =
        [
            "concepts/automation", "concepts/reconciliation", "concepts/topologies", "get-started/air-gap",
            "get-started/install", "get-started/labs", "guides/backup-restore", "guides/certificates",
            "guides/configuration", "guides/disaster-recovery", "guides/engines", "guides/etcd", "guides/fencing",
            "guides/nodes", "guides/reboots", "guides/resources", "guides/secrets-encryption", "guides/troubleshooting",
            "guides/uninstall", "guides/upgrades",
        ];
        var runbooks = pages.Select(page => File.ReadAllText(Path.Combine(Checkout.Root, "docs", $"{page}.md")));
        var missing = Step().Matches(string.Join('\n', runbooks)).Select(m => m.Groups[1].Value).Distinct().Except([.. elsewhere, .. ofPages])
            .Where(step => !tests.Contains($"\"{step.Replace(" ", "\", \"", StringComparison.Ordinal)}\"", StringComparison.Ordinal));

        Assert.Empty(missing);
    }

    /// <summary>The blocks of C# in a section, each up to where it breaks off; there must be one.</summary>
    private static List<string> CodeOf(string document, string heading)
    {
        var section = File.ReadAllText(Path.Combine(Checkout.Root, document)).Split(heading)[1].Split("\n## ")[0];
        var snippets = section.Split("```csharp\n")[1..].Select(code => code.Split("```")[0].Split("// ...")[0].TrimEnd()).ToList();
        Assert.NotEmpty(snippets);
        return snippets;
    }

    [GeneratedRegex(@"trireme(?:-NEW)? (?:lab )?((?:(?:phase|etcd|secrets-encrypt|engines|snapshot|certs|config|token|upgrade) )?[a-z][a-z-]+)")]
    private static partial Regex Step();

    [GeneratedRegex(@"^\| `([^`]+)`", RegexOptions.Multiline)]
    private static partial Regex QuotedMessage();

    [GeneratedRegex(@"\]\(([^)\s]+)\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"(?:`|\./)trireme ([a-z][a-z-]+)")]
    private static partial Regex Command();
}
