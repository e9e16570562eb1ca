using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Ceph;

/// <summary>An alias for a path that may exceed the 108 bytes of a socket address. Valid until disposed.</summary>
public sealed class SocketPath : IDisposable
{
    private const int PathOnlyCloseOnExec = 0x280000;
    private readonly SafeFileHandle _directory;

    public SocketPath(string path)
    {
        var descriptor = Libc.Open(Path.GetDirectoryName(path)!, PathOnlyCloseOnExec);
        if (descriptor < 0)
        {
            throw new IOException($"cannot open the directory of {path}: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        _directory = new SafeFileHandle(descriptor, ownsHandle: true);
        Value = $"/proc/self/fd/{descriptor}/{Path.GetFileName(path)}";
    }

    public string Value { get; }

    public void Dispose() => _directory.Dispose();
}
