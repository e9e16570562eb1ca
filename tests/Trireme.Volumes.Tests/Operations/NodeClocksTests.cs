using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Cluster.StorageSetup;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Volumes.Tests.Operations;

public sealed class NodeClocksTests
{
    [Theory]
    [InlineData(0, null)]
    [InlineData(60, "the clock of b is 60 s ahead of a's")]
    public async Task Clocks_are_compared_with_each_other_and_not_with_the_workstation(int skew, string? expected)
    {
        var time = new FakeTimeProvider();
        await using var api = new TestApi();
        Renew();

        var finding = new NodeClocks(api, time).FindSkewAsync(
            ["a", "b"],
            TimeSpan.FromMinutes(1),
            TestContext.Current.CancellationToken
        );
        await Eventually.HoldsAsync(() => api.Requests.Any(call => call.Verb == "list"), "it has begun");
        await Eventually.HoldsAsync(
            () =>
            {
                Renew();

                // Time crawls until two answers have been compared, so that a slow API cannot use up the wait.
                var hasCompared = api.Requests.Count(call => call.Verb == "list") > 2;
                time.Advance(TimeSpan.FromMilliseconds(hasCompared ? 200 : 5));
                return finding.IsCompleted;
            },
            "it has compared"
        );

        Assert.Equal(expected, (await finding)?.Message.Split(',')[0]);

        void Renew()
        {
            foreach (var (name, offset) in new[] { ("a", 3600), ("b", 3600 + skew) })
            {
                var renewed = time.GetUtcNow().AddSeconds(offset);
                api.Seed(
                    new Lease
                    {
                        Metadata = new() { Namespace = "kube-node-lease", Name = name },
                        Spec = new() { RenewTime = renewed },
                    }
                );
            }
        }
    }
}
