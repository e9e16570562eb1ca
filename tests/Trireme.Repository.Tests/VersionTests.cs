using System.Diagnostics;

namespace Trireme.Repository.Tests;

/// <summary><c>eng/version</c> in a repository of nine commits, whose next build number has one digit more.</summary>
public sealed class VersionTests : IDisposable
{
    private const string Setup = """
        unset TRIREME_BUILD_NUMBER ${!GIT_@}
        export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
        commit() { git -c user.name=test -c user.email=test@localhost commit -q --allow-empty -am change; }
        set_version() { echo "<Version>$1</Version>" > Directory.Build.props; }
        install -D "$0/eng/version" eng/version
        set_version 0.9.0
        git init -q -b main
        git add .
        for _ in {1..9}; do commit; done
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("trireme-version-");

    [Fact]
    public async Task Dpkg_and_rpm_order_builds_by_commit_and_then_by_series()
    {
        var output = await RunAsync(
            """
            previous=0.1.0
            for change in true commit 'set_version 0.10.0'; do
              $change
              next=$(eng/version)
              dpkg --compare-versions $previous lt $next
              echo $next $(rpm --eval "%{lua: print(rpm.vercmp('$previous', '$next'))}")
              previous=$next
            done
            """
        );

        Assert.Equal("0.9.9 -1\n0.9.10 -1\n0.10.10 -1\n", output);
    }

    [Theory]
    [InlineData("git clone -q --depth 2 \"file://$PWD\" copy")]
    [InlineData("git archive --prefix copy/ HEAD | tar x")]
    public async Task Without_its_history_a_copy_warns_unless_it_is_given_a_build_number(string copy)
    {
        var output = await RunAsync($"{copy}; copy/eng/version; TRIREME_BUILD_NUMBER=9 copy/eng/version");

        Assert.StartsWith("trireme: without the full git history", output, StringComparison.Ordinal);
        Assert.EndsWith("\n0.9.0\n0.9.9\n", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("export TRIREME_BUILD_NUMBER=7-rc1")]
    [InlineData("export TRIREME_BUILD_NUMBER=007")]
    [InlineData("export TRIREME_BUILD_NUMBER=65535")]
    [InlineData("set_version 1.0.0-rc1")]
    [InlineData("set_version 1.0.1")]
    public async Task A_version_outside_the_scheme_is_refused(string change) =>
        Assert.Contains("must be", await RunAsync($"{change}; ! eng/version"), StringComparison.Ordinal);

    [Fact]
    public async Task This_checkout_is_in_a_later_series_than_every_recorded_release()
    {
        var current = Version.Parse(await RunAsync("TRIREME_BUILD_NUMBER=0 \"$0/eng/version\""));
        var releases = Directory.GetDirectories(Path.Combine(Checkout.Root, "tests/Trireme.Tests/Released"));

        Assert.NotEmpty(releases);
        Assert.All(releases, release => Assert.True(Version.Parse(Path.GetFileName(release)) < current, release));
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private async Task<string> RunAsync(string script)
    {
        var start = new ProcessStartInfo("bash", ["-ec", $"exec 2>&1\n{Setup}\n{script}", Checkout.Root])
        {
            WorkingDirectory = _folder.FullName,
            RedirectStandardOutput = true,
        };
        using var process = Process.Start(start)!;
        var output = await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.True(process.ExitCode == 0, output);
        return output;
    }
}
