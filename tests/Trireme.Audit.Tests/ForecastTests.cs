using Trireme.Audit.Page;

namespace Trireme.Audit.Tests;

public sealed class ForecastTests
{
    private const string Cluster = """
        Inventory: {version: v1.36.0+trireme}
        Node/*: {facts: {supportsFailover: true}}
        Namespace/kube-system:
          metadata:
            annotations:
              trireme.dev/cluster-fast-failover: 'true'
              trireme.dev/cluster-surge-drains: 'true'

        """;

    private const string Protected = "template: {metadata: {annotations: {karpenter.sh/do-not-disrupt: 'true'}}}";
    private const string Anywhere = "template: {spec: {tolerations: [{operator: Exists, effect: NoSchedule}]}}";
    private const string NoSurge = "strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}";

    [Theory]
    [InlineData("", "NodeFails", "replaced in about 15 s", "Recreate")]
    [InlineData("", "Drain", "The replacement starts first", "Recreate")]
    [InlineData("", "NodeUnhealthy", "moved after 10 to 60 s", "trireme.dev/unhealthy")]
    [InlineData(NoSurge, "NodeFails", "waits 300 s", "maxSurge")]
    [InlineData(NoSurge, "NodeUnhealthy", "The pod stays", "maxSurge")]
    [InlineData(NoSurge, "Drain", "can start while it terminates", "fence")]
    [InlineData(Anywhere, "NodeFails", "waits 300 s", "NoSchedule")]
    [InlineData(Protected, "NodeFails", "waits 300 s", "karpenter.sh/do-not-disrupt")]
    [InlineData(Protected, "NodeUnhealthy", "only after 300 s", "karpenter.sh/do-not-disrupt")]
    [InlineData(Protected, "AutomaticReboot", "skipped", "karpenter.sh/do-not-disrupt")]
    public async Task The_page_says_what_an_event_would_do(string spec, string name, string outcome, string change)
    {
        var picture = await PictureAsync(spec);

        var prediction = picture
            .Workloads.Single(workload => workload.Subject!.Name == "bot")
            .Forecast.Single(found => found.Event == name);
        Assert.Contains(outcome, prediction.Outcome, StringComparison.Ordinal);
        Assert.Contains(change, prediction.Change, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "15 s")]
    [InlineData(NoSurge, "6 min")]
    [InlineData(Protected, "6 min")]
    [InlineData(Anywhere, "6 min")]
    public async Task The_estimated_outage_agrees(string spec, string outage)
    {
        var picture = await PictureAsync(spec);

        var node = picture.Zones.SelectMany(zone => zone.Machines).Single(machine => machine.Name == "w1");
        Assert.Contains($"Deployment default/bot would be down for about {outage}", node.Verdict.Reasons);
    }

    [Fact]
    public async Task A_budget_that_needs_every_replica_blocks_a_drain_without_a_surge()
    {
        const string Budget = """

            PodDisruptionBudget/bot:
              spec: {minAvailable: 1, selector: {matchLabels: {app: bot}}}
              status: {expectedPods: 1, desiredHealthy: 1}
            """;

        var picture = await PictureAsync(NoSurge + Budget);

        var forecast = picture.Workloads.Single(workload => workload.Subject!.Name == "bot").Forecast;
        Assert.Contains(forecast, found => found.Outcome.Contains("needs every replica", StringComparison.Ordinal));
    }

    private static async Task<Picture> PictureAsync(string spec)
    {
        await using var example = new ExampleCluster(
            $"{Cluster}Deployment/bot:\n  runsOn: [w1]\n  spec:\n    replicas: 1\n    {spec}"
        );
        return Picture.Of(await example.ReadAsync());
    }
}
