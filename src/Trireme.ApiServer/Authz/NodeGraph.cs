using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Authz;

/// <summary>
/// What the pods of each node refer to, kept current from the caches: the ground on which a node may read a secret and another may not.
/// </summary>
/// <remarks>
/// Every edge comes from a field that neither the node nor the owner of another object can write:
/// <code>
/// secret, configmap, claim, account ──► pod ──► node      pod.spec; a mirror pod, which a node writes itself, leads to nothing
/// secret ──► volume ──► claim ──► pod ──► node            volume.spec.claimRef, not claim.spec.volumeName, which any user may write
/// attachment, resource slice ──► node                     spec.nodeName
/// claim, volume ──► node                                  the annotation by which a node was chosen to make the volume; a user may so show a claim of his own
/// </code>
/// A pod is read when its node asks for something, not when it changes: that would be most of what a start, and each change in the cache, costs.
/// </remarks>
public sealed class NodeGraph : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<(string Namespace, string Name), BoundPod> _pods = [];
    private readonly Dictionary<string, HashSet<BoundPod>> _podsOfNode = new(StringComparer.Ordinal);
    private readonly Dictionary<string, BoundVolume> _volumes = new(StringComparer.Ordinal);
    private readonly Dictionary<NeededObject, List<BoundVolume>> _volumesOfSecret = [];
    private readonly Dictionary<NeededObject, string> _nodes = [];
    private readonly List<IDisposable> _subscriptions;
    private readonly ILogger<NodeGraph> _log;
    private int _synced;

    public NodeGraph(IResourceReader reader, ILogger<NodeGraph> log)
    {
        _log = log;
        _subscriptions =
        [
            reader.Subscribe("", "pods", new PodObserver(this)),
            reader.Subscribe("", "persistentvolumes", new Observer(this, SetVolume)),
            reader.Subscribe("", "persistentvolumeclaims", new Observer(this, (name, obj) => SetNode(new NeededObject("persistentvolumeclaims", name.Namespace, name.Name), SelectedNode(obj)))),
            reader.Subscribe(
                "storage.k8s.io", "volumeattachments", new Observer(this, (name, obj) => SetNode(new NeededObject("volumeattachments", "", name.Name), obj?.Spec?.GetString("nodeName")))),
        ];

        // An earlier version has no slices, and certificate requests need a feature gate.
        (string Group, string Plural)[] optional = [("resource.k8s.io", "resourceslices"), ("certificates.k8s.io", "podcertificaterequests")];
        foreach (var (group, plural) in optional.Where(r => reader.Has(r.Group, r.Plural)))
        {
            _subscriptions.Add(reader.Subscribe(
                group, plural, new Observer(this, (name, obj) => SetNode(new NeededObject(plural, name.Namespace, name.Name), obj?.Spec?.GetString("nodeName")))));
        }
    }

    /// <summary>Whether everything that the graph is made of has been read once.</summary>
    public bool HasSynced => Volatile.Read(ref _synced) == _subscriptions.Count;

    /// <summary>Whether the object is the node's own, or a pod of the node refers to it.</summary>
    public bool IsReferenced(string node, NeededObject reference)
    {
        if (reference.Resource is "volumeattachments" or "resourceslices" or "podcertificaterequests")
        {
            return IsMadeOn(node, reference);
        }

        HashSet<NeededObject> ways;
        BoundPod[] pods;
        lock (_lock)
        {
            ways = reference.Resource != "persistentvolumes" ? [reference, .. _volumesOfSecret.GetValueOrDefault(reference)?.Select(v => v.Claim) ?? []]
                : _volumes.TryGetValue(reference.Name, out var volume) ? [volume.Claim]
                : [];
            pods = [.. _podsOfNode.GetValueOrDefault(node) ?? []];
        }

        // Not under the lock, for which the cache's loop waits. Two may read one pod at once, and find the same.
        return Array.Exists(pods, pod => ways.Overlaps(pod.References(ReferencesOf)));
    }

    /// <summary>Whether a node was chosen to make the volume of this claim, or has made this volume.</summary>
    public bool IsMadeOn(string node, NeededObject reference)
    {
        lock (_lock)
        {
            return _nodes.TryGetValue(reference, out var owner) && owner == node;
        }
    }

    /// <summary>The node that a pod is bound to; null when it is bound to none, or not known.</summary>
    public string? NodeOf(string @namespace, string pod)
    {
        lock (_lock)
        {
            return _pods.GetValueOrDefault((@namespace, pod))?.Node;
        }
    }

    public void Dispose() => _subscriptions.ForEach(s => s.Dispose());

    private NeededObject[] ReferencesOf(CachedObject obj) =>
        Read(obj) is { } pod && pod.Metadata.Annotations?.ContainsKey(PodStates.MirrorAnnotation) != true ? [.. PodReferences.Of(pod)] : [];

    private ApiDocument? Read(CachedObject obj)
    {
        try
        {
            return ApiDocument.Parse(obj.Json.Span);
        }
        catch (Exception e) when (e is ApiDocumentException or JsonException)
        {
            _log.LogError("Failed to decode {Namespace}/{Name}, so it grants its node no access: {Cause}", obj.Namespace, obj.Name, e.Message);
            return null;
        }
    }

    private void SetPod(CachedObject obj, string node)
    {
        lock (_lock)
        {
            if (_pods.TryGetValue((obj.Namespace, obj.Name), out var known) && known.Node == node)
            {
                known.Become(obj);
                return;
            }

            if (_pods.Remove((obj.Namespace, obj.Name), out var old) && _podsOfNode[old.Node] is var others && others.Remove(old) && others.Count == 0)
            {
                _podsOfNode.Remove(old.Node);
            }

            if (node.Length == 0)
            {
                return;
            }

            if (!_podsOfNode.TryGetValue(node, out var pods))
            {
                _podsOfNode[node] = pods = [];
            }

            pods.Add(_pods[(obj.Namespace, obj.Name)] = new BoundPod(node, obj));
        }
    }

    private void SetVolume((string Namespace, string Name) name, ApiDocument? volume)
    {
        SetNode(new NeededObject("persistentvolumes", "", name.Name), SelectedNode(volume));
        var claim = volume?.Spec?.GetObject("claimRef");
        var ns = claim?.GetString("namespace") ?? "";
        var bound = claim is null
            ? null
            : new BoundVolume(new NeededObject("persistentvolumeclaims", ns, claim.GetString("name") ?? ""), [.. PodReferences.SecretsOf(volume!.Spec!, ns).Distinct()]);
        lock (_lock)
        {
            if (_volumes.Remove(name.Name, out var old))
            {
                foreach (var secret in old.Secrets)
                {
                    _volumesOfSecret[secret].Remove(old);
                    if (_volumesOfSecret[secret].Count == 0)
                    {
                        _volumesOfSecret.Remove(secret);
                    }
                }
            }

            if (bound is null)
            {
                return;
            }

            _volumes[name.Name] = bound;
            foreach (var secret in bound.Secrets)
            {
                if (!_volumesOfSecret.TryGetValue(secret, out var volumes))
                {
                    _volumesOfSecret[secret] = volumes = [];
                }

                volumes.Add(bound);
            }
        }
    }

    private static string? SelectedNode(ApiDocument? obj) => obj?.Metadata.GetAnnotation(VolumeClaims.SelectedNode);

    private void SetNode(NeededObject reference, string? node)
    {
        lock (_lock)
        {
            if (string.IsNullOrEmpty(node))
            {
                _nodes.Remove(reference);
            }
            else
            {
                _nodes[reference] = node;
            }
        }
    }

    /// <summary>A pod on its node, and what it needs there.</summary>
    private sealed class BoundPod(string node, CachedObject obj)
    {
        // The object until somebody asks, then what it refers to.
        private volatile object _known = obj;

        public string Node { get; } = node;

        public void Become(CachedObject newer) => _known = newer;

        public NeededObject[] References(Func<CachedObject, NeededObject[]> read)
        {
            var known = _known;
            if (known is not NeededObject[] references)
            {
                // A newer version that has come meanwhile stays.
                references = read((CachedObject)known);
                Interlocked.CompareExchange(ref _known, references, known);
            }

            return references;
        }
    }

    /// <summary>A volume of a claim, and the secrets that mounting it takes.</summary>
    private sealed class BoundVolume(NeededObject claim, IReadOnlyList<NeededObject> secrets)
    {
        public NeededObject Claim { get; } = claim;

        public IReadOnlyList<NeededObject> Secrets { get; } = secrets;
    }

    /// <summary>Hands an object over by its name; null for one that is gone.</summary>
    private sealed class Observer(NodeGraph graph, Action<(string Namespace, string Name), ApiDocument?> set) : IResourceObserver
    {
        public void OnChange(ResourceChangeType type, CachedObject obj) => set((obj.Namespace, obj.Name), type == ResourceChangeType.Deleted ? null : graph.Read(obj));

        public void OnSynced() => Interlocked.Increment(ref graph._synced);
    }

    private sealed class PodObserver(NodeGraph graph) : IResourceObserver
    {
        public void OnChange(ResourceChangeType type, CachedObject obj) => graph.SetPod(obj, type == ResourceChangeType.Deleted ? "" : obj.Field("spec.nodeName"));

        public void OnSynced() => Interlocked.Increment(ref graph._synced);
    }
}
