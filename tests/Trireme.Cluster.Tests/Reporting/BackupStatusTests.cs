using Trireme.Api.Models.Admissionregistration.V1;
using Trireme.Cluster.Reporting;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Reporting;

public sealed class BackupStatusTests
{
    [Theory]
    [InlineData("""{"claims": [{"name": "data", "volume": "pv", "source": "copy"}]}""", true)]
    [InlineData("""{"stoppedOwners": ["job"]}""", false)]
    [InlineData("edited", true)]
    public async Task An_unfinished_restore_is_a_warning(string hold, bool warns)
    {
        await using var api = new TestApi();
        api.Seed(
            new ValidatingAdmissionPolicy
            {
                Metadata = new()
                {
                    Name = "trireme-restore-shop",
                    Annotations = new() { ["trireme.dev/restore"] = hold },
                },
                Spec = new()
                {
                    MatchConstraints = new()
                    {
                        ResourceRules =
                        [
                            new()
                            {
                                ApiGroups = [""],
                                ApiVersions = ["v1"],
                                Operations = ["CREATE"],
                                Resources = ["pods"],
                            },
                        ],
                    },
                    Validations = [new() { Expression = "false" }],
                },
            }
        );

        var stoppedClock = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        var status = await new ClusterStatusReader(api, null, stoppedClock).ReadAsync(
            TestContext.Current.CancellationToken
        );

        Assert.Equal(
            warns,
            status.Warnings.Any(warning => warning.Contains("namespace shop is unfinished", StringComparison.Ordinal))
        );
    }
}
