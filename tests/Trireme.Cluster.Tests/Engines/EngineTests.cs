using Trireme.Audit.Machines;
using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Tests.Engines;

public sealed class EngineTests
{
    [Theory]
    [InlineData("3.4.23", true)]
    [InlineData("3.4.45", true)] // past the end of its life
    [InlineData("3.5.12", true)]
    [InlineData("3.5.30", false)]
    [InlineData("3.6.5", false)]
    public void A_version_of_etcd_with_known_defects_is_warned_about(string version, bool warned) =>
        Assert.Equal(warned, Engine.Etcd.Warning(Version.Parse(version)) is not null);

    [Fact]
    public void A_defect_ends_in_each_minor_line_with_the_version_that_mended_it()
    {
        var defect = new EngineDefect("it may happen", "https://example.org", new Version(3, 4, 24), new Version(3, 5, 8));
        Assert.Equal(
            [true, true, false, true, false, false],
            new[] { "3.3.9", "3.4.23", "3.4.24", "3.5.7", "3.5.8", "3.6.0" }.Select(v => defect.Affects(Version.Parse(v))));
    }

    [Fact]
    public void Every_engine_that_is_installed_is_free_of_known_defects() =>
        Assert.DoesNotContain(Engine.All, e => e.Warning(e.Minimum) is not null);

    [Theory]
    [InlineData("etcd Version: 3.5.30\nGit SHA: Not provided\nGo Version: go1.26.4", "3.5.30")]
    [InlineData("containerd github.com/containerd/containerd/v2 2.1.9+unknown ", "2.1.9")]
    [InlineData("containerd github.com/containerd/containerd 1.6.20~ds1 1.6.20~ds1-1+deb12u3", "1.6.20")]
    [InlineData("runc version 1.3.6+ds1\ncommit: 1.3.6+ds1-1\nspec: 1.2.1", "1.3.6")]
    [InlineData("1:2.3.4-1+b2", "2.3.4")]
    [InlineData("containerd://1.7.24", "1.7.24")]
    [InlineData("none", null)]
    public void Versions_are_read_out_of_what_programs_and_packages_say(string text, string? version) =>
        Assert.Equal(version, PackageVersion.Upstream(text)?.ToString());
}
