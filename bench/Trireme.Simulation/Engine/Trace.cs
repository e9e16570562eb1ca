using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Trireme.Simulation.Engine;

/// <summary>The hash of all that happened in a run: each step with its time and process, each line of a log, each byte that was answered or stored.</summary>
internal sealed class Trace : IDisposable
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private long _steps;

    public string Hash
    {
        get
        {
            Add(BitConverter.GetBytes(_steps));
            return Convert.ToHexStringLower(_hash.GetCurrentHash(), 0, 8);
        }
    }

    /// <summary>Steps are too many to call the real hash for each.</summary>
    public void Step(TimeSpan at, int process) => _steps = unchecked((((_steps * 1099511628211) ^ at.Ticks) * 1099511628211) ^ process);

    public void Add(ReadOnlySpan<byte> bytes) => _hash.AppendData(bytes);

    public void Add(string text) => Add(MemoryMarshal.AsBytes(text.AsSpan()));

    public void Dispose() => _hash.Dispose();
}
