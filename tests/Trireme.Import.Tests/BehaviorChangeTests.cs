namespace Trireme.Import.Tests;

public sealed class BehaviorChangeTests : TwoClusters
{
    [Theory]
    [InlineData("true")]
    [InlineData("false")]
    public async Task Workloads_that_the_target_treats_differently_are_named(string setting)
    {
        await Target.ApplyAsync(
            "Namespace",
            "kube-system",
            "metadata: {annotations: {trireme.dev/cluster-fast-failover: '" + setting + "'}}"
        );
        await Source.ApplyAsync("Deployment", "shop/web", Workload());
        await Source.ApplyAsync(
            "Deployment",
            "shop/bot",
            Workload().Insert("spec: {".Length, "strategy: {type: Recreate}, ")
        );

        var report = await ImportAsync();

        Assert.Equal(
            setting == "true",
            Entry(report, "web")
                .Warnings.Any(text => text.Contains("keeps running beside the new one", StringComparison.Ordinal))
        );
        Assert.Empty(Entry(report, "bot").Warnings);
    }
}
