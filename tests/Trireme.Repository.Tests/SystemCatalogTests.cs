namespace Trireme.Repository.Tests;

/// <summary>The real system tests, as far as they can be checked without running them.</summary>
public sealed class SystemCatalogTests : IDisposable
{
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
}
