using Trireme.Cluster.Health;
using Trireme.Cluster.Members;
using Trireme.TestKit;
using Trireme.Volumes.Tests.Members;

namespace Trireme.Volumes.Tests.Sides;

public sealed class DowngradeTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_release_without_two_sides_is_refused_until_the_cluster_has_three_copies()
    {
        using var programs = new TempDirectory();
        using var machine = new TestMachine("a");
        var older = WriteRelease(programs["older"], "--size --force");
        var newer = WriteRelease(programs["newer"], "--size --force --copies");
        Directory.CreateDirectory(machine.Ceph.Root);
        await File.WriteAllTextAsync(machine.Ceph.Cluster, "{}", Token);

        SidePlan.Save(machine.Ceph, new([7], []));
        Assert.Contains("storage enable --copies 3", await WhyNotAsync(older), StringComparison.Ordinal);
        Assert.Null(await WhyNotAsync(newer));

        SidePlan.Save(machine.Ceph, null);
        Assert.Null(await WhyNotAsync(older));

        Task<string?> WhyNotAsync(string binary) => StorageDowngrade.WhyNotAsync(machine.Ceph.Machine, binary, Token);
    }

    /// <summary>Writes a program that answers the two requests for help as a release with storage does.</summary>
    private static string WriteRelease(string path, string flagsOfEnable)
    {
        File.WriteAllText(
            path,
            $"""
            #!/bin/sh
            case "$*" in
              --help) echo storage-agent ;;
              'storage enable --help') echo '{flagsOfEnable}' ;;
              *) exit 2 ;;
            esac

            """
        );
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return path;
    }
}
