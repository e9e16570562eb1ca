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
/// </remarks>
public sealed class NodeGraph : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<(string Namespace, string Name), BoundPod> _pods = [];
    private readonly Dictionary<string, Dictionary<NeededObject, int>> _counts = new(StringComparer.Ordinal);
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
            reader.Subscribe("", "pods", new Observer(this, SetPod)),
            reader.Subscribe("", "persistentvolumes", new Observer(this, SetVolume)),
            reader.Subscribe("", "persistentvolumeclaims", new Observer(this, (name, obj) => SetNode(new NeededObject("persistentvolumeclaims", name.Namespace, name.Name), SelectedNode(obj)))),
            reader.Subscribe(
                "storage.k8s.io", "volumeattachments", new Observer(this, (name, obj) => SetNode(new NeededObject("volumeattachments", "", name.Name), obj?.Spec?.GetString("nodeName")))),
            reader.Subscribe("resource.k8s.io", "resourceslices", new Observer(this, (name, obj) => SetNode(new NeededObject("resourceslices", "", name.Name), obj?.Spec?.GetString("nodeName")))),
        ];
    }

    /// <summary>Whether everything that the graph is made of has been read once.</summary>
    public bool HasSynced => Volatile.Read(ref _synced) == 5;

    /// <summary>Whether the object is the node's own, or a pod of the node refers to it.</summary>
    public bool IsReferenced(string node, NeededObject reference)
    {
        lock (_lock)
        {
            return reference.Resource switch
            {
                "persistentvolumes" => _volumes.TryGetValue(reference.Name, out var volume) && Counts(node, volume.Claim),
                "volumeattachments" or "resourceslices" => IsOfLocked(node, reference),
                _ => Counts(node, reference) || (_volumesOfSecret.TryGetValue(reference, out var volumes) && volumes.Exists(v => Counts(node, v.Claim))),
            };
        }
    }

    /// <summary>Whether a node was chosen to make the volume of this claim, or has made this volume.</summary>
    public bool IsMadeOn(string node, NeededObject reference)
    {
        lock (_lock)
        {
            return IsOfLocked(node, reference);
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

    private bool Counts(string node, NeededObject reference) => _counts.TryGetValue(node, out var references) && references.ContainsKey(reference);

    private void SetPod((string Namespace, string Name) name, ApiDocument? pod)
    {
        var node = pod?.Spec?.GetString("nodeName");
        var isMirror = pod?.Metadata.Annotations?.ContainsKey(PodStates.MirrorAnnotation) == true;
        var bound = string.IsNullOrEmpty(node) ? null : new BoundPod(node, isMirror ? [] : [.. PodReferences.Of(pod!)]);
        lock (_lock)
        {
            if (_pods.Remove(name, out var old))
            {
                Forget(old);
            }

            if (bound is null)
            {
                return;
            }

            _pods[name] = bound;
            if (!_counts.TryGetValue(bound.Node, out var counts))
            {
                _counts[bound.Node] = counts = [];
            }

            foreach (var reference in bound.References)
            {
                counts[reference] = counts.GetValueOrDefault(reference) + 1;
            }
        }
    }

    private void Forget(BoundPod pod)
    {
        var counts = _counts[pod.Node];
        foreach (var reference in pod.References)
        {
            if (--counts[reference] == 0)
            {
                counts.Remove(reference);
            }
        }

        if (counts.Count == 0)
        {
            _counts.Remove(pod.Node);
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

    private bool IsOfLocked(string node, NeededObject reference) => _nodes.TryGetValue(reference, out var owner) && owner == node;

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
    private sealed record BoundPod(string Node, IReadOnlyList<NeededObject> References);

    /// <summary>A volume of a claim, and the secrets that mounting it takes.</summary>
    private sealed class BoundVolume(NeededObject claim, IReadOnlyList<NeededObject> secrets)
    {
        public NeededObject Claim { get; } = claim;

        public IReadOnlyList<NeededObject> Secrets { get; } = secrets;
    }

    /// <summary>Hands an object over by its name; null for one that is gone.</summary>
    private sealed class Observer(NodeGraph graph, Action<(string Namespace, string Name), ApiDocument?> set) : IResourceObserver
    {
        public void OnChange(ResourceChangeType type, CachedObject obj)
        {
            try
            {
                set((obj.Namespace, obj.Name), type == ResourceChangeType.Deleted ? null : ApiDocument.Parse(obj.Json.Span));
            }
            catch (Exception e) when (e is ApiDocumentException or JsonException)
            {
                set((obj.Namespace, obj.Name), null);
                graph._log.LogError("Object {Namespace}/{Name} cannot be read, its node gets no access through it: {Cause}", obj.Namespace, obj.Name, e.Message);
            }
        }

        public void OnSynced() => Interlocked.Increment(ref graph._synced);
    }
}
