namespace Trireme.Repository.Tests;

/// <summary>The real system tests, as far as they can be checked without running them.</summary>
public sealed class SystemCatalogTests : IDisposable
{
    private const string RunConformance = "mirror_images() { true; }; CONFORMANCE_IMAGES=images.tar run_conformance";

    private readonly SystemTestSandbox _sandbox = new();

    public static TheoryData<string> Scripts() =>
        [
            .. new DirectoryInfo(Path.Combine(Checkout.Root, "tests/system"))
                .EnumerateFiles()
                .Where(file => file.Extension.Length == 0 && file.Name != "run")
                .Select(file => file.Name),
        ];

    [Theory]
    [MemberData(nameof(Scripts))]
    public async Task A_script_is_valid_and_in_the_catalog_and_starts_through_its_link(string script)
    {
        await _sandbox.OutputOfAsync($"bash -n tests/system/{script}");
        await _sandbox.OutputOfAsync($"grep -F '$system/{script}' tests/system/catalog.sh");
        var help = await _sandbox.OutputOfAsync($"'{Checkout.Root}/eng/{script}' --help");

        Assert.Contains($"tests/system/{script}", help, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_listed_tests_are_those_with_a_function()
    {
        var listed = await SystemTestSandbox.ListTestsAsync();
        var functions = await _sandbox.OutputOfAsync("source tests/system/catalog.sh; compgen -A function run_");

        Assert.Equivalent(listed.Select(name => $"run_{name}").ToArray(), functions.Split('\n'), strict: true);
    }

    [Fact]
    public async Task A_test_uses_the_binary_exactly_if_it_needs_it()
    {
        const string Mismatches = """
            source tests/system/catalog.sh
            while read -r name needs; do
              grep -qE '\$\{?binary|trireme up|test_shard' <<< "$(declare -f "run_$name")"; uses=$?
              [[ " ${needs%%|*}" =~ \ (binary|lab)\  ]]; [ $? = $uses ] || echo "$name"
            done < <(catalog)
            """;

        Assert.Empty(await _sandbox.OutputOfAsync(Mismatches));
    }

    [Fact]
    public async Task A_shard_runs_on_the_binary_and_reports_the_figure_of_the_README_even_if_it_fails()
    {
        _sandbox.WriteScript(
            "test",
            """
            echo "$TRIREME_BINARY $*"
            echo '| power cut of the leading machine | 2.5 | 2.6 | 0 | 7 |' > artifacts/test-results/api-downtime.md
            false
            """
        );

        Assert.Equal("./given --shard main", await RunFunctionAsync("run_shard-main", expectedExitCode: 1));
        Assert.Equal(
            $"| power cut of the leading machine | 2.5 | 2.6 | 0 | 7 |\n| {ReadmeRow("ha-guarantees")} | 2.5 s |",
            await _sandbox.OutputOfAsync("cat summary")
        );
    }

    [Theory]
    [InlineData("3 | 0 | 0", "3 of 3", 0)]
    [InlineData("2 | 0 | 1", "2 of 3", 1)]
    [InlineData("0 | 0 | 0", "0 of 0", 1)]
    public async Task Conformance_passes_only_if_all_its_tests_did(string counts, string figure, int exitCode)
    {
        _sandbox.WriteScript("given", "[ $1 != version ] || echo Kubernetes v1.36.3");
        _sandbox.WriteScript("artifacts/tools/e2e.test", "echo v1.36.2");
        _sandbox.WriteScript("artifacts/tools/ginkgo", "true");
        _sandbox.WriteScript("artifacts/tools/dotnet", $"echo '| all | {counts} |'");
        _sandbox.Write("docs/test-results/conformance.md", "Earlier");

        await RunFunctionAsync(RunConformance, exitCode);

        Assert.Equal(
            $"| {ReadmeRow("conformance")} | {figure} pass |\n| all | {counts} |",
            await _sandbox.OutputOfAsync("cat summary docs/test-results/conformance.md")
        );
    }

    [Fact]
    public async Task Conformance_refuses_the_suite_of_another_release()
    {
        _sandbox.WriteScript("given", "[ $1 != version ] || echo Kubernetes v1.36.3");
        _sandbox.WriteScript("artifacts/tools/e2e.test", "echo v1.35.0");

        var output = await RunFunctionAsync(RunConformance, expectedExitCode: 1);

        Assert.Contains("with '^v1.36.' in its output", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_qualification_of_applications_starts_without_earlier_results()
    {
        _sandbox.Write("artifacts/test-results/applications/results.jsonl", "earlier");
        _sandbox.WriteScript(
            "tests/system/applications-test",
            """echo new >> "${RESULTS:-artifacts/test-results/applications/results.jsonl}"; cat "$RESULTS" """
        );

        Assert.Equal("new\nnew", await RunFunctionAsync("run_applications; run_applications", expectedExitCode: 0));
    }

    [Theory]
    [InlineData("apply-test")]
    [InlineData("monitoring-test")]
    [InlineData("replacements-test")]
    [InlineData("settings-test")]
    [InlineData("storage-lifecycle")]
    public async Task An_unknown_step_is_refused_before_any_work(string script)
    {
        var output = await _sandbox.OutputOfAsync($"tests/system/{script} /bin/false lab typo", expectedExitCode: 2);

        Assert.StartsWith($"{script}: unknown ", output, StringComparison.Ordinal);
    }

    public void Dispose() => _sandbox.Dispose();

    /// <summary>The first cell of the README's figure that links to a page of results, without the link.</summary>
    internal static string ReadmeRow(string page) =>
        File.ReadLines(Path.Combine(Checkout.Root, "README.md"))
            .Where(line => line.StartsWith("| [", StringComparison.Ordinal))
            .Select(line => line.Split(" | ")[0]["| [".Length..].Split($"](docs/test-results/{page}.md)"))
            .Where(parts => parts.Length == 2)
            .Select(parts => parts[0] + parts[1])
            .Single();

    private Task<string> RunFunctionAsync(string call, int expectedExitCode) =>
        _sandbox.OutputOfAsync(
            $"""
            set -eu; source tests/system/lib.sh; source tests/system/catalog.sh
            mkdir -p artifacts/test-results; binary=./given lab=lab work=. mode=qualify; {call}
            """,
            expectedExitCode
        );
}
