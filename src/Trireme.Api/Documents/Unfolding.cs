namespace Trireme.Api.Documents;

/// <summary>Bounds what a short text becomes when parts of it are used again and again: by aliases of YAML, as defaults of a schema, by a patch that repeats itself.</summary>
internal static class Unfolding
{
    /// <summary>The <see cref="Weight"/> that repetitions may add: more than a request may have.</summary>
    public const long Limit = 4 << 20;

    private const int WeightOfNode = 4;

    /// <summary>About the length of a value's JSON. Copies share their texts, but each is written out.</summary>
    public static long Weight(ApiNode node) => WeightOfNode + node switch
    {
        ApiObject fields => fields.Sum(field => field.Key.Length + Weight(field.Value)),
        ApiArray items => items.Sum(Weight),
        _ => ((ApiScalar)node).Text.Length,
    };
}
