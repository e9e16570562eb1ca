using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using Trireme.Primitives;

namespace Trireme.Component.Kernel;

/// <summary>Runs code in another network namespace, without starting a program there.</summary>
public static partial class ForeignNetwork
{
    private const int NewNetwork = 0x40000000;

    /// <summary>Sockets that the code opens stay in the namespace, and work on any thread.</summary>
    /// <exception cref="IOException">The namespace cannot be entered.</exception>
    public static T Run<T>(string namespaceFile, Func<T> code)
    {
        T result = default!;
        ExceptionDispatchInfo? failure = null;

        // The thread ends afterwards, so no other work ever runs in the namespace.
        var thread = new Thread(() =>
        {
            try
            {
                using var file = File.OpenHandle(namespaceFile);
                result =
                    Libc.SetNamespace(file, NewNetwork) == 0
                        ? code()
                        : throw new IOException(
                            $"cannot enter {namespaceFile}: {Marshal.GetLastPInvokeErrorMessage()}"
                        );
            }
            catch (Exception error)
            {
                failure = ExceptionDispatchInfo.Capture(error);
            }
        });
        thread.Start();
        thread.Join();
        failure?.Throw();
        return result;
    }
}
