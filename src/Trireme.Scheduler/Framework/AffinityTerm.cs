using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;

namespace Trireme.Scheduler.Framework;

/// <summary>A pod affinity or anti-affinity term, parsed: which pods it means and within which topology. Equal to those that say the same in the same words.</summary>
internal sealed class AffinityTerm : IEquatable<AffinityTerm>
{
    private readonly int _hash;

    public AffinityTerm(PodAffinityTerm? term, Pod owner)
    {
        TopologyKey = term?.TopologyKey ?? "";
        NamespaceSelector = LabelRequirements.Of(term?.NamespaceSelector);

        // Neither a list nor a selector means the pod's own namespace.
        Namespaces = term?.Namespaces is { Count: > 0 } named ? [.. named.Distinct()] : term?.NamespaceSelector is null ? [owner.Metadata.Namespace ?? ""] : [];
        Selector = LabelRequirements.Of(term?.LabelSelector).AndOwn(term?.MatchLabelKeys, LabelOperator.In, owner).AndOwn(term?.MismatchLabelKeys, LabelOperator.NotIn, owner);
        _hash = HashCode.Combine(TopologyKey, Namespaces.FirstOrDefault(), HashOf(NamespaceSelector), HashOf(Selector));
    }

    public string TopologyKey { get; }

    /// <summary>Those that it names, each once; those that <see cref="NamespaceSelector"/> matches come on top.</summary>
    public string[] Namespaces { get; }

    public LabelRequirements NamespaceSelector { get; }

    public LabelRequirements Selector { get; }

    /// <summary>Whether it means pods of this namespace.</summary>
    public bool Covers(string @namespace, IClusterLister lister) =>
        Namespaces.AsSpan().Contains(@namespace) || (!NamespaceSelector.MatchesNothing && NamespaceSelector.Matches(lister.NamespaceLabels(@namespace)));

    /// <summary>Whether it means such pods.</summary>
    public bool Matches(PodLabelGroup pods, IClusterLister lister) => Selector.Matches(pods.Labels) && Covers(pods.Namespace, lister);

    public bool Equals(AffinityTerm? other) =>
        other is not null && _hash == other._hash && TopologyKey == other.TopologyKey && Namespaces.AsSpan().SequenceEqual(other.Namespaces)
        && AreSame(Selector, other.Selector) && AreSame(NamespaceSelector, other.NamespaceSelector);

    public override bool Equals(object? obj) => Equals(obj as AffinityTerm);

    public override int GetHashCode() => _hash;

    private static int HashOf(LabelRequirements selector) => selector.Requirements.Aggregate(0, (hash, r) => HashCode.Combine(hash, r.Key, r.Values is [var first, ..] ? first : null));

    private static bool AreSame(LabelRequirements left, LabelRequirements right) =>
        ReferenceEquals(left, right)
        || (left.MatchesNothing == right.MatchesNothing && left.Requirements.Count == right.Requirements.Count
            && left.Requirements.Zip(right.Requirements).All(r => r.First.Key == r.Second.Key && r.First.Operator == r.Second.Operator && r.First.Values.SequenceEqual(r.Second.Values)));
}

/// <summary>A preferred term and its worth, negative for anti-affinity.</summary>
internal readonly record struct WeightedAffinityTerm(AffinityTerm Term, int Weight);

/// <summary>Selectors that refer to the labels of the pod that has them: <c>matchLabelKeys</c> and <c>mismatchLabelKeys</c>.</summary>
internal static class OwnLabels
{
    /// <summary>The selector and, for each of the keys that the pod has, a comparison with its value.</summary>
    public static LabelRequirements AndOwn(this LabelRequirements selector, List<string>? keys, LabelOperator comparison, Pod owner) =>
        keys is { Count: > 0 } && owner.Metadata.Labels is { } labels
            ? selector.And(keys.Where(labels.ContainsKey).Select(k => new LabelRequirement(k, comparison, labels[k])))
            : selector;
}
