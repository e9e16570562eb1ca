using k8s;
using Microsoft.VisualStudio.TestTools.UnitTesting;

[assembly: Parallelize]

namespace Operator;

/// <summary>All tests of the class share a cluster.</summary>
[TestClass]
public sealed class MSTestTests
{
    private static readonly WithCrds s_fixture = new();

    [ClassCleanup]
    public static void Stop() => s_fixture.Dispose();

    [TestMethod]
    public async Task A_website_has_two_replicas_by_default()
    {
        await s_fixture.Cluster.ApplyAsync("{apiVersion: example.org/v1, kind: Website, metadata: {name: shop}, spec: {image: 'shop:1'}}");

        var site = await s_fixture.Cluster.Client.CustomObjects.GetNamespacedCustomObjectAsync<Website>("example.org", "v1", "default", "websites", "shop");

        Assert.AreEqual(2, site.Spec.Replicas);
    }
}
