using Trireme.TestKit;

namespace Trireme.Tests.Commands;

public sealed class StorageCommandTests
{
    [Theory]
    [InlineData("add a --device /dev/sdb --size 4Gi", "either --device or --size")]
    [InlineData("add a --size 4Gi --wipe", "--wipe needs --device")]
    [InlineData("add a --device sdb", "must be absolute")]
    [InlineData("enable --size 50", "--size must be from 2Gi")]
    [InlineData("remove a/b", "not a node name")]
    public async Task Bad_arguments_are_refused_before_a_cluster_is_needed(string arguments, string error)
    {
        using var folder = new TempDirectory();
        var command = Cli.Command(["storage", .. arguments.Split(' '), "--kubeconfig", folder["missing"]]);

        var result = await command.RunAsync(TestContext.Current.CancellationToken);

        Assert.Contains(error, result.Errors, StringComparison.Ordinal);
        Assert.Equal(2, result.ExitCode);
    }
}
