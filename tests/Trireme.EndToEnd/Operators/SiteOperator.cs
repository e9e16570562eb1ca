using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using System.Threading.Channels;
using k8s;
using k8s.Autorest;
using k8s.LeaderElection;
using k8s.LeaderElection.ResourceLock;
using k8s.Models;

namespace Trireme.EndToEnd.Operators;

/// <summary>
/// One replica of an operator, of nothing but KubernetesClient. While it leads, every <see cref="Site"/> owns a ConfigMap with its URL, and has an entry in a directory outside
/// of the cluster, for which there is a finalizer. It looks at a site only when a watch tells it to.
/// </summary>
internal sealed class SiteOperator : IAsyncDisposable
{
    public const string Lease = "site-operator";
    public const string Finalizer = Site.Group + "/directory";

    private readonly Kubernetes _client;
    private readonly string _space, _name;
    private readonly ConcurrentDictionary<string, string> _directory;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    public SiteOperator(KubernetesClientConfiguration server, string space, string name, ConcurrentDictionary<string, string> directory)
    {
        (_client, _space, _name, _directory) = (new Kubernetes(server), space, name, directory);
        _running = RepeatAsync(LeadOnceAsync, _stop.Token);
    }

    /// <summary>What went wrong last. It is tried again, as operators do: a server may not know a new kind or a new role yet.</summary>
    public string LastError { get; private set; } = "";

    /// <summary>Ends as a killed process does: the lease is not given back.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _client.Dispose();
        _stop.Dispose();
    }

    private async Task LeadOnceAsync(CancellationToken stop)
    {
        using var elector = new LeaderElector(new LeaderElectionConfig(new LeaseLock(_client, _space, Lease, _name))
        {
            LeaseDuration = TimeSpan.FromSeconds(6),
            RenewDeadline = TimeSpan.FromSeconds(4),
            RetryPeriod = TimeSpan.FromSeconds(1),
        });
        using var term = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var working = Task.CompletedTask;
        elector.OnStartedLeading += () => working = WorkAsync(term.Token);
        try
        {
            await elector.RunUntilLeadershipLostAsync(term.Token);
        }
        finally
        {
            await term.CancelAsync();
            await working;
        }
    }

    private Task WorkAsync(CancellationToken term)
    {
        var queue = Channel.CreateUnbounded<string>();
        return Task.WhenAll(RepeatAsync(FollowSitesAsync, term), RepeatAsync(FollowOwnedAsync, term), RepeatAsync(ReconcileAllAsync, term));

        async Task FollowSitesAsync(CancellationToken stop)
        {
            var list = await _client.CustomObjects.ListNamespacedCustomObjectAsync<SiteList>(Site.Group, "v1", _space, Site.Plural, cancellationToken: stop);
            Array.ForEach(list.Items, site => queue.Writer.TryWrite(site.Name()));
            await foreach (var (_, site) in _client.CustomObjects.WatchListNamespacedCustomObjectAsync(
                Site.Group, "v1", _space, Site.Plural, resourceVersion: list.Metadata.ResourceVersion, cancellationToken: stop))
            {
                queue.Writer.TryWrite(((JsonElement)site).GetProperty("metadata").GetProperty("name").GetString()!);
            }
        }

        async Task FollowOwnedAsync(CancellationToken stop)
        {
            // What has gone while nobody watched is in no list.
            var from = (await _client.CoreV1.ListNamespacedConfigMapAsync(_space, labelSelector: "site", cancellationToken: stop)).Metadata.ResourceVersion;
            _directory.Keys.ToList().ForEach(name => queue.Writer.TryWrite(name));
            await foreach (var (_, owned) in _client.CoreV1.WatchListNamespacedConfigMapAsync(_space, labelSelector: "site", resourceVersion: from, cancellationToken: stop))
            {
                queue.Writer.TryWrite(owned.GetLabel("site"));
            }
        }

        // A name leaves the queue when it has been dealt with.
        async Task ReconcileAllAsync(CancellationToken stop)
        {
            while (await queue.Reader.WaitToReadAsync(stop) && queue.Reader.TryPeek(out var name))
            {
                await ReconcileAsync(name, stop);
                await queue.Reader.ReadAsync(stop);
            }
        }
    }

    private async Task ReconcileAsync(string name, CancellationToken stop)
    {
        var sites = _client.CustomObjects;
        Site site;
        try
        {
            site = await sites.GetNamespacedCustomObjectAsync<Site>(Site.Group, "v1", _space, Site.Plural, name, stop);
        }
        catch (HttpOperationException e) when (e.Response.StatusCode == HttpStatusCode.NotFound)
        {
            return;
        }

        if (site.Metadata.DeletionTimestamp is not null)
        {
            _directory.TryRemove(name, out _);
            if (site.RemoveFinalizer(Finalizer))
            {
                await sites.ReplaceNamespacedCustomObjectAsync(site, Site.Group, "v1", _space, Site.Plural, name, cancellationToken: stop);
            }

            return;
        }

        if (site.AddFinalizer(Finalizer))
        {
            site = await sites.ReplaceNamespacedCustomObjectAsync<Site>(site, Site.Group, "v1", _space, Site.Plural, name, cancellationToken: stop);
        }

        var url = _directory[name] = $"https://{site.Spec!.Host}:{site.Spec.Port}";
        var owner = new V1OwnerReference { ApiVersion = site.ApiVersion, Kind = site.Kind, Name = name, Uid = site.Uid(), Controller = true, BlockOwnerDeletion = true };
        var owned = new V1ConfigMap
        {
            ApiVersion = "v1",
            Kind = "ConfigMap",
            Metadata = new V1ObjectMeta { Name = name, Labels = new Dictionary<string, string> { ["site"] = name }, OwnerReferences = [owner] },
            Data = new Dictionary<string, string> { ["url"] = url },
        };
        await _client.CoreV1.PatchNamespacedConfigMapAsync(new V1Patch(owned, V1Patch.PatchType.ApplyPatch), name, _space, fieldManager: Lease, force: true, cancellationToken: stop);
        if (site.Status?.ObservedGeneration != site.Generation())
        {
            site.Status = new SiteStatus(site.Generation(), _name);
            await sites.ReplaceNamespacedCustomObjectStatusAsync(site, Site.Group, "v1", _space, Site.Plural, name, cancellationToken: stop);
        }
    }

    private async Task RepeatAsync(Func<CancellationToken, Task> work, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await work(stop);
            }
            catch (Exception e) when (stop.IsCancellationRequested || e is HttpOperationException or HttpRequestException or KubernetesException or IOException)
            {
                LastError = $"{_name}: {e.Message}";
            }

            await Task.Delay(100, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
