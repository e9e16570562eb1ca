using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Proxy.Detection;

/// <summary>A network namespace without a name. The kernel removes it and its links when the process ends.</summary>
internal sealed class ProbeNamespace : IDisposable
{
    private const string OfThisThread = "/proc/thread-self/ns/net";
    private const int NewNetwork = 0x40000000;
    private const int CloseOnExec = 0x80000;
    private const int Datagram = 2;
    private const int Inet = 2;
    private const int Inet6 = 10;

    private readonly SafeFileHandle _handle;

    /// <exception cref="IOException">The process may not create namespaces.</exception>
    public ProbeNamespace() => _handle = new(OpenInside(() => Libc.Unshare(NewNetwork), OpenCurrent), ownsHandle: true);

    /// <summary>The file by which other programs enter it.</summary>
    public string Path => $"/proc/{Environment.ProcessId}/fd/{_handle.DangerousGetHandle()}";

    /// <exception cref="IOException">The socket cannot be created.</exception>
    public Socket OpenUdpSocket(AddressFamily family)
    {
        var domain = family == AddressFamily.InterNetwork ? Inet : Inet6;
        var descriptor = OpenInside(
            () => Libc.SetNamespace(_handle, NewNetwork),
            () => Libc.Socket(domain, Datagram | CloseOnExec, 0)
        );
        return new Socket(new SafeSocketHandle(descriptor, ownsHandle: true));
    }

    public void Dispose() => _handle.Dispose();

    // Only a system call runs inside: a thread that the runtime started from there would stay in the namespace.
    private static int OpenInside(Func<int> enter, Func<int> open)
    {
        using var original = new SafeFileHandle(Check(OpenCurrent()), ownsHandle: true);
        _ = Check(enter());
        var descriptor = open();
        var error = Marshal.GetLastPInvokeError();
        if (Libc.SetNamespace(original, NewNetwork) != 0)
        {
            Environment.FailFast("Failed to return to the node's network namespace");
        }

        Marshal.SetLastPInvokeError(error);
        return Check(descriptor);
    }

    private static int OpenCurrent() => Libc.Open(OfThisThread, CloseOnExec);

    private static int Check(int result) =>
        result >= 0 ? result : throw new IOException($"network namespace: {Marshal.GetLastPInvokeErrorMessage()}");
}
