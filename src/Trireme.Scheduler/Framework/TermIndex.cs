using System.Runtime.InteropServices;

namespace Trireme.Scheduler.Framework;

/// <summary>Where the pods of a snapshot have which affinity terms: pods of one template have equal ones, and those are asked once.</summary>
internal sealed class TermIndex
{
    /// <summary>Where terms are filed that mean more than one namespace; no namespace is called so.</summary>
    private const string Several = "*";

    private readonly Dictionary<string, Dictionary<AffinityTerm, PlacedTerm>> _byNamespace = new(StringComparer.Ordinal);

    /// <summary>Adds to what the term counts for on the node; a negative amount takes away.</summary>
    public void Add(AffinityTerm term, NodeInfo node, int amount)
    {
        var place = term is { Namespaces: [var only], NamespaceSelector.MatchesNothing: true } ? only : Several;
        var terms = CollectionsMarshal.GetValueRefOrAddDefault(_byNamespace, place, out _) ??= [];
        var placed = CollectionsMarshal.GetValueRefOrAddDefault(terms, term, out _) ??= new PlacedTerm(term);
        placed.Add(node, amount);
        if (placed.IsEmpty && terms.Remove(term) && terms.Count == 0)
        {
            _byNamespace.Remove(place);
        }
    }

    /// <summary>The terms that mean such pods.</summary>
    public IEnumerable<PlacedTerm> Meaning(PodLabelGroup pods, IClusterLister lister) =>
        _byNamespace.Count == 0 ? [] : FiledUnder(pods.Namespace).Concat(FiledUnder(Several)).Where(p => p.Term.Matches(pods, lister));

    private IEnumerable<PlacedTerm> FiledUnder(string place) => _byNamespace.TryGetValue(place, out var terms) ? terms.Values : Enumerable.Empty<PlacedTerm>();
}
