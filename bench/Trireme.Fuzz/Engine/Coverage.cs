using System.Numerics;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using SharpFuzz.Common;

namespace Trireme.Fuzz.Engine;

/// <summary>The counters that instrumented code raises, one for each edge between two branches (or for a few edges: they are hashed). One for a process.</summary>
internal sealed unsafe class Coverage
{
    private const int Size = 1 << 16;

    private readonly byte* _counters = (byte*)NativeMemory.AllocZeroed(Size);

    // For each edge a bit for each power of two of its count that has been seen.
    private readonly byte[] _seen = new byte[Size];

    public Coverage() => Trace.SharedMem = _counters;

    public int Edges { get; private set; }

    /// <summary>Forgets what has run since the last input.</summary>
    public void Clear()
    {
        NativeMemory.Clear(_counters, Size);
        Trace.PrevLocation = 0;
    }

    /// <summary>Whether what has run took a new edge, or one about twice as often as ever. It clears the counters.</summary>
    public bool Collect()
    {
        var isNew = false;
        for (var block = 0; block < Size; block += 32)
        {
            var counts = Vector256.Load(_counters + block);
            if (counts == Vector256<byte>.Zero)
            {
                continue;
            }

            for (var raised = ~Vector256.Equals(counts, Vector256<byte>.Zero).ExtractMostSignificantBits(); raised != 0; raised &= raised - 1)
            {
                var edge = block + BitOperations.TrailingZeroCount(raised);
                var bit = (byte)(1 << BitOperations.Log2(_counters[edge]));
                if ((_seen[edge] & bit) == 0)
                {
                    Edges += _seen[edge] == 0 ? 1 : 0;
                    _seen[edge] |= bit;
                    isNew = true;
                }
            }

            Vector256<byte>.Zero.Store(_counters + block);
        }

        Trace.PrevLocation = 0;
        return isNew;
    }
}
