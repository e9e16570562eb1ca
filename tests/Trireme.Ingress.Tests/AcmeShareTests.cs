using System.Globalization;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;

namespace Trireme.Ingress.Tests;

/// <summary>What a namespace with many orders leaves to the others.</summary>
public sealed class AcmeShareTests : AcmeScenario
{
    [Fact]
    public async Task A_namespace_with_few_orders_goes_ahead_of_the_older_ones_of_a_busy_namespace()
    {
        await PrepareAsync();
        var quiet = await Rig.NewNamespaceAsync();
        var earlier = Enumerable.Range(0, 20).Select(i => (Space, new[] { $"{i}.test" }, DateTimeOffset.UtcNow));
        Rig.Api.Seed(AcmeFixtures.Account(Pebble.Account.Server, earlier));
        await ApplyAsync("busy", "busy.test");
        await ApplyAsync("quiet", "quiet.test", space: quiet);

        await ServeAsync(Pebble.Account);

        await HasNamesAsync("quiet", "quiet.test", quiet);
        await HasNamesAsync("busy", "busy.test");
        Assert.True(VersionOf(quiet, "quiet") < VersionOf(Space, "busy"));
    }

    [Fact]
    public async Task A_busy_namespace_does_not_push_the_orders_of_another_out_of_the_log()
    {
        await PrepareAsync();
        var time = DateTimeOffset.UtcNow.AddDays(-30);
        var large = Enumerable
            .Range(0, 450)
            .Select(i => (Space, Enumerable.Range(0, 100).Select(j => $"{i}.{j}.test").ToArray(), time));
        Rig.Api.Seed(AcmeFixtures.Account(Pebble.Account.Server, large.Prepend(("quiet", ["quiet.test"], time))));
        await ApplyAsync("busy", "busy.test");

        await ServeAsync(Pebble.Account);

        await HasNamesAsync("busy", "busy.test");
        var log = Rig.Api.Peek<Secret>(Own, AcmeSecrets.Account)!.Data!["orders.json"];
        Assert.InRange(log.Length, 500_000, 610_000);
        Assert.Contains("\"quiet\"", Encoding.UTF8.GetString(log), StringComparison.Ordinal);
    }

    private long VersionOf(string space, string secret) =>
        long.Parse(Rig.Api.Peek<Secret>(space, secret)!.Metadata.ResourceVersion!, CultureInfo.InvariantCulture);
}
