using Trireme.Cluster.Preflight;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Phases;

public sealed class KernelFeaturesTests
{
    private static readonly MachineConfig s_node = new()
    {
        Name = "a",
        AdvertiseAddress = System.Net.IPAddress.Loopback,
    };

    [Theory]
    [InlineData("no such rule", null, false)]
    [InlineData("numgen", "NFT_NUMGEN, so Services cannot work (No such file or directory)", true)]
    [InlineData("table bridge", "NF_TABLES_BRIDGE", false)]
    public async Task What_the_kernel_refuses_is_named(string refused, string? message, bool isError)
    {
        using var folder = new TempDirectory();
        var token = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(
            folder["nft"],
            $"""
            #!/bin/sh
            rules=$(cat)
            case $rules in *"{refused}"*) echo "/dev/stdin:1:1-5: Error: No such file or directory" >&2; exit 1 ;; esac
            echo "$rules" | nft "$@"
            """,
            token
        );
        File.SetUnixFileMode(folder["nft"], UnixFileMode.UserRead | UnixFileMode.UserExecute);

        var findings = await KernelFeatures.FindMissingAsync(
            s_node,
            name => name == "nft" ? folder["nft"] : name,
            token
        );

        Assert.Equal(message is null ? 0 : 1, findings.Count);
        Assert.All(findings, finding => Assert.Contains(message!, finding.ToString(), StringComparison.Ordinal));
        Assert.All(findings, finding => Assert.Equal(isError, finding.IsError));
    }
}
