using System.Runtime.CompilerServices;

namespace Trireme.Cel.Values;

/// <summary>Something cannot be compiled, or a function has no result. In an evaluation it becomes a value, which <c>||</c> and <c>&amp;&amp;</c> may pass over.</summary>
/// <param name="message">In the words of cel-go, which people search for.</param>
/// <param name="offset">Where in the expression.</param>
public sealed class CelException(string message, int offset = 0) : Exception(message)
{
    /// <summary>After so many errors in one expression the next ends the search.</summary>
    internal const int MostTold = 20;

    internal int Offset { get; } = offset;

    /// <summary>Of what is no word: its characters.</summary>
    internal int Length { get; init; }
}

/// <summary>An evaluation has used up what it may. Nothing in an expression can pass over that.</summary>
internal sealed class CostException() : Exception("operation cancelled: actual cost limit exceeded");

/// <summary>
/// What this thread really does for one expression, in steps of some nanoseconds or bytes. CEL's own cost does not bound that: a list that holds itself twice, forty times over, is cheap to
/// make and is never compared to its end.
/// </summary>
internal static class Work
{
    private const long Limit = 100_000_000;
    private const long StepsPerCost = 200;

    // 0 while no expression is at work: who reads a result afterwards is not counted.
    [ThreadStatic]
    private static long s_done;

    /// <summary>Begins to count anew.</summary>
    /// <returns>What was counted before, for <see cref="End"/>: one evaluation may ask for another.</returns>
    public static long Begin() => Interlocked.Exchange(ref s_done, 1);

    /// <summary>What was done since <see cref="Begin"/>, as cost.</summary>
    public static long End(long before) => Math.Min(Interlocked.Exchange(ref s_done, before), Limit) / StepsPerCost;

    public static void Spend(long steps)
    {
        if (s_done > 0 && ((s_done += steps) > Limit || !RuntimeHelpers.TryEnsureSufficientExecutionStack()))
        {
            throw new CostException();
        }
    }
}
