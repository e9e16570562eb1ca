using System.Runtime.InteropServices;
using Trireme.Api.Selectors;

namespace Trireme.Scheduler.Framework;

/// <summary>Where the pods of a snapshot are, by namespace and labels: a selector is asked once per group, and only of groups that have a label which it demands.</summary>
internal sealed class PodIndex
{
    private readonly Dictionary<string, NamespacePods> _namespaces = new(StringComparer.Ordinal);

    /// <summary>Counts pods of the group on the node, or with a negative number off it.</summary>
    public void Add(PodLabelGroup group, NodeInfo node, int pods)
    {
        var ofNamespace = CollectionsMarshal.GetValueRefOrAddDefault(_namespaces, group.Namespace, out _) ??= new NamespacePods();
        ofNamespace.Add(group, node, pods);
        if (ofNamespace.IsEmpty)
        {
            _namespaces.Remove(group.Namespace);
        }
    }

    /// <summary>The groups of a namespace that a selector matches, terminating ones too.</summary>
    public IEnumerable<PlacedGroup> Matching(string @namespace, LabelRequirements selector) =>
        _namespaces.TryGetValue(@namespace, out var pods) && !selector.MatchesNothing ? pods.Candidates(selector).Where(p => selector.Matches(p.Group.Labels)) : [];

    /// <summary>The groups that a term means.</summary>
    public IEnumerable<PlacedGroup> Matching(AffinityTerm term, IClusterLister lister) =>
        (term.NamespaceSelector.MatchesNothing ? term.Namespaces : _namespaces.Keys.Where(name => term.Covers(name, lister))).SelectMany(name => Matching(name, term.Selector));

    private sealed class NamespacePods
    {
        private readonly Dictionary<PodLabelGroup, PlacedGroup> _groups = [];

        // By key and value, for the keys that a selector has asked for: some labels have another value on each pod, and nobody selects by them.
        private readonly Dictionary<string, Dictionary<string, HashSet<PlacedGroup>>> _byLabel = new(StringComparer.Ordinal);

        public bool IsEmpty => _groups.Count == 0;

        public void Add(PodLabelGroup group, NodeInfo node, int pods)
        {
            if (!_groups.TryGetValue(group, out var placed))
            {
                _groups[group] = placed = new PlacedGroup(group);
                Enter(placed);
            }

            placed.Add(node, pods);
            if (placed.IsEmpty)
            {
                _groups.Remove(group);
                Strike(placed);
            }
        }

        /// <summary>The fewest groups among which all are that match.</summary>
        public IReadOnlyCollection<PlacedGroup> Candidates(LabelRequirements selector)
        {
            IReadOnlyCollection<PlacedGroup> fewest = _groups.Values;
            foreach (var requirement in selector.Requirements)
            {
                if (fewest.Count > 1 && requirement is { Operator: LabelOperator.In, Values: [var value] })
                {
                    IReadOnlyCollection<PlacedGroup> having = ByValueOf(requirement.Key).TryGetValue(value, out var groups) ? groups : Array.Empty<PlacedGroup>();
                    fewest = having.Count < fewest.Count ? having : fewest;
                }
            }

            return fewest;
        }

        private static void Enter(Dictionary<string, HashSet<PlacedGroup>> byValue, string value, PlacedGroup placed) =>
            (CollectionsMarshal.GetValueRefOrAddDefault(byValue, value, out _) ??= []).Add(placed);

        private Dictionary<string, HashSet<PlacedGroup>> ByValueOf(string key)
        {
            if (_byLabel.TryGetValue(key, out var byValue))
            {
                return byValue;
            }

            byValue = new(StringComparer.Ordinal);
            foreach (var placed in _groups.Values)
            {
                if (placed.Group.Labels?.GetValueOrDefault(key) is { } value)
                {
                    Enter(byValue, value, placed);
                }
            }

            // A key is kept for as long as a pod has it, or made-up ones would pile up.
            return byValue.Count == 0 ? byValue : _byLabel[key] = byValue;
        }

        private void Enter(PlacedGroup placed)
        {
            foreach (var (key, value) in placed.Group.Labels ?? [])
            {
                if (_byLabel.TryGetValue(key, out var byValue))
                {
                    Enter(byValue, value, placed);
                }
            }
        }

        private void Strike(PlacedGroup placed)
        {
            foreach (var (key, value) in placed.Group.Labels ?? [])
            {
                if (!_byLabel.TryGetValue(key, out var byValue))
                {
                    continue;
                }

                byValue[value].Remove(placed);
                if (byValue[value].Count == 0 && byValue.Remove(value) && byValue.Count == 0)
                {
                    _byLabel.Remove(key);
                }
            }
        }
    }
}
