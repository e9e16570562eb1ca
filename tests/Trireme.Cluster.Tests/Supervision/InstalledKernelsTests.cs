using Trireme.Cluster.Supervision.HostSystem;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class InstalledKernelsTests
{
    [Theory]
    [InlineData("6.1.0-9-amd64", "6.1.0-9-amd64 6.1.0-10-amd64 6.1.0-8-amd64", "6.1.0-10-amd64")]
    [InlineData("6.1.0-10-amd64", "6.1.0-9-amd64 6.1.0-10-amd64 6.1.0-11-cloud-amd64", null)]
    [InlineData("6.12.48+deb13-amd64", "6.12.57+deb13-amd64", "6.12.57+deb13-amd64")]
    [InlineData("6.8.0-99-generic", "6.8.0-100-generic 6.8.0-101-generic.dpkg-new", "6.8.0-100-generic")]
    [InlineData("5.14.0-503.el9.x86_64", "0-rescue-abc 5.14.0-503.el9.x86_64", null)]
    public void Only_a_newer_kernel_of_the_same_flavour_counts(string running, string installed, string? expected)
    {
        using var boot = new TempDirectory();
        Array.ForEach(installed.Split(' '), release => File.WriteAllText(boot[$"vmlinuz-{release}"], ""));

        Assert.Equal(expected, InstalledKernels.FindNewer(boot.Path, running));
    }
}
