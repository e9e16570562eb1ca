using Trireme.Primitives;

namespace Trireme.Bench.Compare;

/// <summary>A measurement could not be taken.</summary>
internal sealed class BenchException(string message) : ExpectedException(message);
