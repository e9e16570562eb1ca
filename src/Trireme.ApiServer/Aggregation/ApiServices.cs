using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api.Discovery;
using Trireme.Api.Models;
using Trireme.Api.Models.Apiregistration.V1;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.ResourceMetrics;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Aggregation;

/// <summary>Follows the cluster's APIServices: which versions other servers serve, and whether these answer.</summary>
/// <remarks>
/// Every API server looks for itself and goes by what it sees, so that one that is cut off from an extension does not take it from the others. What is built in stays ours, but for
/// the metrics of pods and nodes: those a metrics-server may serve for as long as it answers.
/// </remarks>
internal sealed class ApiServices(IResourceReader reader, Loopback loopback, Func<APIServiceSpec, ExtensionServer> connect, TimeProvider time, ILogger<ApiServices> logger) : IResourceObserver
{
    private const string Available = "Available";

    private static readonly TimeSpan s_tick = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);

    // Observers hear of a change before readers can see it, so the list is read again for a while.
    private static readonly TimeSpan s_settleTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_resync = TimeSpan.FromSeconds(10);

    // Servers that see it differently would contradict each other without a pause.
    private static readonly TimeSpan s_objectionInterval = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<GroupVersion, ExtensionServer> _servers = new();
    private readonly Wakeup _changes = new(time);
    private volatile ExtensionVersion[] _versions = [];
    private long _changedAt = time.GetTimestamp();

    /// <summary>Whether all that were there at the start are known. Until then discovery would tell that their objects do not exist.</summary>
    public bool HasSynced { get; private set; }

    /// <summary>What other servers serve; the same list for as long as nothing changes.</summary>
    public IReadOnlyList<ExtensionVersion> Versions()
    {
        var now = _servers.Values.Where(Serves).Select(s => s.Version).ToArray();
        return _versions is var known && now.SequenceEqual(known) ? known : _versions = now;
    }

    /// <summary>Who serves a version; null when this server does, or nobody.</summary>
    public ExtensionServer? Find(GroupVersion version) => _servers.TryGetValue(version, out var server) && Serves(server) ? server : null;

    /// <inheritdoc/>
    public void OnChange(ResourceChangeType type, CachedObject obj) => OnSynced();

    /// <inheritdoc/>
    public void OnSynced()
    {
        Volatile.Write(ref _changedAt, time.GetTimestamp());
        _changes.Call();
    }

    /// <summary>Keeps one loop going for each APIService, and a new one when its spec has changed, until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var loops = new Dictionary<string, Loop>(StringComparer.Ordinal);
        using var subscription = reader.Subscribe(APIService.Resource.Group, APIService.Resource.Plural, this);
        while (!cancellationToken.IsCancellationRequested)
        {
            var isSettled = time.GetElapsedTime(Volatile.Read(ref _changedAt)) > s_settleTime;
            var isFilled = reader.HasSynced(APIService.Resource.Group, APIService.Resource.Plural);
            var present = reader.List(APIService.Resource.Group, APIService.Resource.Plural);
            foreach (var (name, gone) in loops.ExceptBy(present.Select(p => p.Name), l => l.Key).ToList())
            {
                loops.Remove(name);
                _servers.TryRemove(gone.Version, out _);
                await gone.EndAsync();
            }

            foreach (var cached in present.Where(p => loops.GetValueOrDefault(p.Name)?.ResourceVersion != p.ResourceVersion))
            {
                var spec = ModelJson.Read<APIService>(cached.Json.Span).Spec ?? new APIServiceSpec();
                var former = loops.GetValueOrDefault(cached.Name);
                var isSame = former is { IsLocal: false } && former.Spec.SequenceEqual(ModelJson.ToUtf8(spec));
                loops[cached.Name] = isSame ? former! with { ResourceVersion = cached.ResourceVersion } : Start(cached, spec);
                if (!isSame && former is not null)
                {
                    await former.EndAsync();
                }
            }

            HasSynced = isFilled;
            var next = isFilled && isSettled
                ? _changes.WaitAsync(Polling.Align(s_resync), cancellationToken)
                : Polling.NextAsync(isFilled ? s_tick : TimeSpan.FromMilliseconds(10), time, cancellationToken);
            await next.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.WhenAll(loops.Values.Select(l => l.EndAsync()));
    }

    private static bool Serves(ExtensionServer server) => server.Replicas.Count > 0 || server.Version.GroupVersion.Group != MetricsHandler.Group;

    private Loop Start(CachedObject cached, APIServiceSpec spec)
    {
        var version = new GroupVersion(spec.Group ?? "", spec.Version ?? "");
        var isOurs = spec.Service is null || (version.Group != MetricsHandler.Group && BuiltInResources.All.Any(r => r.GroupVersion == version));
        var server = isOurs ? null : _servers[version] = connect(spec);
        if (isOurs)
        {
            _servers.TryRemove(version, out _);
        }

        var local = new Availability(true, "Local", spec.Service is null ? "Local APIServices are always available" : $"{version} is built in, so its service is ignored");
        var stop = new CancellationTokenSource();
        return new Loop(version, isOurs, ModelJson.ToUtf8(spec), cached.ResourceVersion, stop, FollowAsync(cached.Name, server, local, stop.Token));
    }

    private async Task FollowAsync(string name, ExtensionServer? server, Availability local, CancellationToken cancellationToken)
    {
        using var owned = server;
        (string? Reason, long At) said = default;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                var seen = server is null ? local : await server.LookAsync(cancellationToken);
                var insists = seen.IsAvailable || seen.Reason != said.Reason || time.GetElapsedTime(said.At) > s_objectionInterval;
                if (insists && await SayAsync(name, seen, cancellationToken))
                {
                    said = (seen.Reason, time.GetTimestamp());
                    if (server is null)
                    {
                        // There is one for each group of the cluster, and nothing to look at until it changes.
                        return;
                    }
                }
            }
            catch (Exception e)
            {
                // One odd extension must not take the others along, and never the server.
                logger.Log(e is StoreUnavailableException or OperationCanceledException ? LogLevel.Debug : LogLevel.Error, e, "Failed to update the status of APIService {Name}", name);
            }

            await Task.Delay(s_interval, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <returns>Whether the status says it now.</returns>
    private async Task<bool> SayAsync(string name, Availability seen, CancellationToken cancellationToken)
    {
        if (reader.Get(APIService.Resource.Group, APIService.Resource.Plural, null, name) is not { } cached)
        {
            return false;
        }

        var registration = ModelJson.Read<APIService>(cached.Json.Span);
        var conditions = (registration.Status ??= new APIServiceStatus()).Conditions ??= [];
        var status = seen.IsAvailable ? "True" : "False";
        var former = conditions.Find(c => c.Type == Available);
        if ((former?.Status, former?.Reason, former?.Message) == (status, seen.Reason, seen.Message))
        {
            return true;
        }

        var since = former?.Status == status ? former.LastTransitionTime : time.GetUtcNow();
        conditions.RemoveAll(c => c.Type == Available);
        conditions.Insert(0, new APIServiceCondition { Type = Available, Status = status, Reason = seen.Reason, Message = seen.Message, LastTransitionTime = since });
        return (await loopback.SendAsync("PUT", APIService.Resource.Path(null, name, "status"), ModelJson.ToUtf8(registration), null, cancellationToken)).IsSuccess;
    }

    private sealed record Loop(GroupVersion Version, bool IsLocal, byte[] Spec, long ResourceVersion, CancellationTokenSource Stop, Task Running)
    {
        public async Task EndAsync()
        {
            await Stop.CancelAsync();
            await Running;
            Stop.Dispose();
        }
    }
}
