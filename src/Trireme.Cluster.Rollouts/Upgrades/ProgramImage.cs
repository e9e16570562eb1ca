using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Trireme.Primitives;

namespace Trireme.Cluster.Upgrades;

/// <summary>Lets this process become another program: process id, parent, children and standard streams stay, and nobody who watches the process notices.</summary>
public static partial class ProgramImage
{
    /// <summary>Replaces the program. What is not marked as the program's own ends with it: threads, locks, sockets, files.</summary>
    /// <param name="path">The other program.</param>
    /// <param name="arguments">Its command line, without its name.</param>
    /// <exception cref="IOException">It cannot be started; this program goes on.</exception>
    [DoesNotReturn]
    public static void Become(string path, IReadOnlyList<string> arguments)
    {
        string?[] words = [path, .. arguments, null];
        _ = Libc.Execv(path, words);
        throw new IOException($"{path} cannot be started: {Marshal.GetLastPInvokeErrorMessage()}");
    }
}
