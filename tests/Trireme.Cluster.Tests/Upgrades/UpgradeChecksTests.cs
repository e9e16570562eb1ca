using Trireme.Api;
using Trireme.Api.Models.Networking.V1;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Turns;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Upgrades;

public sealed class UpgradeChecksTests
{
    [Fact]
    public async Task The_plan_lists_the_routes_that_would_close()
    {
        await using var api = new TestApi();
        api.Seed(
            new IngressClass
            {
                Metadata = new() { Name = "ours" },
                Spec = new() { Controller = ClusterDefaults.IngressController },
            }
        );
        foreach (var name in new[] { "ours", "theirs" })
        {
            api.Seed(
                new Api.Models.Networking.V1.Ingress
                {
                    Metadata = new()
                    {
                        Namespace = "default",
                        Name = name,
                        Annotations = new() { ["haproxy.org/auth-type"] = "basic-auth" },
                    },
                    Spec = new() { IngressClassName = name, Rules = [new() { Host = "admin.test" }] },
                }
            );
        }

        var check = Assert.Single(await UpgradeRouteChecks.ReadAsync(api, TestContext.Current.CancellationToken));

        Assert.Equal(CheckResult.Noted, check.Result);
        Assert.StartsWith("Ingress default/ours will be closed", check.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "amd64", CheckResult.Passed, "there is a binary")]
    [InlineData(false, "amd64", CheckResult.Refused, "pi needs a binary for arm64")]
    [InlineData(true, null, CheckResult.Refused, "server: too old")]
    public void Two_architectures_need_two_binaries_and_servers_that_know_of_them(
        bool hasArm,
        string? serverReports,
        CheckResult result,
        string text
    )
    {
        var builds = new Dictionary<string, ProgramId> { ["amd64"] = TestPrograms.Program(31) };
        if (hasArm)
        {
            builds["arm64"] = TestPrograms.Program(31, 'b');
        }

        var report = new ProgramReport { Node = TestPrograms.Program(30), Architecture = "arm64" };
        var check = UpgradeArchitectureCheck.Of(
            new(builds["amd64"]) { Builds = builds },
            [
                new("server", true, report with { Architecture = serverReports }) { Architecture = "amd64" },
                new("pi", false, report) { Architecture = "arm64" },
            ]
        );

        Assert.Equal(result, check!.Result);
        Assert.StartsWith(text, check.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0.1.0", "0.4.0", false)]
    [InlineData("0.4.999", "0.4.1000", false)]
    [InlineData("0.4.1000", "0.4.1000", false)]
    [InlineData("0.4.1000", "0.4.999", true)]
    [InlineData("0.10.0", "0.9.2000", true)]
    public void The_plan_notes_a_downgrade(string running, string target, bool isDowngrade)
    {
        var checks = UpgradeChecks.Of(
            new()
            {
                Program = Build(target),
                Machines = [new("worker", false, new ProgramReport { Node = Build(running) })],
                Members = [],
                Room = (new(1L << 40, 1L << 40, 0), 0),
                Now = DateTimeOffset.UnixEpoch,
            }
        );

        Assert.Equal(isDowngrade, checks.Any(check => check is { Name: "downgrade", Result: CheckResult.Noted }));

        static ProgramId Build(string version)
        {
            Assert.True(ProgramVersion.TryParse($"v1.30.0+trireme.{version}", out var parsed));
            return new(TestPrograms.Program(30).Hash, parsed);
        }
    }

    [Theory]
    [InlineData(32, CheckResult.Refused)]
    [InlineData(30, CheckResult.Noted)]
    public void A_ca_rotation_a_pause_or_a_full_disk_stops_an_upgrade_but_not_a_rollback(int target, CheckResult result)
    {
        var checks = UpgradeChecks.Of(
            new()
            {
                Program = TestPrograms.Program(target),
                Order = new()
                {
                    Id = "1",
                    Program = TestPrograms.Program(31),
                    Former = TestPrograms.Program(30),
                },
                Machines = [],
                Members = [],
                Room = (new(100L << 30, 10L << 30, 10L << 30), 100 << 20),
                IsPaused = true,
                Rollouts =
                [
                    .. new[] { Rollout.CaRotation, Rollout.Settings }.Select(kind => new Rollout
                    {
                        Id = "1",
                        Kind = kind,
                        Cause = "test",
                    }),
                ],
                Now = DateTimeOffset.UnixEpoch,
            }
        );

        Assert.Equal(result, checks.Single(check => check.Name == "ca-rotation").Result);
        Assert.Equal(result, checks.Single(check => check.Name == "automation").Result);
        Assert.Equal(result, checks.Single(check => check.Name == "rollout").Result);
        Assert.Equal(
            result == CheckResult.Refused,
            checks.Single(check => check.Name == "room").Result == CheckResult.Refused
        );
    }
}
