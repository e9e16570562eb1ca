using System.Diagnostics;

namespace Trireme.Repository.Tests;

/// <summary>The scripts before the program, in a checkout of their own in which nothing is built or installed.</summary>
public sealed class LauncherTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("trireme-launcher-").FullName;

    public LauncherTests()
    {
        foreach (var script in new[] { "trireme", "eng/publish", "eng/outdated", "eng/dotnet-settings.sh" })
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(_root, script))!);
            File.Copy(Path.Combine(Checkout.Root, script), Path.Combine(_root, script));
        }

        Directory.CreateDirectory(Path.Combine(_root, "src"));
        Write("src/Program.cs", "");
        Write("Directory.Build.props", "");
        Write("Directory.Packages.props", "");
        Script("eng/install", "echo install >> calls");
        Script("eng/engines", "true");
        Script("tools/dotnet",
            "echo dotnet >> calls; [ \"$1\" = publish ] && mkdir -p artifacts/trireme.new && printf '#!/bin/sh\\n' > artifacts/trireme.new/trireme && chmod +x artifacts/trireme.new/trireme");
        Script("artifacts/trireme/trireme", "echo \"program $*\" >> calls");
    }

    [Theory]
    [InlineData("up", true)]
    [InlineData("up --name a --servers 3 --workers=1 --zones 3 --no-egress --demo", true)]
    [InlineData("up --ip-family dual --witness", true)]
    [InlineData("up --storage", true)]
    [InlineData("up -f Directory.Build.props --no-egress", true)]
    [InlineData("up --filename=-", true)]
    [InlineData("up -f missing.yaml", false)]
    [InlineData("up -f", false)]
    [InlineData("up -h", false)]
    [InlineData("up --help", false)]
    [InlineData("up --serverz 3", false)]
    [InlineData("up --name", false)]
    [InlineData("up --no-install", false)]
    [InlineData("up --simulate-nodes", false)]
    [InlineData("down", false)]
    public void Packages_are_installed_only_for_a_command_that_will_use_them(string words, bool installs)
    {
        Assert.Equal(0, Run("./trireme", words));

        Assert.Equal([.. installs && Environment.IsPrivilegedProcess ? ["install"] : Array.Empty<string>(), $"program {words}"], Calls());
    }

    [Fact]
    public void A_given_binary_runs_without_a_build()
    {
        Script("given/trireme", "echo \"given $*\" >> calls");

        Assert.Equal(0, Run("./trireme", "status", build: "aot", binary: Path.Combine(_root, "given/trireme")));

        Assert.Equal(["given status"], Calls());
    }

    [Fact]
    public void The_Tab_key_starts_no_build()
    {
        File.SetLastWriteTimeUtc(Path.Combine(_root, "artifacts/trireme/trireme"), DateTime.UnixEpoch);
        Assert.Equal(0, Run("./trireme", "__complete -- st"));

        Assert.Equal(["program __complete -- st"], Calls());
    }

    [Fact]
    public void A_build_that_waited_for_another_is_not_made_again()
    {
        Write("src/Program.cs", "changed");
        File.SetLastWriteTimeUtc(Path.Combine(_root, "artifacts/trireme/trireme"), DateTime.UnixEpoch);
        Assert.Equal(0, Run("eng/publish", "--if-outdated"));
        Assert.Equal(["dotnet"], Calls());

        Assert.Equal(0, Run("eng/publish", "--if-outdated"));
        Assert.Equal(["dotnet"], Calls());
        Assert.Equal(1, Run("eng/outdated", ""));
    }

    [Fact]
    public void A_source_that_changes_during_the_build_is_not_taken_for_built()
    {
        Script("tools/dotnet", "sleep 0.05; echo changed > src/Program.cs; mkdir -p artifacts/trireme.new; cp artifacts/trireme/trireme artifacts/trireme.new/");
        Assert.Equal(0, Run("eng/publish", ""));

        Assert.Equal(0, Run("eng/outdated", ""));
    }

    [Theory]
    [InlineData("status", "", "program")]
    [InlineData("init --help", "", "program")]
    [InlineData("init", "", "native")]
    [InlineData("cluster apply", "", "native")]
    [InlineData("init", "jit", "program")]
    [InlineData("status", "aot", "native")]
    public void Real_machines_get_the_native_build(string words, string build, string expected)
    {
        Script("artifacts/native/trireme", "echo \"native $*\" >> calls");
        Assert.Equal(0, Run("./trireme", words, build));

        Assert.Equal([$"{expected} {words}"], Calls());
    }

    [Fact]
    public void A_quick_build_stays_in_place_for_as_long_as_it_runs()
    {
        Script("tools/dotnet", "mkdir artifacts/trireme.new; cp /bin/sh artifacts/trireme.new/trireme; echo $$ >> artifacts/trireme.new/trireme");
        Assert.Equal(0, Run("eng/publish", ""));
        var first = Assert.Single(Builds());
        using var running = Process.Start(new ProcessStartInfo(Path.Combine(_root, "artifacts/trireme/trireme")) { RedirectStandardInput = true })!;

        Assert.Equal(0, Run("eng/publish", ""));
        Assert.Contains(first, Builds());

        running.StandardInput.Close();
        running.WaitForExit();
        Assert.Equal(0, Run("eng/publish", ""));
        Assert.NotEqual(first, Assert.Single(Builds()));

        string[] Builds() => Directory.GetDirectories(Path.Combine(_root, "artifacts"), "quick-*");
    }

    [Theory]
    [InlineData("echo changed > src/Program.cs", false)]
    [InlineData("echo changed > Directory.Packages.props", true)]
    [InlineData("echo changed > artifacts/obj/Trireme/project.assets.json", true)]
    [InlineData("rm package.sha512", true)]
    public void Packages_are_restored_again_only_if_that_could_change_them(string change, bool restores)
    {
        Script("tools/dotnet", "echo \"$*\" >> calls; mkdir artifacts/trireme.new; cp /bin/true artifacts/trireme.new/trireme");
        Write("package.sha512", "");
        Write("artifacts/obj/Trireme/project.nuget.cache", $"\"{_root}/package.sha512\",");
        Script("change", change);

        Assert.Equal(0, Run("eng/publish", ""));
        Assert.Equal(0, Run("change", ""));
        Assert.Equal(0, Run("eng/publish", ""));

        Assert.Equal([true, restores], Calls().Select(call => !call.Contains("--no-restore", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_failed_build_does_not_run_the_old_binary()
    {
        Script("tools/dotnet", "false");
        File.SetLastWriteTimeUtc(Path.Combine(_root, "artifacts/trireme/trireme"), DateTime.UnixEpoch);

        Assert.Equal(1, Run("./trireme", "status"));
        Assert.Empty(Calls());
    }

    [Fact]
    public void A_deleted_source_outdates_the_build()
    {
        File.SetLastWriteTimeUtc(Path.Combine(_root, "artifacts/trireme/trireme"), DateTime.UnixEpoch);
        File.SetLastWriteTimeUtc(Path.Combine(_root, "Directory.Build.props"), DateTime.UnixEpoch);
        File.SetLastWriteTimeUtc(Path.Combine(_root, "Directory.Packages.props"), DateTime.UnixEpoch);
        File.Delete(Path.Combine(_root, "src/Program.cs"));

        Assert.Equal(0, Run("eng/outdated", ""));
    }

    [Fact]
    public void A_service_that_an_earlier_checkout_set_up_keeps_a_native_build()
    {
        Write("units/trireme.service", $"ExecStart={_root}/artifacts/trireme/trireme supervisor");
        Assert.Equal(1, Run("eng/publish", ""));

        Script("built/trireme", "echo \"native $*\" >> calls");
        Script("tools/dotnet", "cp -r built artifacts/native.new");
        Assert.Equal(0, Run("./trireme", "status", build: ""));
        Assert.Equal(0, Run("artifacts/trireme/trireme", "supervisor"));
        Assert.Equal(["native status", "native supervisor"], Calls());
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    private string[] Calls() => File.Exists(Path.Combine(_root, "calls")) ? File.ReadAllLines(Path.Combine(_root, "calls")) : [];

    private int Run(string script, string words, string build = "jit", string binary = "")
    {
        var start = new ProcessStartInfo(Path.Combine(_root, script), words.Split(' ', StringSplitOptions.RemoveEmptyEntries)) { WorkingDirectory = _root, RedirectStandardError = true };
        start.Environment["PATH"] = $"{Path.Combine(_root, "tools")}:{Environment.GetEnvironmentVariable("PATH")}";
        start.Environment["TRIREME_BUILD"] = build;
        start.Environment["TRIREME_BINARY"] = binary;
        start.Environment["TRIREME_UNIT_DIRECTORY"] = Path.Combine(_root, "units");
        using var process = Process.Start(start)!;
        process.StandardError.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode;
    }

    private void Script(string file, string lines)
    {
        Write(file, $"#!/bin/bash\ncd {_root}\n{lines}\n");
        File.SetUnixFileMode(Path.Combine(_root, file), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    private void Write(string file, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(_root, file))!);
        File.WriteAllText(Path.Combine(_root, file), text);
    }
}
