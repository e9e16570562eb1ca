using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Cluster.Watchdogs;

/// <summary>A device or named pipe, open for writing. It never blocks; errors are <see cref="IOException"/>.</summary>
internal sealed class DeviceFile : IDisposable
{
    private const int WriteOnly = 0x1;
    private const int NonBlocking = 0x800;
    private const int CloseOnExec = 0x80000;

    private readonly string _path;
    private readonly SafeFileHandle _handle;

    public DeviceFile(string path)
    {
        _path = path;
        var descriptor = Libc.Open(path, WriteOnly | NonBlocking | CloseOnExec);
        Check(descriptor, "open");
        _handle = new SafeFileHandle(descriptor, ownsHandle: true);
    }

    public void Write(string text)
    {
        var bytes = Encoding.ASCII.GetBytes(text);
        Check(Libc.Write(_handle, bytes, bytes.Length), "write to");
    }

    /// <summary>Sends an ioctl, and returns the first integer of its argument as the kernel left it.</summary>
    public int Control(uint request, Span<int> argument, string action)
    {
        Check(Libc.Ioctl(_handle, request, argument), action);
        return argument[0];
    }

    public void Dispose() => _handle.Dispose();

    private void Check(nint result, string action)
    {
        if (result < 0)
        {
            var error = Marshal.GetLastPInvokeErrorMessage();
            throw new IOException($"cannot {action} {_path}: {error}");
        }
    }
}
