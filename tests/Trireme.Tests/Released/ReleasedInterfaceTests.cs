using System.Net;
using Trireme.Api;
using Trireme.Cluster;
using Trireme.TestKit;
using Trireme.Tests.Commands;

namespace Trireme.Tests.Released;

/// <summary>Commands, flags, settings, exit codes and JSON fields may be added, and never removed or changed.</summary>
public sealed class ReleasedInterfaceTests
{
    private static readonly string[] s_current = [.. PublicInterface.Describe()];

    public static TheoryData<string> Releases() => ["0.2.0", "0.3.0", "0.4.0"];

    [Theory]
    [MemberData(nameof(Releases))]
    public void Every_released_name_still_exists(string release)
    {
        // The record of the next release is a copy of this file.
        File.WriteAllLines(Path.Combine(AppContext.BaseDirectory, "interface.txt"), s_current);

        var removed = Recorded(release).Where(line => !IsRequirement(line)).Except(s_current).ToList();

        Assert.True(removed.Count == 0, $"Keep these beside their new names:\n{string.Join('\n', removed)}");
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public void No_released_command_requires_more_than_it_did(string release)
    {
        var recorded = Recorded(release);

        Assert.DoesNotContain(s_current.Where(IsRequirement).Except(recorded), line =>
            recorded.Contains($"command {line["required ".Length..].Split(':')[0]}")
        );
    }

    /// <summary>A release refuses unknown settings in <c>--config</c> and <c>config validate</c>.</summary>
    [Theory]
    [MemberData(nameof(Releases))]
    public void A_new_setting_is_not_written_while_it_is_unset(string release)
    {
        foreach (var role in Enum.GetValues<MachineRole>())
        {
            using var folder = new TempDirectory();
            var config = new MachineConfig
            {
                Name = "a",
                Role = role,
                AdvertiseAddress = IPAddress.Loopback,
                CreatedCluster = true,
            };
            config.Save(new MachineDirectory(folder.Path));

            var written = PublicInterface.KeysOf(File.ReadAllText(folder["config.yaml"]) + config.ToClusterYaml());

            Assert.Empty(written.Select(key => $"setting {key}").Except(Recorded(release)));
        }
    }

    /// <summary>Released binaries conduct the upgrade to this one, and parse its version with this pattern.</summary>
    [Fact]
    public void The_version_is_that_of_the_packages_in_a_form_that_releases_parse()
    {
        var packaged = typeof(ReleasedInterfaceTests).Assembly.GetName().Version!.ToString(3);

        Assert.Equal(packaged, ProductVersion.Trireme);
        Assert.Matches(@"\Av[0-9]{1,5}(\.[0-9]{1,5}){2}\+trireme(\.[0-9]{1,5}){3}\z", ProductVersion.Full);
    }

    /// <summary>Release 0.3.0 refuses a binary whose help does not name this command, if the cluster has storage.</summary>
    [Fact]
    public async Task The_short_help_shows_that_the_binary_has_replicated_storage()
    {
        var help = await Cli.Command("--help").RunAsync(TestContext.Current.CancellationToken);

        Assert.Contains("storage-agent", help.Output, StringComparison.Ordinal);
    }

    private static bool IsRequirement(string line) => line.StartsWith("required ", StringComparison.Ordinal);

    private static string[] Recorded(string release)
    {
        var lines = File.ReadAllLines(Path.Combine(AppContext.BaseDirectory, "Released", release, "interface.txt"));
        Assert.Contains("command trireme init", lines);
        return lines;
    }
}
