using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Informers;

namespace Trireme.Proxy.Policies;

/// <summary>The copies of which plans are made. Administrators' policies are watched while their kinds are defined, pods and namespaces while there is a policy.</summary>
internal sealed class PolicySources : IAsyncDisposable
{
    private static readonly Dictionary<Type, Projection> s_projections = new()
    {
        [typeof(PolicyPod)] = PolicyPod.Projection,
        [typeof(Namespace)] = Projection.Parse("metadata{name uid resourceVersion labels}"),
    };

    private readonly ProxyOptions _options;
    private readonly Func<Watches> _start;
    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<NetworkPolicy> _policies;
    private readonly Watches _always;
    private readonly AdminKind[] _kinds;
    private (Watches Watches, ISharedInformer<PolicyPod> Pods, ISharedInformer<Namespace> Namespaces)? _members;

    /// <param name="options">Of the proxy.</param>
    /// <param name="client">The API.</param>
    /// <param name="nodes">The proxy's copy of nodes.</param>
    /// <param name="changed">Called, on any thread, when a plan may come out otherwise than before.</param>
    /// <param name="loggers">Logs.</param>
    /// <param name="time">Clock.</param>
    public PolicySources(ProxyOptions options, IApiClient client, ISharedInformer<Node> nodes, Action changed, ILoggerFactory loggers, TimeProvider time)
    {
        (_options, _nodes) = (options, nodes);
        _start = () => new Watches(new InformerFactory(client, loggers, time, projections: s_projections), changed);
        _always = _start();
        _always.Follow(nodes, PolicyWorld.AreAlike);
        _policies = _always.Add<NetworkPolicy>(null, (_, _) => false);
        _kinds = [AdminKind.Of<AdminNetworkPolicy>(_always), AdminKind.Of<BaselineAdminNetworkPolicy>(_always), AdminKind.Of<ClusterNetworkPolicy>(_always)];
    }

    /// <summary>Starts and stops watches, and plans. Null while a first list is missing: what is not known is not absent.</summary>
    public async Task<(PolicyPlan Plan, IReadOnlyList<Refusal> Refusals)?> PlanAsync()
    {
        // Before anything is read: a list that arrives in between would have been read as empty.
        if (!_always.HasSynced)
        {
            return null;
        }

        var (ofAdmins, refusals, known) = (new List<AdminPolicyObject>(), new List<Refusal>(), true);
        foreach (var kind in _kinds)
        {
            known &= await kind.CollectAsync(_start, ofAdmins, refusals);
        }

        var policies = _policies.Indexer.List();
        if (policies.Count + ofAdmins.Count == 0)
        {
            await StopMembersAsync();
            return known ? (PolicyPlan.None, refusals) : null;
        }

        var (watches, pods, namespaces) = _members ??= StartMembers();
        if (!known || !watches.HasSynced)
        {
            return null;
        }

        var (plan, ofPolicies) = PolicyPlanner.Plan(new PolicyWorld(_options, pods.Indexer.List(), namespaces.Indexer.List(), _nodes.Indexer.List()), policies, ofAdmins);
        return (plan, [.. refusals, .. ofPolicies]);
    }

    public async ValueTask DisposeAsync()
    {
        await StopMembersAsync();
        foreach (var kind in _kinds)
        {
            await kind.StopAsync();
        }

        await _always.DisposeAsync();
    }

    private (Watches, ISharedInformer<PolicyPod>, ISharedInformer<Namespace>) StartMembers()
    {
        var watches = _start();
        return (
            watches,
            watches.Add<PolicyPod>("status.phase!=Succeeded,status.phase!=Failed", (a, b) => a.IsLike(b)),
            watches.Add<Namespace>(null, (a, b) => LabelSets.AreSame(a.Metadata.Labels, b.Metadata.Labels)));
    }

    private async Task StopMembersAsync()
    {
        if (_members is { } members)
        {
            _members = null;
            await members.Watches.DisposeAsync();
        }
    }

    /// <summary>Informers that run until they are disposed of.</summary>
    private sealed class Watches : IAsyncDisposable
    {
        private readonly InformerFactory _informers;
        private readonly Action _changed;
        private readonly CancellationTokenSource _stop = new();
        private readonly List<Task> _synced = [];
        private readonly Task _running;

        public Watches(InformerFactory informers, Action changed) => (_informers, _changed, _running) = (informers, changed, informers.RunAsync(_stop.Token));

        public bool HasSynced => _synced.TrueForAll(t => t.IsCompletedSuccessfully);

        public ISharedInformer<T> Add<T>(string? fields, Func<T, T, bool> alike)
            where T : class, IKubernetesObject<T> => Follow(_informers.Filtered<T>(null, new ListOptions { FieldSelector = fields }), alike);

        public ISharedInformer<T> Follow<T>(ISharedInformer<T> informer, Func<T, T, bool> alike)
            where T : class, IKubernetesObject<T>
        {
            informer.AddEventHandler(new ResourceEventHandler<T>(_ => _changed(), OnUpdate, _ => _changed()));
            _synced.Add(informer.WaitForSyncAsync(_stop.Token));

            // An empty list calls no handler.
            _ = _synced[^1].ContinueWith(_ => _changed(), CancellationToken.None, TaskContinuationOptions.OnlyOnRanToCompletion, TaskScheduler.Default);
            return informer;

            void OnUpdate(T before, T after)
            {
                if (!alike(before, after))
                {
                    _changed();
                }
            }
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _running;
            _stop.Dispose();
        }
    }

    /// <summary>A kind of administrators' policies, which comes and goes with its definition.</summary>
    private sealed class AdminKind(ResourceInfo resource, ISharedInformer<Definition> definitions, Func<Watches, Func<IEnumerable<AdminPolicyObject>>> watch)
    {
        private (string? Uid, Watches Watches, Func<IEnumerable<AdminPolicyObject>> List)? _running;

        public static AdminKind Of<T>(Watches always)
            where T : AdminPolicyObject, IKubernetesObject<T> =>
            new(T.Resource, always.Add<Definition>($"metadata.name={T.Resource.Plural}.{T.Resource.Group}", (_, _) => false), watches => watches.Add<T>(null, (_, _) => false).Indexer.List);

        /// <summary>Adds the policies that there are; false while that is not known.</summary>
        public async Task<bool> CollectAsync(Func<Watches> start, List<AdminPolicyObject> policies, List<Refusal> refusals)
        {
            var definition = definitions.Indexer.List().FirstOrDefault(d => d.IsEstablished);
            if (definition is not null && !definition.Served.Contains(resource.Version))
            {
                refusals.Add(new Refusal(definition, "NotEnforced", $"Trireme enforces {resource.Plural} of version {resource.Version} only, which is not served"));
                definition = null;
            }

            if (_running?.Uid != definition?.Metadata.Uid)
            {
                await StopAsync();
                _running = definition is not null && start() is var watches ? (definition.Metadata.Uid, watches, watch(watches)) : null;
            }

            var known = _running?.Watches.HasSynced ?? true;
            policies.AddRange(_running?.List() ?? []);
            return known;
        }

        public async Task StopAsync()
        {
            if (_running is { } running)
            {
                _running = null;
                await running.Watches.DisposeAsync();
            }
        }
    }

    /// <summary>A CustomResourceDefinition without its schemas.</summary>
    private sealed class Definition : IKubernetesObject<Definition>
    {
        public static ResourceInfo Resource { get; } = new("apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", false);

        public string? ApiVersion { get; set; } = Resource.ApiVersion;

        public string? Kind { get; set; } = Resource.Kind;

        public ObjectMeta Metadata { get; set; } = new();

        public bool IsEstablished { get; private init; }

        public string?[] Served { get; private init; } = [];

        public static Definition Read(ref ModelReader reader)
        {
            var whole = ApiNode.Parse(reader.ReadRaw().Utf8.Span);
            var (name, uid, version) = (whole.Find("metadata", "name"), whole.Find("metadata", "uid"), whole.Find("metadata", "resourceVersion"));
            return new Definition
            {
                Metadata = new ObjectMeta { Name = name?.AsString(), Uid = uid?.AsString(), ResourceVersion = version?.AsString() },
                IsEstablished = whole.Find("status", "conditions")?.AsArray()?.Objects.Any(c => c.GetString("type") == "Established" && c.GetString("status") == "True") == true,
                Served = [.. whole.Find("spec", "versions")?.AsArray()?.Objects.Where(v => v.GetBoolean("served") == true).Select(v => v.GetString("name")) ?? []],
            };
        }

        public void Write(Utf8JsonWriter writer) => throw new InvalidOperationException("A definition that was read in part cannot be written");
    }
}
