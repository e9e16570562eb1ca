using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Testing;
using k8s;
using Trireme.Testing;
using Trireme.Testing.Aspire;
using Xunit;

namespace AppHostTests;

public sealed class AppHostTests : IDisposable
{
    private readonly CancellationTokenSource _stop = new(TimeSpan.FromMinutes(5));

    public void Dispose() => _stop.Dispose();

    [Fact]
    public async Task The_operator_works_in_the_cluster_which_stops_with_the_host()
    {
        await using var builder = await DistributedApplicationTestingBuilder.CreateAsync<Projects.AppHost>(_stop.Token);
        await using var app = await builder.BuildAsync(_stop.Token);
        await app.StartAsync(_stop.Token);
        await app.ResourceNotifications.WaitForResourceHealthyAsync("k8s", _stop.Token);
        var cluster = await builder.Resources.OfType<TriremeResource>().Single().GetClusterAsync(_stop.Token);

        await cluster.ApplyAsync("{apiVersion: example.org/v1, kind: Website, metadata: {name: shop}, spec: {image: 'shop:1'}}", _stop.Token);
        while ((await cluster.Client.CoreV1.ListNamespacedPodAsync("default", cancellationToken: _stop.Token)).Items.Count(p => p.Status.Phase == "Running") != 2)
        {
            await Task.Delay(20, _stop.Token);
        }

        await app.StopAsync(_stop.Token);
        Assert.False(File.Exists(cluster.Kubeconfig));
    }

    [Fact]
    public async Task A_cluster_whose_manifest_is_missing_fails_and_who_needs_it_does_not_start()
    {
        await using var builder = await DistributedApplicationTestingBuilder.CreateAsync<Projects.AppHost>(_stop.Token);
        builder.Resources.Clear();
        var broken = builder.AddTrireme("broken", new() { Manifests = ["nowhere"] });
        builder.AddExecutable("waits", "dotnet", ".", "--version").WaitFor(broken, WaitBehavior.StopOnResourceUnavailable);
        builder.AddExecutable("refers", "dotnet", ".", "--version").WithReference(broken);
        await using var app = await builder.BuildAsync(_stop.Token);

        await app.StartAsync(_stop.Token);

        Assert.Contains(Path.Combine("AppHost", "nowhere"), (await Assert.ThrowsAsync<TestClusterException>(() => broken.Resource.GetClusterAsync(_stop.Token))).Message);
        foreach (var resource in new[] { "broken", "waits", "refers" })
        {
            Assert.Equal(KnownResourceStates.FailedToStart, await app.ResourceNotifications.WaitForResourceAsync(resource, KnownResourceStates.TerminalStates, _stop.Token));
        }
    }

    [Fact]
    public void A_container_is_refused_unless_it_is_to_be_published()
    {
        var running = DistributedApplication.CreateBuilder();
        Assert.Throws<ArgumentException>(() => running.AddContainer("operator", "operator").WithReference(running.AddTrireme("k8s")));

        var publishing = DistributedApplication.CreateBuilder(["--operation", "publish"]);
        var k8s = publishing.AddTrireme("k8s");
        Assert.Empty(publishing.AddContainer("operator", "operator").WithReference(k8s).Resource.Annotations.OfType<EnvironmentCallbackAnnotation>());
        Assert.True(k8s.Resource.IsExcludedFromPublish());
    }
}
