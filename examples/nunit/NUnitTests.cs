using k8s;
using NUnit.Framework;

namespace Operator;

/// <summary>All tests of the class share a cluster.</summary>
public sealed class NUnitTests
{
    private readonly WithCrds _fixture = new();

    [OneTimeTearDown]
    public void Stop() => _fixture.Dispose();

    [Test]
    public async Task A_website_has_two_replicas_by_default()
    {
        await _fixture.Cluster.ApplyAsync("{apiVersion: example.org/v1, kind: Website, metadata: {name: shop}, spec: {image: 'shop:1'}}");

        var site = await _fixture.Cluster.Client.CustomObjects.GetNamespacedCustomObjectAsync<Website>("example.org", "v1", "default", "websites", "shop");

        Assert.That(site.Spec.Replicas, Is.EqualTo(2));
    }
}
