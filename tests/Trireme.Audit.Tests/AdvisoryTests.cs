using Trireme.Audit.Checking;
using Trireme.Audit.Machines;

namespace Trireme.Audit.Tests;

public sealed class AdvisoryTests
{
    private const string Bundled = """
        Pod/etcd: {spec: {containers: [{name: c, image: "etcd:3.5.30-0"}]}}
        Node/*: {status: {nodeInfo: {containerRuntimeVersion: "containerd://2.1.9+unknown"}}}
        """;

    [Fact]
    public async Task Flaws_of_the_runtime_and_the_engines_are_named_once_and_are_no_findings()
    {
        await using var cluster = new ExampleCluster(Bundled);
        var inventory = await cluster.ReadAsync() with { Runtime = ".NET 10.0.12" };

        var report = CheckReport.Of(inventory, new());

        Assert.Single(report.Advisories, line =>
            line.StartsWith(".NET 10.0.12", StringComparison.Ordinal)
            && line.Contains("(CVE-2026-88092). Fixed in 10.0.13", StringComparison.Ordinal)
        );
        Assert.Single(report.Advisories, line =>
            line.Contains("(CVE-2026-95838). Fixed in 2.2.8", StringComparison.Ordinal)
        );
        Assert.Contains(report.Advisories, line => line.StartsWith("etcd 3.5.30", StringComparison.Ordinal));
        Assert.Empty(report.Findings);
        Assert.Empty(CheckReport.Of(inventory, new() { Namespace = "default" }).Advisories);
    }

    [Theory]
    [InlineData(".NET 10.0.15", "containerd://2.3.7")]
    [InlineData("go1.25.3", "cri-o://1.0.0")]
    public async Task Fixed_versions_and_other_programs_have_none(string runtime, string containerRuntime)
    {
        await using var cluster = new ExampleCluster(
            Bundled
                .Replace("3.5.30", "3.6.15", StringComparison.Ordinal)
                .Replace("containerd://2.1.9", containerRuntime, StringComparison.Ordinal)
        );

        Assert.Empty(CheckReport.Of(await cluster.ReadAsync() with { Runtime = runtime }, new()).Advisories);
    }

    [Theory]
    [InlineData("3.5.27", true)]
    [InlineData("3.5.28", false)]
    public async Task An_etcd_that_may_serve_stale_reads_is_named(string version, bool isAffected)
    {
        await using var cluster = new ExampleCluster(Bundled.Replace("3.5.30", version, StringComparison.Ordinal));

        var advisories = CheckReport.Of(await cluster.ReadAsync(), new()).Advisories;

        Assert.Equal(isAffected, advisories.Any(line => line.Contains("old data", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task The_runtime_is_the_one_that_the_server_reports()
    {
        await using var cluster = new ExampleCluster();

        Assert.StartsWith($".NET {Environment.Version}", (await cluster.ReadAsync()).Runtime, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("1.6.39", "2.0.12")]
    [InlineData("2.0.12", null)]
    [InlineData("2.1.9", "2.2.8")]
    [InlineData("2.2.8", null)]
    [InlineData("2.3.0", null)]
    public void A_minor_version_that_was_never_fixed_stays_affected(string version, string? fix)
    {
        var defect = new EngineDefect("it may happen", "https://example.org", new(2, 0, 12), new(2, 2, 8));

        Assert.Equal(fix, defect.FixFor(Version.Parse(version))?.ToString());
    }
}
