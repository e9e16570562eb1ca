using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.GarbageCollection;

/// <summary>A metadata informer for each kind that can be deleted, following what the API serves, and the mapping from kinds to resources.</summary>
internal sealed class ResourceMonitors(InformerFactory informers, DiscoveryClient discovery, TimeProvider time, ILogger logger)
{
    // Nothing owns by them or is worth collecting: they expire by themselves, and there are many.
    private static readonly HashSet<(string Group, string Plural)> s_ignored = [("", "events"), ("events.k8s.io", "events")];

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Group, string Plural), Monitor> _monitors = [];
    private Dictionary<(string Group, string Kind), ResourceInfo> _kinds = [];

    /// <summary>Whether every kind that is watched has been listed once.</summary>
    public bool HasSynced
    {
        get
        {
            lock (_lock)
            {
                return _monitors.Count > 0 && _monitors.Values.All(m => m.HasSynced());
            }
        }
    }

    /// <summary>The resource of a kind in any version of its group; null when the API serves none.</summary>
    public ResourceInfo? Resolve(string? apiVersion, string? kind)
    {
        var slash = apiVersion?.IndexOf('/', StringComparison.Ordinal) ?? -1;
        var group = slash < 0 ? "" : apiVersion![..slash];
        lock (_lock)
        {
            return _kinds.GetValueOrDefault((group, kind ?? ""));
        }
    }

    /// <summary>Starts monitors of new kinds, stops those of kinds that are gone, and replaces those whose kind is now served in another version.</summary>
    /// <param name="onChange">Called for each object that comes or changes.</param>
    /// <param name="onDelete">Called for each object that goes.</param>
    /// <param name="cancellationToken">Ends discovery, and every monitor that it started.</param>
    /// <returns>Whether every group answered.</returns>
    /// <exception cref="ApiException">Discovery was refused.</exception>
    public async Task<bool> RefreshAsync(Action<ResourceInfo, ObjectMeta> onChange, Action<ObjectMeta> onDelete, CancellationToken cancellationToken)
    {
        var found = await discovery.DiscoverAsync(cancellationToken);
        var wanted = found.Resources.Where(r => r.Can("list", "watch", "delete") && !s_ignored.Contains((r.Info.Group, r.Info.Plural)))
            .ToDictionary(r => (r.Info.Group, r.Info.Plural), r => r.Info);
        List<KeyValuePair<(string Group, string Plural), Monitor>> outdated;
        lock (_lock)
        {
            var kinds = new Dictionary<(string, string), ResourceInfo>();
            foreach (var resource in found.Resources.Where(r => r.Can("get")))
            {
                kinds.TryAdd((resource.Info.Group, resource.Info.Kind), resource.Info);
            }

            foreach (var (key, info) in _kinds.Where(k => Failed(k.Value)))
            {
                kinds.TryAdd(key, info);
            }

            _kinds = kinds;
            outdated = [.. _monitors.Where(m => wanted.GetValueOrDefault(m.Key) != m.Value.Resource && !Failed(m.Value.Resource))];
        }

        // They end first: what one still had to tell would undo what its successor has told.
        foreach (var (key, monitor) in outdated)
        {
            logger.LogDebug("No longer watching {Resource} in {Version}", key.Plural, monitor.Resource.ApiVersion);
            await monitor.Stop.CancelAsync();
            await monitor.Running;
            monitor.Stop.Dispose();
        }

        var left = outdated.ToDictionary(m => m.Key, m => m.Value.Objects().ToList());
        lock (_lock)
        {
            outdated.ForEach(m => _monitors.Remove(m.Key));
            foreach (var (key, info) in wanted.Where(w => !_monitors.ContainsKey(w.Key)))
            {
                // Pods are the most, and the other controllers hold them already.
                var own = key == ("", "pods") ? null : informers.ForMetadata(info);
                var inherited = left.Remove(key, out var objects) ? objects : [];
                _monitors.Add(key, own is null
                    ? Start(info, informers.For<Pod>(), stop => Task.Delay(Timeout.InfiniteTimeSpan, time, stop), inherited, onChange, onDelete, cancellationToken)
                    : Start(info, own.Informer, own.RunAsync, inherited, onChange, onDelete, cancellationToken));
            }
        }

        // With the kind its objects are gone, but nobody watches any more who could tell.
        foreach (var gone in left.Values.SelectMany(objects => objects))
        {
            onDelete(gone);
        }

        return found.FailedGroups.Count == 0;

        // A version whose server is down at the moment is still there.
        bool Failed(ResourceInfo resource) => found.FailedGroups.Contains(resource.ApiVersion);
    }

    /// <summary>Waits for the monitors to end, after their token was cancelled.</summary>
    public async Task StopAsync()
    {
        List<Monitor> monitors;
        lock (_lock)
        {
            monitors = [.. _monitors.Values];
            _monitors.Clear();
        }

        await Task.WhenAll(monitors.Select(m => m.Running));
        monitors.ForEach(m => m.Stop.Dispose());
    }

    /// <remarks>What it inherits from the monitor of another version counts as there until the first list: an owner must not take its dependents for gone meanwhile.</remarks>
    private static Monitor Start<T>(
        ResourceInfo resource,
        ISharedInformer<T> informer,
        Func<CancellationToken, Task> run,
        List<ObjectMeta> inherited,
        Action<ResourceInfo, ObjectMeta> onChange,
        Action<ObjectMeta> onDelete,
        CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T>
    {
        var handler = new ResourceEventHandler<T>(
            obj => onChange(resource, obj.Metadata),
            (old, now) =>
            {
                if (old.Metadata.Uid != now.Metadata.Uid)
                {
                    // Deleted and made again between two looks.
                    onDelete(old.Metadata);
                }

                onChange(resource, now.Metadata);
            },
            gone => onDelete(gone.Metadata));
        var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

        // Not under the caller's lock, which the handler needs.
        var listening = Task.Run(() => informer.AddEventHandler(handler), CancellationToken.None);
        return new Monitor(resource, () => listening.IsCompleted && informer.HasSynced, () => informer.Indexer.List().Select(o => o.Metadata).Concat(inherited), stop, FollowAsync());

        async Task FollowAsync()
        {
            await listening.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            await Task.WhenAll(run(stop.Token), DropInheritedAsync()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Run(() => informer.RemoveEventHandler(handler), CancellationToken.None);
        }

        async Task DropInheritedAsync()
        {
            await informer.WaitForSyncAsync(stop.Token);
            foreach (var gone in inherited.Where(meta => informer.Indexer.Get(meta.Namespace, meta.Name ?? "")?.Metadata.Uid != meta.Uid))
            {
                onDelete(gone);
            }

            inherited = [];
        }
    }

    private sealed record Monitor(ResourceInfo Resource, Func<bool> HasSynced, Func<IEnumerable<ObjectMeta>> Objects, CancellationTokenSource Stop, Task Running);
}
