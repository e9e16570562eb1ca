namespace Trireme.Repository.Tests;

/// <summary>tests/system/run, over a catalog of tests that misbehave.</summary>
public sealed class SystemRunnerTests : IDisposable
{
    private const string Results = "artifacts/test-results/system/*";
    private const string Catalog = """
        catalog() {
          printf '%s\n' 'good 2 bash | Passes' 'bad 2 | Fails' 'needy 2 absent-program | Cannot run' \
            'hangs 2 | Never ends' 'stubborn 2 binary | Ignores signals' 'leaves 2 binary | Leaves its lab'
        }
        run_good() { true; }
        run_bad() { echo evidence; false | cat; true; }
        run_needy() { true; }
        run_hangs() { sleep 170; }
        run_leaves() { mkdir -p "labs/$lab"; echo "$binary"; }
        run_stubborn() { run_leaves; trap '' TERM; set -m; sleep 170 & echo $! > child; kill -TERM $PPID; wait; }
        """;

    private readonly SystemTestSandbox _sandbox = new();

    public SystemRunnerTests()
    {
        _sandbox.WriteScript("tests/system/catalog.sh", Catalog);
        _sandbox.WriteScript("binary", "[ $1 = down ] && rmdir labs/$3");
        _sandbox.WriteScript("eng/install", "true");
        _sandbox.WriteScript("eng/engines", "true");
        _sandbox.WriteScript("eng/publish", "false");
    }

    [Theory]
    [InlineData("good", 0, "1 passed, 0 failed, 0 skipped", "good\tpassed")]
    [InlineData("bad good", 1, "1 passed, 1 failed, 0 skipped", "bad\tfailed\texit code 1")]
    [InlineData("needy good", 3, "1 passed, 0 failed, 1 skipped", "needy\tskipped\tmissing: absent-program")]
    [InlineData("--time-limit 1 hangs", 1, "0 passed, 1 failed, 0 skipped", "hangs\tfailed\ttimed out after 1 s")]
    [InlineData("leaves", 1, "0 passed, 1 failed, 0 skipped", "the build failed")]
    [InlineData("--binary /bin/false leaves", 1, "0 passed, 1 failed, 0 skipped", "was not removed")]
    public async Task Each_result_is_counted_and_recorded(string arguments, int exitCode, string summary, string row)
    {
        var output = await _sandbox.OutputOfAsync($"tests/system/run {arguments}", exitCode);
        var rows = await _sandbox.OutputOfAsync($"cut -f1,2,4 {Results}/results.tsv");

        Assert.Equal(summary, output.Split('\n')[^1]);
        Assert.Contains(row, rows, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_later_run_keeps_the_earlier_log()
    {
        await _sandbox.OutputOfAsync("tests/system/run bad; tests/system/run bad", expectedExitCode: 1);

        Assert.Equal("evidence\nevidence", await _sandbox.OutputOfAsync($"cat {Results}/bad.log"));
    }

    [Fact]
    public async Task The_native_binary_is_built_once_by_default()
    {
        _sandbox.WriteScript("eng/publish", "echo $* >> builds; install -D binary artifacts/native/trireme");

        await _sandbox.OutputOfAsync("tests/system/run leaves leaves");

        Assert.Equal("--native --if-outdated", await _sandbox.OutputOfAsync("cat builds"));
        Assert.Empty(await _sandbox.OutputOfAsync("ls labs"));
    }

    [Fact]
    public async Task An_interrupt_leaves_no_process_or_lab_and_skips_the_rest()
    {
        const string Command = "CLEANUP_SECONDS=0 tests/system/run --binary binary stubborn good";
        var output = await _sandbox.OutputOfAsync(Command, expectedExitCode: 130);

        Assert.EndsWith("0 passed, 1 failed, 1 skipped", output, StringComparison.Ordinal);
        Assert.Empty(await _sandbox.OutputOfAsync("ls labs"));
        await _sandbox.OutputOfAsync("source tests/system/lib.sh; within 60 lacks \"^ *$(< child) [^Z]\" ps -eo pid,s");
    }

    [Theory]
    [InlineData("good typo")]
    [InlineData("''")]
    [InlineData("--binary binary")]
    [InlineData("--binary absent good")]
    [InlineData("good --time-limit")]
    public async Task Invalid_arguments_run_nothing(string arguments)
    {
        var output = await _sandbox.OutputOfAsync($"tests/system/run {arguments}", expectedExitCode: 2);

        Assert.StartsWith("run: ", output, StringComparison.Ordinal);
    }

    public void Dispose() => _sandbox.Dispose();
}
