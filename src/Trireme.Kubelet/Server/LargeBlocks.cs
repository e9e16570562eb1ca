using System.Buffers;
using Microsoft.AspNetCore.Connections;

namespace Trireme.Kubelet.Server;

/// <summary>Gives Kestrel larger buffers. With its own, a restored volume costs a system call for every 4 KiB.</summary>
internal sealed class LargeBlocks : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    private const int BlockLength = 64 << 10;

    public override int MaxBufferSize => BlockLength;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) =>
        Shared.Rent(Math.Max(minBufferSize, BlockLength));

    protected override void Dispose(bool disposing)
    {
        // The buffers belong to the shared pool.
    }
}
