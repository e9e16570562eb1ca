namespace Trireme.Fuzz.Engine;

/// <summary>What inputs look like, so that most changes leave them readable.</summary>
internal enum Syntax
{
    Bytes,
    Text,
    Json,
}

/// <summary>Something that is fuzzed. Its seeds and words are in <c>Seeds/NAME.txt</c>.</summary>
/// <param name="Name">As <c>eng/fuzz</c> takes it.</param>
/// <param name="Syntax">Of its inputs.</param>
/// <param name="Run">Tries an input. It catches the exceptions that are documented; any other is a finding.</param>
internal sealed record Target(string Name, Syntax Syntax, Action<byte[]> Run)
{
    /// <summary>Makes an input of a seed, which is written in a form that people can read.</summary>
    public Func<byte[], byte[]> OfSeed { get; init; } = seed => seed;

    /// <summary>Seeds that are not written down.</summary>
    public Func<IEnumerable<byte[]>> MoreSeeds { get; init; } = () => [];

    /// <summary>A change that knows the API's types, and is given words to use; it returns null where it cannot read the input.</summary>
    public Func<byte[], Random, Func<string>, byte[]?>? Grow { get; init; }

    /// <summary>Bytes that any input may allocate, however short: more where a limit of the product, not the input's size, bounds the work.</summary>
    public long Allowance { get; init; } = 16 << 20;

    /// <summary>Makes a finding of a promise that does not hold.</summary>
    public static void Demand(bool holds, string promise)
    {
        if (!holds)
        {
            throw new BrokenPromiseException(promise);
        }
    }
}

/// <summary>Nothing was thrown, but the result is wrong.</summary>
internal sealed class BrokenPromiseException(string promise) : Exception(promise);
