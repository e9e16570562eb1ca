using System.Diagnostics;

namespace Trireme.Repository.Tests;

/// <summary><c>./test</c> and <c>.ci/run</c>, in a checkout whose test projects are scripts.</summary>
public sealed class TestScriptTests : IDisposable
{
    private const string Passing = """echo '<assembly passed="2" failed="0" skipped="0">' > "$xml" """;

    private readonly string _root = Directory.CreateTempSubdirectory("trireme-test-script-").FullName;

    public TestScriptTests()
    {
        string[] scripts = ["test", ".ci/run", "eng/shards.sh", "eng/test-results.sh", "eng/dotnet-settings.sh"];
        foreach (var script in scripts)
        {
            Write(script, File.ReadAllText(Path.Combine(Checkout.Root, script)));
        }

        foreach (var tool in new[] { "eng/install", "eng/engines", "eng/publish", "tools/dotnet" })
        {
            Script(tool, "true");
        }

        Script("eng/outdated", "false");
        Script("tools/nproc", "echo 2");
        Script("tools/git", """case $1 in diff) echo "$CHANGED" ;; *) echo "${TURN:-0}" ;; esac""");
        Project("Trireme.Unit.Tests", Passing);
        Project("Trireme.EndToEnd", Passing);
        Write(
            "tests/shards.txt",
            """
            shard main
              minutes 1
              tests MainTests
            shard short
              minutes 1
              tests Folder.ShortTests.One
            shard long
              minutes 15
              tests LongTests
              paths src/Long/
            """
        );
    }

    [Theory]
    [InlineData("./test", 4)]
    [InlineData("./test unit", 2)]
    [InlineData("./test projects", 2)]
    [InlineData("./test --shard short", 2)]
    [InlineData("./test endtoend", 6)]
    [InlineData("./test --all", 10)]
    [InlineData(".ci/run", 8)]
    public void The_selected_results_are_added_up_and_kept(string command, int passed)
    {
        Assert.EndsWith($"\n{passed} passed, 0 failed, 0 skipped\n", Run(command));
        Assert.Equal(passed / 2, Directory.GetFiles(Path.Combine(_root, "artifacts/test-results"), "*.xml").Length);
    }

    [Theory]
    [InlineData("""echo '<assembly passed="2" failed="1">' > "$xml" """)]
    [InlineData("""echo '<assembly passed="2" errors="1">' > "$xml" """)]
    [InlineData("""echo '<assembly passed="0" failed="0">' > "$xml" """)]
    [InlineData(Passing + "; kill -KILL $$")]
    [InlineData("true")]
    public void A_project_that_fails_crashes_or_reports_nothing_fails_CI_despite_an_earlier_result(string project)
    {
        Run("./test");
        Project("Trireme.Unit.Tests", project);

        Assert.EndsWith(" 1 failed, 0 skipped\n", Run(".ci/run", exitCode: 1));
    }

    [Fact]
    public void A_native_build_that_fails_is_a_failure_of_its_shard()
    {
        Script("eng/publish", "[ $TRIREME_BUILD = jit ]");

        Assert.EndsWith("left out: short long\n2 passed, 1 failed, 0 skipped\n", Run(".ci/run", exitCode: 1));
    }

    [Fact]
    public void CI_tests_the_native_build_even_if_no_shard_fits()
    {
        Project("Trireme.EndToEnd", $"echo \"$TRIREME_BUILD\" >> builds; {Passing}");

        // Bash takes SECONDS from the environment, so the host seems to have needed an hour.
        Assert.Contains("Shards run: main\nShards left out: short long\n", Run("SECONDS=3600 .ci/run"));
        Assert.Equal("aot\n", Run("cat builds"));
    }

    [Fact]
    public void CI_tests_the_quick_build_next()
    {
        Run("printf '\\nshard quick\\n minutes 1\\n build jit\\n tests QuickTests\\n' >> tests/shards.txt");
        Project("Trireme.EndToEnd", $"echo \"$TRIREME_BUILD\" >> builds; {Passing}");

        Assert.Contains("Shards run: main quick long short\n", Run("CHANGED=src/Long/File.cs .ci/run"));
        Assert.Equal("aot\njit\naot\naot\n", Run("cat builds"));
    }

    [Fact]
    public void A_given_binary_reaches_the_end_to_end_tests_and_no_other_is_built()
    {
        Script("given/trireme", "true");
        Script("eng/publish", "echo built >> binaries");
        Project("Trireme.EndToEnd", $"echo \"$TRIREME_BINARY\" >> binaries; {Passing}");

        Run("TRIREME_BINARY=$PWD/given/trireme ./test --all");

        Assert.Equal($"{_root}/given/trireme\n", Run("sort -u binaries"));
        Assert.Contains("absolute path", Run("TRIREME_BINARY=given/trireme ./test", exitCode: 2));
    }

    [Theory]
    [InlineData("TURN=0", "main short long", "none")]
    [InlineData("TURN=5", "main long short", "none")]
    [InlineData("CHANGED=src/Long/File.cs", "main long short", "none")]
    [InlineData("TURN=2 CHANGED=tests/Trireme.EndToEnd/Folder/ShortTests.cs", "main short long", "none")]
    [InlineData("TURN=2 TRIREME_CI_MINUTES=14", "main short", "long")]
    public void CI_runs_touched_shards_first_and_names_those_that_do_not_fit(string settings, string run, string left)
    {
        Assert.Contains($"Shards run: {run}\nShards left out: {left}\n", Run($"{settings} .ci/run"));
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(4, false)]
    public void Labs_run_side_by_side_only_with_two_cores_for_each(int cores, bool isSerial)
    {
        Script("tools/nproc", $"echo {cores}");

        var arguments = Run("./test --shard long && cat artifacts/test-results/shard-long.log");

        Assert.Contains("-method Trireme.EndToEnd.LongTests*", arguments);
        Assert.Equal(isSerial, arguments.Contains("-parallelMode none", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("unit typo", 1, "no area is called typo")]
    [InlineData("--shard typo", 2, "choose from main short long")]
    [InlineData("--shard", 2, "choose from main short long")]
    public void A_mistyped_name_is_refused(string arguments, int exitCode, string message) =>
        Assert.Contains(message, Run($"./test {arguments}", exitCode));

    public void Dispose() => Directory.Delete(_root, recursive: true);

    private string Run(string command, int exitCode = 0)
    {
        var start = new ProcessStartInfo("bash", ["-c", $"exec 2>&1; {command}"])
        {
            WorkingDirectory = _root,
            RedirectStandardOutput = true,
        };
        start.Environment.Clear();
        start.Environment["PATH"] = $"{_root}/tools:/usr/bin:/bin";
        using var process = Process.Start(start)!;
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        Assert.True(process.ExitCode == exitCode, $"exit code {process.ExitCode}:\n{output}");
        return output;
    }

    private void Project(string name, string commands)
    {
        Directory.CreateDirectory(Path.Combine(_root, "tests", name));
        Script(
            $"artifacts/bin/{name}/debug/{name}",
            $"echo \"$*\"; until [ \"$1\" = -result-xml ]; do shift; done; xml=$2; {commands}"
        );
    }

    private void Script(string file, string commands) => Write(file, $"#!/bin/bash\n{commands}\n");

    private void Write(string file, string text)
    {
        var path = Path.Combine(_root, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }
}
