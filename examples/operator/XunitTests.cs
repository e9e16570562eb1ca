using k8s;
using Xunit;

namespace Operator;

/// <summary>All tests of the class share a cluster.</summary>
public sealed class XunitTests(WithCrds fixture) : IClassFixture<WithCrds>
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_website_has_two_replicas_by_default()
    {
        await fixture.Cluster.ApplyAsync("{apiVersion: example.org/v1, kind: Website, metadata: {name: shop}, spec: {image: 'shop:1'}}", Stop);

        var site = await fixture.Cluster.Client.CustomObjects.GetNamespacedCustomObjectAsync<Website>("example.org", "v1", "default", "websites", "shop", Stop);

        Assert.Equal(2, site.Spec.Replicas);
    }
}
