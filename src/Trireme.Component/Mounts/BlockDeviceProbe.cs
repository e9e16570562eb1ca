using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Component.Mounts;

/// <summary>Tests a block device. A call blocks for as long as it hangs, so it needs a thread of its own.</summary>
public static unsafe class BlockDeviceProbe
{
    private const int BlockSize = 4096;
    private const int CloseOnExec = 0x80000;

    private static int Direct => RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 0x10000 : 0x4000;

    /// <summary>Reads the first block. A device that has lost its disk may have no blocks left.</summary>
    public static FileSystemFault Check(string device)
    {
        var errno = Read(device, offset: 0, out var bytes);
        return errno == 0 && bytes == 0 ? FileSystemFault.Stale : FileSystemProbe.FaultOf(errno);
    }

    /// <summary>Reads one block past the page cache, and returns errno.</summary>
    public static int Read(string device, long offset, out long bytes)
    {
        bytes = 0;
        var descriptor = Libc.Open(device, Direct | CloseOnExec);
        if (descriptor < 0)
        {
            return Marshal.GetLastPInvokeError();
        }

        using var owner = new SafeFileHandle(descriptor, ownsHandle: true);
        var buffer = NativeMemory.AlignedAlloc(BlockSize, BlockSize);
        bytes = Libc.Read(descriptor, buffer, BlockSize, offset);
        var errno = bytes < 0 ? Marshal.GetLastPInvokeError() : 0;
        NativeMemory.AlignedFree(buffer);
        return errno;
    }
}
