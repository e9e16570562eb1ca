using System.Runtime.CompilerServices;
using Trireme.Api.Models;
using Trireme.Api.Selectors;
using Trireme.Client.Informers;

namespace Trireme.Controllers.Runtime;

/// <summary>Finds the few objects that matter without going through the many that do not. Each method adds its index, and gives what asks it.</summary>
internal static class Indices
{
    private const string ByLabel = "label";
    private const string BySelector = "selector";

    /// <summary>The objects of which something holds.</summary>
    /// <param name="objects">All objects.</param>
    /// <param name="name">Name of the index.</param>
    /// <param name="holds">Looks at nothing but the object: it is asked when that changes.</param>
    public static Func<IReadOnlyCollection<T>> Subset<T>(IIndexer<T> objects, string name, Func<T, bool> holds)
        where T : class, IKubernetesObject<T>
    {
        objects.AddIndex(name, obj => holds(obj) ? [""] : []);
        return () => objects.ByIndex(name, "");
    }

    /// <summary>The objects of a namespace that a selector selects. They are looked for among those that have the rarest of the labels that it demands.</summary>
    public static Func<string, LabelRequirements, IEnumerable<T>> Selected<T>(IIndexer<T> objects)
        where T : class, IKubernetesObject<T>
    {
        objects.AddIndex(ByLabel, LabelKeys);
        return (@namespace, selector) =>
            (DemandedKeys(@namespace, selector).Select(key => objects.ByIndex(ByLabel, key)).MinBy(some => some.Count) ?? objects.List(@namespace))
            .Where(obj => selector.Matches(obj.Metadata.Labels));
    }

    /// <summary>The objects that select another of their namespace. Each is kept under one of the labels that it demands; under its namespace if it demands none.</summary>
    /// <param name="objects">Those that select.</param>
    /// <param name="selectorOf">The same for all who ask about this kind.</param>
    public static Func<IKubernetesObject, IEnumerable<T>> Selecting<T>(IIndexer<T> objects, Func<T, LabelRequirements> selectorOf)
        where T : class, IKubernetesObject<T>
    {
        // Many may be kept under one label, and are then all asked at each change of a pod.
        var selectors = new ConditionalWeakTable<T, LabelRequirements>();
        objects.AddIndex(BySelector, obj => selectorOf(obj) is { MatchesNothing: false } selector ? [DemandedKeys(NamespaceOf(obj), selector).FirstOrDefault(NamespaceOf(obj))] : []);
        return other => objects.Count == 0 ? [] : KeptUnderLabelsOf(objects, other).Concat(objects.ByIndex(BySelector, NamespaceOf(other)))
            .Where(obj => selectors.GetOrAdd(obj, selectorOf).Matches(other.Metadata.Labels));
    }

    private static IEnumerable<T> KeptUnderLabelsOf<T>(IIndexer<T> objects, IKubernetesObject other)
        where T : class, IKubernetesObject<T>
    {
        IEnumerable<T> found = [];
        foreach (var (label, value) in other.Metadata.Labels ?? [])
        {
            var key = Key(NamespaceOf(other), label, value);
            found = objects.ByIndex(BySelector, key.Text) is { Count: > 0 } some ? found.Concat(some) : found;
            key.Clear();
        }

        return found;
    }

    private static IEnumerable<string> LabelKeys(IKubernetesObject obj) => obj.Metadata.Labels?.Select(label => Key(NamespaceOf(obj), label.Key, label.Value).ToStringAndClear()) ?? [];

    private static IEnumerable<string> DemandedKeys(string @namespace, LabelRequirements selector) =>
        selector.Requirements.Where(r => r is { Operator: LabelOperator.In, Values.Count: 1 }).Select(r => Key(@namespace, r.Key, r.Values[0]).ToStringAndClear());

    /// <summary>In a borrowed buffer, which must be cleared: who only looks a key up needs no string.</summary>
    private static DefaultInterpolatedStringHandler Key(string @namespace, string label, string value) => $"{@namespace}/{label}={value}";

    private static string NamespaceOf(IKubernetesObject obj) => obj.Metadata.Namespace ?? "";
}
