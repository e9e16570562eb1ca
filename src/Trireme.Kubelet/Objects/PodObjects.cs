using System.Buffers;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Checkpoints;
using Trireme.Primitives;

namespace Trireme.Kubelet.Objects;

/// <summary><see cref="IPodObjects"/> over the API, with checkpoints behind it.</summary>
internal sealed class PodObjects : IPodObjects, IAsyncDisposable
{
    private const string ServicesFile = "services.jsonl";
    private static readonly TimeSpan s_servicesPatience = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_keyInterval = TimeSpan.FromSeconds(2);

    private readonly IApiClient _client;
    private readonly CheckpointStore _checkpoints;
    private readonly CheckpointStore _secrets;
    private readonly ServiceAccountTokens _tokens;
    private readonly ISharedInformer<Service> _services;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Lazy<IReadOnlyList<Service>> _keptServices;

    // Guards the watched objects and who refers to them.
    private readonly Lock _lock = new();
    private readonly Dictionary<(string Kind, string Namespace, string Name), Entry> _watched = [];

    private int _servicesChanged;

    /// <param name="client">The API.</param>
    /// <param name="informers">Follow the services.</param>
    /// <param name="checkpoints">On the disk.</param>
    /// <param name="secrets">For Secrets and tokens: encrypted, or in memory.</param>
    /// <param name="time">Clock.</param>
    /// <param name="loggers">Receives what happens.</param>
    public PodObjects(
        IApiClient client, IInformerFactory informers, CheckpointStore checkpoints, CheckpointStore secrets, TimeProvider time, ILoggerFactory loggers)
    {
        (_client, _checkpoints, _secrets, _time) = (client, checkpoints, secrets, time);
        _logger = loggers.CreateLogger<PodObjects>();
        _tokens = new ServiceAccountTokens(client, secrets, time, loggers.CreateLogger<ServiceAccountTokens>());
        _services = informers.For<Service>();
        _services.AddEventHandler(new ResourceEventHandler<Service>(
            _ => Interlocked.Exchange(ref _servicesChanged, 1),
            (_, _) => Interlocked.Exchange(ref _servicesChanged, 1),
            _ => Interlocked.Exchange(ref _servicesChanged, 1)));
        _keptServices = new Lazy<IReadOnlyList<Service>>(LoadServices);
    }

    /// <summary>Called with the uid of a pod when something it refers to has changed.</summary>
    public Action<string>? Changed { get; set; }

    /// <summary>Called with the uid of a pod that needs nothing any more.</summary>
    public Action<string>? Released { get; set; }

    /// <summary>See <see cref="KubeletOptions.ServiceAccountKeyFile"/>.</summary>
    public string? TokenKeyFile { get; init; }

    public Task<ConfigMap?> FindConfigMapAsync(Pod pod, string name, CancellationToken cancellationToken) =>
        FindAsync<ConfigMap>(pod, pod.Namespace(), name, static m => m.Immutable == true, cancellationToken);

    public Task<Secret?> FindSecretAsync(Pod pod, string name, CancellationToken cancellationToken) => FindSecretAsync(pod, pod.Namespace(), name, cancellationToken);

    /// <summary>A Secret that a volume of the pod names, which may be of another namespace.</summary>
    public Task<Secret?> FindSecretAsync(Pod pod, string @namespace, string name, CancellationToken cancellationToken) =>
        FindAsync<Secret>(pod, @namespace, name, static s => s.Immutable == true, cancellationToken);

    /// <summary>As <see cref="GetTokenAsync"/>, with the time at which the token ends.</summary>
    public Task<Api.Models.Authentication.V1.TokenRequestStatus> GetTokenStatusAsync(Pod pod, string? audience, long expirationSeconds, CancellationToken cancellationToken) =>
        _tokens.GetStatusAsync(pod, audience, expirationSeconds, cancellationToken);

    public Task<string> GetTokenAsync(Pod pod, string? audience, long expirationSeconds, CancellationToken cancellationToken) =>
        _tokens.GetAsync(pod, audience, expirationSeconds, cancellationToken);

    public async Task<IEnumerable<Service>> ServicesAsync(string @namespace, CancellationToken cancellationToken)
    {
        if (!_services.HasSynced)
        {
            try
            {
                await _services.WaitForSyncAsync(cancellationToken).WaitAsync(s_servicesPatience, _time, cancellationToken);
            }
            catch (TimeoutException)
            {
                return _keptServices.Value is { Count: > 0 } kept
                    ? kept.Where(s => s.Metadata.Namespace == @namespace)
                    : throw new ApiUnavailableException("services have not yet been read at least once, cannot construct envvars");
            }
        }

        return _services.Indexer.List(@namespace);
    }

    public void Release(string podUid)
    {
        List<((string, string, string) Key, Entry Entry)> unused = [];
        lock (_lock)
        {
            foreach (var (key, entry) in _watched.ToList())
            {
                if (entry.Pods.Remove(podUid) && entry.Pods.Count == 0)
                {
                    _watched.Remove(key);
                    unused.Add((key, entry));
                }
            }
        }

        _tokens.Release(podUid);
        Released?.Invoke(podUid);
        foreach (var (key, entry) in unused)
        {
            entry.Stop();
            lock (_lock)
            {
                // Another pod may have come to use it in the meantime.
                if (!_watched.ContainsKey(key))
                {
                    entry.Checkpoints.Delete(entry.File);
                    RemoveEmptyNamespaces(entry.Checkpoints, entry.Folder);
                }
            }
        }
    }

    /// <summary>Removes the Secrets and ConfigMaps that no pod refers to, and their namespaces' folders.</summary>
    /// <remarks><see cref="Release"/> knows only those that this process has read, and a pod may go while none runs.</remarks>
    /// <param name="pods">All pods of the node.</param>
    public void Sweep(IEnumerable<Pod> pods)
    {
        var references = pods.SelectMany(pod => PodReferences.Of(ApiDocument.Parse(ModelJson.ToUtf8(pod)))).ToLookup(r => r.Resource);
        SweepFolder(_secrets, WatchedObject<Secret>.Folder, references[Secret.Resource.Plural].Select(r => WatchedObject<Secret>.FileOf(r.Namespace, r.Name)));
        SweepFolder(_checkpoints, WatchedObject<ConfigMap>.Folder, references[ConfigMap.Resource.Plural].Select(r => WatchedObject<ConfigMap>.FileOf(r.Namespace, r.Name)));
    }

    private void SweepFolder(CheckpointStore store, string folder, IEnumerable<string> needed)
    {
        var unneeded = store.ListBelow(folder).Except(needed).ToList();
        lock (_lock)
        {
            // What begins with the name of a watched one may be its next version, half written.
            unneeded.RemoveAll(file => _watched.Values.Any(entry => file.StartsWith(entry.File, StringComparison.Ordinal)));
            unneeded.ForEach(store.Delete);
            RemoveEmptyNamespaces(store, folder);
        }
    }

    // Call with the lock held. The folder of a watched object may be about to get its file.
    private void RemoveEmptyNamespaces(CheckpointStore store, string folder)
    {
        foreach (var unused in store.ListEmptyFolders(folder).Except(_watched.Values.Select(entry => Path.GetDirectoryName(entry.File)!)))
        {
            store.Delete(unused);
        }
    }

    /// <summary>Removes the Secrets and tokens that earlier versions kept on the disk.</summary>
    public static void RemoveOldSecrets(CheckpointStore checkpoints)
    {
        checkpoints.Delete(WatchedObject<Secret>.Folder);
        checkpoints.Delete(ServiceAccountTokens.Folder);
    }

    /// <summary>Keeps the services on disk, until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            // At once: a process that dies soon leaves its successor enough to restart containers without the API.
            await _services.WaitForSyncAsync(cancellationToken);
            SaveServices();
            while (true)
            {
                await Polling.NextAsync(TimeSpan.FromSeconds(2), _time, cancellationToken);
                if (Interlocked.Exchange(ref _servicesChanged, 0) == 1)
                {
                    SaveServices();
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping.
        }
    }

    /// <summary>Has tokens renewed when another key signs, until cancelled: the former one may be dropped in a moment.</summary>
    public async Task FollowTokenKeyAsync(CancellationToken cancellationToken)
    {
        var pauses = new Backoff(s_keyInterval, TimeSpan.FromMinutes(5));
        var due = DateTimeOffset.MinValue;
        while (TokenKeyFile is { } file)
        {
            await Polling.NextAsync(s_keyInterval, _time, cancellationToken);
            if (TokenKeyId.OfFirstIn(file) is var key && key != _tokens.SigningKey)
            {
                (_tokens.SigningKey, due) = (key, DateTimeOffset.MinValue);
                pauses.Reset();
            }

            // The server that is asked may not have taken the key up yet. Ever more rarely: it may be this node that is behind.
            if (_time.GetUtcNow() >= due && _tokens.PodsOfFormerKey() is { Count: > 0 } pods)
            {
                pods.ForEach(uid => Changed?.Invoke(uid));
                due = _time.GetUtcNow() + pauses.Next();
            }
        }
    }

    /// <summary>Ends all watches and leaves the checkpoints where they are: the next process needs them.</summary>
    public ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            foreach (var entry in _watched.Values)
            {
                entry.Stop();
            }

            _watched.Clear();
        }

        return ValueTask.CompletedTask;
    }

    private Task<T?> FindAsync<T>(Pod pod, string @namespace, string name, Func<T, bool> isImmutable, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T>
    {
        var key = (T.Resource.Kind, @namespace, name);
        WatchedObject<T> watched;
        lock (_lock)
        {
            if (!_watched.TryGetValue(key, out var entry))
            {
                var checkpoints = typeof(T) == typeof(Secret) ? _secrets : _checkpoints;
                watched = new WatchedObject<T>(
                    _client, checkpoints, _time, _logger, @namespace, name, isImmutable, () => OnChanged(key));
                _watched[key] = entry = new Entry(watched, watched.Stop, checkpoints, WatchedObject<T>.Folder, watched.File);
            }

            entry.Pods.Add(pod.Uid());
            watched = (WatchedObject<T>)entry.Object;
        }

        return watched.GetAsync(cancellationToken);
    }

    private void OnChanged((string Kind, string Namespace, string Name) key)
    {
        List<string> pods;
        lock (_lock)
        {
            pods = _watched.TryGetValue(key, out var entry) ? [.. entry.Pods] : [];
        }

        foreach (var uid in pods)
        {
            Changed?.Invoke(uid);
        }
    }

    private void SaveServices()
    {
        var buffer = new ArrayBufferWriter<byte>();
        foreach (var service in _services.Indexer.List())
        {
            // Only what variables are made of: a status or annotation that changes must not rewrite the file's meaning.
            var slim = new Service
            {
                Metadata = new() { Name = service.Metadata.Name, Namespace = service.Metadata.Namespace },
                Spec = new() { ClusterIP = service.Spec?.ClusterIP, Ports = service.Spec?.Ports },
            };
            buffer.Write(ModelJson.ToUtf8(slim));
            buffer.Write("\n"u8);
        }

        try
        {
            _checkpoints.Save(ServicesFile, buffer.WrittenSpan);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _logger.LogWarning("Failed to write the service checkpoint: {Error}", e.Message);
        }
    }

    private List<Service> LoadServices()
    {
        var services = new List<Service>();
        try
        {
            var content = _checkpoints.Load(ServicesFile) ?? [];
            foreach (var line in content.AsSpan().Split((byte)'\n'))
            {
                if (content.AsSpan(line) is { Length: > 0 } json)
                {
                    services.Add(ModelJson.Read<Service>(json));
                }
            }
        }
        catch (Exception e) when (e is JsonException or IOException)
        {
            _logger.LogWarning("Failed to read the service checkpoint: {Error}", e.Message);
        }

        return services;
    }

    private sealed record Entry(object Object, Action Stop, CheckpointStore Checkpoints, string Folder, string File)
    {
        public HashSet<string> Pods { get; } = new(StringComparer.Ordinal);
    }
}
