namespace Trireme.Repository.Tests;

/// <summary>tests/system/run --qualify, in a repository with a small catalog whose builds are scripts.</summary>
public sealed class QualificationTests : IAsyncLifetime
{
    private const string Qualify = "tests/system/run --qualify";
    private const string Record = "tests/qualification.jsonl";
    private const string Page = "docs/test-results/qualification.md";
    private const string CommitChange = "echo changed >> src/code; git commit -qm change src";

    // A step fails while the file fail-NAME exists, and stops the runner while stop-NAME does.
    private const string Catalog = """
        catalog() {
          printf '%s\n' 'projects 2 | Compiles' 'shard-main 2 binary | Runs' 'speed 2 binary | Measures'
          [ ! -e needy ] || echo 'suite 2 binary $SUITE_IMAGES | Needs images'
          [ ! -e mixed ] || echo 'mixed 2 binary sources | Compiles and runs'
        }
        step() {
          echo "$1 $("$binary" --version | cut -d+ -f1)${TEST_SIZE:-}" >> ran
          [ ! -e "stop-$1" ] || { kill -TERM $PPID; sleep 170; }
          [ ! -e "hook-$1" ] || source "hook-$1"
          [ ! -e "fail-$1" ]
        }
        run_projects() { step projects; }
        run_shard-main() { step shard-main; }
        run_speed() { echo "| A failover | 12 s |" > "$work/summary"; step speed; }
        run_suite() { step suite; }
        run_mixed() { step mixed; }
        """;

    private readonly SystemTestSandbox _sandbox = new();

    public async ValueTask InitializeAsync()
    {
        _sandbox.WriteScript("tests/system/catalog.sh", Catalog);
        _sandbox.WriteScript("eng/install", "true");
        _sandbox.WriteScript("eng/engines", "true");
        _sandbox.WriteScript(
            "eng/publish",
            """
            printf '#!/bin/sh\necho 0.5.%s+%s\n' $(git rev-list --count HEAD) $(git rev-parse HEAD) > built
            install -D built artifacts/native/trireme
            """
        );
        _sandbox.Write("src/code", "first");
        _sandbox.Write("tests/shards.txt", "shard main\n  tests Folder.LabTests.One_method");
        _sandbox.Write("tests/Trireme.EndToEnd/Folder/LabTests.cs", "public class LabTests;");
        _sandbox.Write("tests/Trireme.Unit.Tests/UnitTests.cs", "public class UnitTests;");
        _sandbox.Write(
            "README.md",
            "<!-- figures: speed -->\n| What | Time | Build |\n|---|---|---|\n| A [failover](a.md) | 99 s | 0.3.0 |"
        );
        _sandbox.Write(
            "docs/test-results/support-matrix.md",
            """
            | Unit | Automated | `UnitTests` | |
            | Lab | Automated | `LabTests` | |
            | Both | Automated | `LabTests`, `speed` | |
            | Other | Tried | | |
            """
        );
        await RunAsync("git init -q; git add .; git commit -qm first");
    }

    public ValueTask DisposeAsync()
    {
        _sandbox.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task One_build_runs_every_step_even_if_the_checkout_builds_another_meanwhile()
    {
        _sandbox.Write("hook-projects", "echo 'echo other' > artifacts/native/trireme");

        Assert.EndsWith("3 passed, 0 aided, 0 failed, 0 not run", await RunAsync(Qualify), StringComparison.Ordinal);

        var build = await RunAsync("echo 0.5.1 $(git rev-parse HEAD) $(sha256sum < built | cut -c1-64)");
        Assert.Equal("projects 0.5.1\nshard-main 0.5.1\nspeed 0.5.1", await RunAsync("cat ran"));
        Assert.Equal(
            $"projects source {build}\nshard-main binary {build}\nspeed binary {build}",
            await RecordedAsync(".step, .subject, .version, .commit, .sha256")
        );
        Assert.Equal("Tested Tested Tested Tried", await StatusesAsync());
        Assert.Equal(
            "| A [failover](a.md) | 12 s | [0.5.1](docs/test-results/qualification.md) |",
            await FigureAsync()
        );
        await RunAsync("tests/system/run --check-pages");
    }

    [Fact]
    public async Task A_stopped_run_resumes_with_its_binary_at_the_interrupted_step()
    {
        await RunAsync($"touch stop-shard-main; {Qualify}", exitCode: 130);
        Assert.Equal("Tested Automated Automated Tried", await StatusesAsync());
        Assert.Equal("| A [failover](a.md) | 99 s | 0.3.0 |", await FigureAsync());

        // This commit raises the version of the next build.
        await RunAsync($"rm stop-shard-main; git add {Record}; git commit -qm record; {Qualify}");
        await RunAsync(Qualify);

        Assert.Equal("projects 0.5.1\nshard-main 0.5.1\nshard-main 0.5.1\nspeed 0.5.1", await RunAsync("cat ran"));
        Assert.Contains("| passed |", await ResultRowAsync("shard-main"), StringComparison.Ordinal);
        Assert.Contains("| interrupted on ", await ResultRowAsync("shard-main"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(CommitChange, "the sources have changed since 0.5.1")]
    [InlineData("rm -r artifacts; git commit -qm empty --allow-empty", "the record's binary is gone")]
    public async Task A_run_does_not_resume_with_another_build(string change, string message)
    {
        await RunAsync($"{Qualify} projects; {change}");

        Assert.Contains(message, await RunAsync(Qualify, exitCode: 2), StringComparison.Ordinal);
        Assert.Equal("projects 0.5.1", await RunAsync("cat ran"));
    }

    [Fact]
    public async Task A_failed_step_is_repeated_only_by_name_and_the_page_shows_both_builds()
    {
        await RunAsync($"touch fail-speed; {Qualify}", exitCode: 1);
        await RunAsync($"rm fail-speed; {Qualify}", exitCode: 1);
        Assert.Equal("Tested Tested Failed Tried", await StatusesAsync());
        Assert.EndsWith("qualification.md), failed |", await FigureAsync(), StringComparison.Ordinal);

        await RunAsync($"{CommitChange}; {Qualify} speed");

        Assert.Contains("0 not run, across 2 builds", await RunAsync($"cat {Page}"), StringComparison.Ordinal);
        Assert.Equal("Tested Tested Tested Tried", await StatusesAsync());
        Assert.Matches(@"\| passed \| 0\.5\.1 ", await ResultRowAsync("shard-main"));
        Assert.Matches(
            @"\| passed \| 0\.5\.2 .* failed on .* with 0\.5\.1 .*exit code 1",
            await ResultRowAsync("speed")
        );
        Assert.Contains("[0.5.2]", await FigureAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData($"touch fail-speed; {Qualify} speed; rm fail-speed; {Qualify} speed", "on a retry", "exit code 1")]
    [InlineData("tests/system/run --helped 'Restarted <a|b>' speed", "with help", "Restarted &#60;a&#124;b&#62;")]
    [InlineData($"TEST_SIZE=5 {Qualify} speed", "with help", "Run with TEST_SIZE=5;")]
    [InlineData($"TEST_SIZE=/private {Qualify} speed", "with help", "Run with TEST_SIZE;")]
    [InlineData($"{Qualify} --time-limit 900 speed", "with help", "Run with --time-limit 900")]
    public async Task A_pass_that_was_not_unaided_shows_everywhere(string commands, string aid, string note)
    {
        var output = await RunAsync($"{Qualify}; {commands}; {Qualify}", exitCode: 3);

        Assert.EndsWith("2 passed, 1 aided, 0 failed, 0 not run", output, StringComparison.Ordinal);
        Assert.Contains($"| **passed {aid}** |", await ResultRowAsync("speed"), StringComparison.Ordinal);
        Assert.Contains(note, await ResultRowAsync("speed"), StringComparison.Ordinal);
        Assert.Equal("Tested Tested Aided Tried", await StatusesAsync());
        Assert.EndsWith("qualification.md), aided |", await FigureAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        $"touch fail-speed; {Qualify} speed; rm fail-speed; git commit -qm record --allow-empty; eng/publish",
        "on a retry"
    )]
    [InlineData("echo >> tests/system/catalog.sh", "with uncommitted changes")]
    [InlineData("touch tests/NewTests.cs", "with uncommitted changes")]
    [InlineData("echo >> tests/shards.txt; echo 'git checkout tests' > hook-speed", "with uncommitted changes")]
    public async Task A_rebuild_or_an_edited_test_gives_no_unaided_pass(string commands, string aid)
    {
        await RunAsync($"{commands}; {Qualify} speed", exitCode: 3);

        Assert.Contains($"| **passed {aid}** |", await ResultRowAsync("speed"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("== FAILED (1 s): a check")]
    [InlineData("10:00:00  FAIL  a situation: an order is lost")]
    [InlineData("  last pod 31.0  MISSED: the limit is 30")]
    [InlineData("    Some.Test [FAIL]")]
    [InlineData("link-large-packets: FAILED; not served within 10 s: ingress")]
    [InlineData("api    3 passed   1 failed   0 skipped")]
    public async Task Stopping_a_step_hides_no_failure_that_it_has_printed(string line)
    {
        _sandbox.Write("hook-speed", $"echo '{line}'; kill -TERM $PPID; sleep 170");

        await RunAsync($"{Qualify} speed; rm hook-speed; {Qualify} speed", exitCode: 3);

        Assert.Contains("| **passed on a retry** |", await ResultRowAsync("speed"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, 0, "passed")]
    [InlineData(10, 1, "failed tests were skipped")]
    public async Task A_step_passes_only_if_it_skipped_no_test(int skipped, int exitCode, string result)
    {
        _sandbox.Write("hook-projects", $"echo 5 passed, 0 failed, {skipped} skipped");

        await RunAsync($"{Qualify} projects", exitCode);

        Assert.Equal(result, (await RecordedAsync(".result, .detail")).Trim());
    }

    [Fact]
    public async Task The_record_names_the_check_that_failed()
    {
        _sandbox.Write("hook-projects", "echo '== ok: first'; echo \"== FAILED: /opt/tool get pod/web\"");

        await RunAsync($"touch fail-projects; {Qualify} projects", exitCode: 1);

        Assert.Equal("== FAILED: PATH get pod/web", await RecordedAsync(".summary[]"));
    }

    [Fact]
    public async Task The_record_of_a_benchmark_has_no_absolute_path()
    {
        _sandbox.Write("hook-speed", "echo \"20/s, 1 / 2, $PWD/bench/run, --data=/opt/data\" >> \"$work/summary\"");

        await RunAsync($"{Qualify} speed");

        Assert.Equal("20/s, 1 / 2, bench/run, --data=PATH", await RecordedAsync(".summary[-1]"));
    }

    [Fact]
    public async Task A_killed_run_must_be_cleaned_up_and_keeps_its_failure()
    {
        _sandbox.Write(
            "hook-speed",
            """mkdir -p "$TRIREME_LABS/$lab"; echo == FAILED; echo $$ > session; kill -KILL $PPID; sleep 170"""
        );
        await RunAsync($"{Qualify} speed; rm hook-speed; flock artifacts/.qualification.lock true");

        var whileRunning = await RunAsync($"{Qualify} speed", exitCode: 2);
        await RunAsync("kill -KILL -- -$(cat session); while grep -qs . /proc/$(cat session)/cmdline; do :; done");
        var withLab = await RunAsync($"{Qualify} speed", exitCode: 2);
        await RunAsync($"rm -r labs; {Qualify} speed", exitCode: 3);

        Assert.Contains($"pkill -s {await RunAsync("cat session")}", whileRunning, StringComparison.Ordinal);
        Assert.Contains("trireme down --name system-", withLab, StringComparison.Ordinal);
        Assert.Matches("passed on a retry.*the runner was killed", await ResultRowAsync("speed"));
    }

    [Theory]
    [InlineData($"{CommitChange}; eng/publish", "--binary artifacts/native/trireme", "a result of another build")]
    [InlineData("sed -i s/0.5.%s/0.6.%s/ eng/publish; git commit -qm next eng", "speed", "the record is that of 0.5.1")]
    public async Task A_new_build_is_not_qualified_by_older_results(string change, string arguments, string message)
    {
        await RunAsync($"{Qualify}; rm ran; {change}");

        Assert.Contains(message, await RunAsync($"{Qualify} {arguments}", exitCode: 2), StringComparison.Ordinal);
        await RunAsync("[ ! -e ran ]");
    }

    [Fact]
    public async Task A_page_that_cannot_be_written_stays_whole()
    {
        await RunAsync($"{Qualify} speed; rm {Record}; seq 1000 >> README.md; cp README.md before");

        await RunAsync("ulimit -f 2; tests/system/run --write-pages", exitCode: 2);

        await RunAsync("cmp README.md before && [ ! -e README.new ]");
    }

    [Fact]
    public async Task A_step_with_a_missing_need_is_not_run_until_the_need_is_met()
    {
        await RunAsync($"touch needy; {Qualify}; {Qualify}", exitCode: 3);
        Assert.Matches(@"\| not run \|[^;]* missing: \$SUITE_IMAGES \|", await ResultRowAsync("suite"));

        await RunAsync($"SUITE_IMAGES=images.tar {Qualify}");
        await RunAsync($"{Qualify} suite");

        Assert.Contains("| passed |", await ResultRowAsync("suite"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_given_binary_gets_no_result_from_other_sources()
    {
        await RunAsync($"touch mixed; eng/publish; {CommitChange}");

        await RunAsync($"{Qualify} --binary artifacts/native/trireme", exitCode: 3);

        Assert.Equal(
            "projects not run 0.5.1\nshard-main passed 0.5.1\nspeed passed 0.5.1\nmixed not run 0.5.1",
            await RecordedAsync(".step, .result, .version")
        );
    }

    [Fact]
    public async Task A_step_that_changes_the_binary_fails_and_ends_the_run()
    {
        _sandbox.Write("hook-shard-main", "echo >> \"$binary\"");

        await RunAsync(Qualify, exitCode: 1);

        Assert.Equal("passed \nfailed the binary changed", await RecordedAsync(".result, .detail"));
    }

    [Theory]
    [InlineData($"echo more >> src/code; {Qualify}", "the sources differ")]
    [InlineData($"touch src/new; {Qualify}", "the sources differ")]
    [InlineData($"install -D /bin/true quick/trireme; {Qualify} --binary quick/trireme", "not the native build")]
    [InlineData($"{Qualify} --binary /bin/true", "must be named trireme")]
    [InlineData($"TEST_SIZE=5 {Qualify}", "name the steps")]
    [InlineData($"mkdir artifacts; flock artifacts/.qualification.lock {Qualify}", "is running")]
    [InlineData("tests/system/run --helped 'Restarted it' speed", "no result of 'speed'")]
    [InlineData("tests/system/run --helped speed", "name a test")]
    [InlineData($"{Qualify} --helped text speed", "only one of")]
    public async Task A_refused_run_records_nothing(string commands, string message)
    {
        Assert.Contains(message, await RunAsync(commands, exitCode: 2), StringComparison.Ordinal);
        await RunAsync($"[ ! -e ran ] && [ ! -e {Record} ]");
    }

    [Theory]
    [InlineData("truncate -s -20")]
    [InlineData("sed -i 2s/passed/fine/")]
    [InlineData("sed -i '2s/\"seconds\": [0-9]*, //'")]
    [InlineData("sed -i '2s/\"help\": ../\"help\": [1]/'")]
    [InlineData("sed -i '2i <<<<<<< HEAD'")]
    [InlineData(@"sed -i '2s/^/\xff/'")]
    public async Task A_damaged_record_is_reported_and_left_alone(string damage)
    {
        await RunAsync($"{Qualify} projects shard-main; {damage} {Record}; cp {Record} damaged; rm ran");

        foreach (var flag in (string[])["--qualify", "--qualify speed", "--write-pages", "--check-pages"])
        {
            var output = await RunAsync($"tests/system/run {flag}", exitCode: 2);
            Assert.StartsWith($"run: line 2 of {Record} is damaged", output, StringComparison.Ordinal);
        }

        await RunAsync($"[ ! -e ran ] && cmp {Record} damaged");
    }

    [Theory]
    [InlineData("s/Lab | Automated/Lab | Tested/", "docs/test-results/support-matrix.md", 1)]
    [InlineData("s/12 s/11 s/", "README.md", 1)]
    [InlineData("s/| not run |/| passed |/", Page, 1)]
    [InlineData("s/UnitTests/RemovedTests/", "docs/test-results/support-matrix.md", 2)]
    [InlineData("s/failover/renamed/", "README.md", 2)]
    [InlineData("s/speed/typo/", "README.md", 2)]
    public async Task A_claim_that_is_not_in_the_record_is_found(string edit, string page, int exitCode)
    {
        await RunAsync($"{Qualify} speed && tests/system/run --check-pages");

        var output = await RunAsync($"sed -i '{edit}' {page}; tests/system/run --check-pages", exitCode);

        Assert.Contains(page, output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_the_record_nothing_is_tested_and_its_figures_become_earlier_ones()
    {
        await RunAsync($"{Qualify}; rm {Record}; tests/system/run --check-pages", exitCode: 1);

        await RunAsync("tests/system/run --write-pages");

        Assert.Equal("Automated Automated Automated Tried", await StatusesAsync());
        Assert.Equal("| A [failover](a.md) | 12 s | 0.5.1 (earlier run) |", await FigureAsync());
        Assert.Contains("No build has been qualified", await RunAsync($"cat {Page}"), StringComparison.Ordinal);
    }

    private Task<string> RunAsync(string commands, int exitCode = 0) =>
        _sandbox.OutputOfAsync(
            $$"""
            unset $(compgen -e | grep -vxE 'PATH|TMPDIR|TRIREME_LABS')
            export GIT_CONFIG_NOSYSTEM=1 GIT_{AUTHOR,COMMITTER}_{NAME,EMAIL}=test
            {{commands}}
            """,
            exitCode
        );

    private Task<string> RecordedAsync(string fields) => RunAsync($"jq -r '[{fields}] | join(\" \")' {Record}");

    private Task<string> StatusesAsync() => RunAsync("cut -d'|' -f3 docs/test-results/support-matrix.md | xargs");

    private Task<string> FigureAsync() => RunAsync("tail -1 README.md");

    private Task<string> ResultRowAsync(string step) => RunAsync($"grep -F '| `{step}` |' {Page}");
}
