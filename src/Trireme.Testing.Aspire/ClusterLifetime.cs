using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Trireme.Testing.Aspire;

/// <summary>Starts the cluster of a resource, tells Aspire how that goes, and stops it with the host.</summary>
internal sealed class ClusterLifetime(TriremeResource resource, TestClusterOptions options) : IHostedLifecycleService, IAsyncDisposable, IDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private Task _starting = Task.CompletedTask;
    private Task? _stopping;

    /// <summary>Returns when it runs or has failed; the resource's state says which.</summary>
    public Task BeginAsync(InitializeResourceEvent initializing)
    {
        lock (_lock)
        {
            return _stopping is null ? _starting = Task.Run(() => StartClusterAsync(initializing)) : Task.CompletedTask;
        }
    }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>After the projects have stopped: an operator gives its Lease free on the way out.</summary>
    public Task StoppedAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    /// <summary>For a host that is disposed without having been stopped.</summary>
    public ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            return new(_stopping ??= Task.Run(StopClusterAsync));
        }
    }

    // The cluster stops on the thread pool, whatever the caller's context is.
#pragma warning disable VSTHRD002
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();
#pragma warning restore VSTHRD002

    private async Task StartClusterAsync(InitializeResourceEvent aspire)
    {
        try
        {
            // Here Aspire waits for what this resource is to wait for.
            await aspire.Eventing.PublishAsync(new BeforeResourceStartedEvent(resource, aspire.Services), _stop.Token);
            await aspire.Notifications.PublishUpdateAsync(resource, state => state with { State = KnownResourceStates.Starting });
            var cluster = await TestCluster.StartAsync(options.LoggerFactory is NullLoggerFactory ? options with { LoggerFactory = new ResourceLog(aspire.Logger) } : options, _stop.Token);
            resource.Started.SetResult(cluster);
            aspire.Logger.LogInformation("For kubectl: export KUBECONFIG={Path}", cluster.Kubeconfig);
            await aspire.Notifications.PublishUpdateAsync(resource, state => state with
            {
                State = KnownResourceStates.Running,
                Urls = [new("https", cluster.Address.AbsoluteUri, IsInternal: false)],
                Properties = [.. state.Properties, new(CustomResourceKnownProperties.Source, cluster.Kubeconfig)],
            });
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The host stops.
        }
        catch (Exception e)
        {
            // Whatever it is: who waits for the resource must learn of it.
            resource.Started.TrySetException(e as TestClusterException ?? new(e.Message, e));
            aspire.Logger.LogError(e, "The cluster has not started");
            await aspire.Notifications.PublishUpdateAsync(resource, state => state with { State = KnownResourceStates.FailedToStart });
        }
    }

    private async Task StopClusterAsync()
    {
        await _stop.CancelAsync();
        await _starting;
        if (!resource.Started.TrySetCanceled(_stop.Token) && resource.Started.Task.IsCompletedSuccessfully)
        {
            await (await resource.Started.Task).DisposeAsync();
        }
    }
}
