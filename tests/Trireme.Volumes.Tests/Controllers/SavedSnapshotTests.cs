using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;
using Trireme.Volumes.Controllers;

namespace Trireme.Volumes.Tests.Controllers;

public sealed class SavedSnapshotTests(RunningControllers cluster) : IClassFixture<RunningControllers>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("whole")]
    [InlineData("without-uid")]
    public async Task A_saved_content_keeps_its_snapshot_until_it_is_bound_and_deleted_again(string name)
    {
        var original = await SnapshotAsync(name);
        var contentName = original.Metadata.Name!;
        var saved = ManifestOf(original);
        if (name == "without-uid")
        {
            saved["spec"]!["volumeSnapshotRef"]!.AsObject().Remove("uid");
        }

        await cluster.PatchAsync<VolumeSnapshotContent>(contentName, """{"spec": {"deletionPolicy": "Retain"}}""");
        await cluster.DeleteAsync<VolumeSnapshot>(name);
        await cluster.DeleteAsync<VolumeSnapshotContent>(contentName);

        Assert.Equal(original.Handle, (await CreateContentAsync(saved)).Handle);
        await cluster.DeleteAsync<VolumeSnapshotContent>(contentName);
        Assert.True(await ExistsInCephAsync(original));

        await CreateContentAsync(saved);
        await Eventually.HoldsAsync(() => Advice() is not null, "the advice is recorded");
        await CreateAsync<VolumeSnapshot>(
            $$"""
            {
              "apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshot",
              "metadata": { "namespace": "default", "name": "{{name}}-restored" },
              "spec": { "source": { "volumeSnapshotContentName": "{{contentName}}" } }
            }
            """
        );
        await cluster.PatchAsync<VolumeSnapshotContent>(contentName, Advice()!.Split(" -p ")[1].Trim('\''));
        await cluster.UntilAsync<VolumeSnapshot>($"{name}-restored", found => found!.IsReady);

        await cluster.DeleteAsync<VolumeSnapshot>($"{name}-restored");
        await cluster.UntilAsync<VolumeSnapshotContent>(contentName, found => found is null);
        Assert.NotNull((await CreateContentAsync(saved)).Error);
        Assert.False(await ExistsInCephAsync(original));
        await cluster.DeleteAsync<VolumeSnapshotContent>(contentName);

        string? Advice() =>
            cluster
                .Api.PeekAll<Event>()
                .FirstOrDefault(e => e.Reason == "SnapshotDataKept" && e.InvolvedObject?.Name == contentName)
                ?.Message;
    }

    [Fact]
    public async Task A_snapshot_is_deleted_with_the_last_content_that_names_it()
    {
        var original = await SnapshotAsync("twins");
        var twin = ManifestOf(original);
        twin["metadata"]!["name"] = "twin";
        twin["spec"]!["source"] = new JsonObject { ["snapshotHandle"] = $"{original.Handle}" };
        twin["spec"]!["volumeSnapshotRef"] = new JsonObject { ["namespace"] = "default", ["name"] = "twin" };
        await CreateContentAsync(twin);

        await cluster.DeleteAsync<VolumeSnapshot>("twins");
        await cluster.UntilAsync<VolumeSnapshotContent>(original.Metadata.Name!, found => found is null);
        Assert.True(await ExistsInCephAsync(original));

        await cluster.DeleteAsync<VolumeSnapshotContent>("twin");
        Assert.False(await ExistsInCephAsync(original));
    }

    private static JsonNode ManifestOf(VolumeSnapshotContent content)
    {
        var manifest = JsonNode.Parse(ModelJson.ToUtf8(content))!;
        manifest["metadata"]!.AsObject().Remove("resourceVersion");
        return manifest;
    }

    private async Task<VolumeSnapshotContent> SnapshotAsync(string name)
    {
        await cluster.ProvisionAsync(name);
        var snapshot = await cluster.SnapshotAsync(name);
        return await cluster.UntilAsync<VolumeSnapshotContent>(snapshot.ContentName, found => found!.IsReady);
    }

    private Task<T> CreateAsync<T>(string json)
        where T : class, IKubernetesObject<T> =>
        cluster.Api.CreateAsync(ModelJson.Read<T>(Encoding.UTF8.GetBytes(json)), Token);

    private async Task<VolumeSnapshotContent> CreateContentAsync(JsonNode manifest)
    {
        var created = await CreateAsync<VolumeSnapshotContent>(manifest.ToJsonString());
        return await cluster.UntilAsync<VolumeSnapshotContent>(created.Metadata.Name!, found =>
            found is { IsReady: true } or { Error: not null }
        );
    }

    private async Task<bool> ExistsInCephAsync(VolumeSnapshotContent content) =>
        (await cluster.Ceph.RbdAsync(["ls", TestCeph.Pool], Token)).Contains(
            content.Handle!.Value.Name,
            StringComparison.Ordinal
        );
}
