using k8s;
using k8s.Models;
using Trireme.Testing;
using Xunit;

namespace Operator;

/// <summary>Each test has a cluster of its own, in which the operator runs with the rights of its ServiceAccount.</summary>
public sealed class WebsiteOperatorTests : IAsyncLifetime
{
    private readonly CancellationTokenSource _stop = new(TimeSpan.FromMinutes(2));
    private TestCluster _cluster = null!;
    private Task _operator = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await TestCluster.StartAsync(new() { Manifests = [Path.Combine(AppContext.BaseDirectory, "deploy.yaml")], Nodes = 1 });
        _operator = new WebsiteOperator(new Kubernetes(await _cluster.ConfigurationOfAsync("default", "website-operator"))).RunAsync(_stop.Token);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _operator);
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task A_website_has_pods_for_as_long_as_it_exists()
    {
        await ApplyAsync(new("shop:1"));
        await RunningAsync(2);

        await _cluster.Client.CustomObjects.DeleteNamespacedCustomObjectAsync("example.org", "v1", "default", "websites", "shop", cancellationToken: _stop.Token);
        await RunningAsync(0);
    }

    [Fact]
    public async Task An_image_needs_a_version() =>
        Assert.Contains("name a version", (await Assert.ThrowsAsync<TestClusterException>(() => ApplyAsync(new("shop:latest")))).Message);

    [Fact]
    public async Task Neither_conflicts_nor_an_expired_watch_stop_the_operator()
    {
        await using var conflicts = _cluster.Faults.Conflict("deployments", times: 3);
        await ApplyAsync(new("shop:1"));
        await RunningAsync(2);
        Assert.Equal(3, conflicts.Hits);

        Assert.NotEqual(0, _cluster.Faults.ExpireWatches("websites"));
        await ApplyAsync(new("shop:1", Replicas: 3));
        await RunningAsync(3);
    }

    private Task ApplyAsync(WebsiteSpec spec) => _cluster.ApplyObjectsAsync([new Website { Metadata = new() { Name = "shop" }, Spec = spec }], _stop.Token);

    private async Task RunningAsync(int pods)
    {
        while ((await _cluster.Client.CoreV1.ListNamespacedPodAsync("default", cancellationToken: _stop.Token)).Items.Count(p => p.Status.Phase == "Running") != pods)
        {
            await Task.Delay(20, _stop.Token);
        }
    }
}
