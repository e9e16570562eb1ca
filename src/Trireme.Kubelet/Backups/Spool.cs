using Microsoft.Win32.SafeHandles;
using Trireme.Component.Files;

namespace Trireme.Kubelet.Backups;

/// <summary>An export that waits on the node's disk, so that pods need not stay frozen while it is uploaded.</summary>
/// <remarks>Its files are unlinked, so they never outlive the kubelet.</remarks>
internal sealed class Spool(string directory, Func<long> spareBytes) : IDisposable
{
    /// <summary>Other backups may be filling the same disk, so the spare space is measured again after this much.</summary>
    public const long Allowance = 8 << 20;

    private const long SmallestClone = 4 << 20;
    private const int MaxClones = 2000;

    private readonly List<(SafeFileHandle File, long Offset, long Length)> _parts = [];
    private readonly List<SafeFileHandle> _files = [];
    private long _length;
    private long _allowedLength;

    /// <exception cref="IOException">The changes need more than the spare space.</exception>
    public void Fill(Action<TreeOutput> export, CancellationToken cancellationToken)
    {
        CreateFile();
        export(new Output(this, cancellationToken));
    }

    public void CopyTo(TreeOutput output)
    {
        _parts.ForEach(part => output.Copy(part.File, part.Offset, part.Length));
        output.Flush();
    }

    public void Dispose() => _files.ForEach(file => file.Dispose());

    private SafeFileHandle CreateFile()
    {
        var path = Path.Combine(directory, $".spool-{Guid.NewGuid():N}");
        _files.Add(File.OpenHandle(path, FileMode.CreateNew, FileAccess.ReadWrite));
        File.Delete(path);
        return _files[^1];
    }

    private void Append(ReadOnlyMemory<byte> bytes)
    {
        if (_length + bytes.Length > _allowedLength)
        {
            _allowedLength = _length + Math.Min(spareBytes(), Allowance);
        }

        if (_length + bytes.Length > _allowedLength)
        {
            throw new IOException("the node's disk has no room for a copy of the files that are being written");
        }

        RandomAccess.Write(_files[0], bytes.Span, _length);
        _parts.Add((_files[0], _length, bytes.Length));
        _length += bytes.Length;
    }

    /// <summary>On XFS and btrfs, a large file is cloned in no time, whatever its size.</summary>
    private sealed class Output(Spool spool, CancellationToken cancellationToken)
        : TreeOutput(spool.Append, cancellationToken)
    {
        private bool _canClone = true;

        public override void Copy(SafeFileHandle file, long offset, long length)
        {
            var isWorthCloning = _canClone && length >= SmallestClone && spool._files.Count < MaxClones;
            if (isWorthCloning && (_canClone = FileData.TryClone(file, spool.CreateFile())))
            {
                Flush();
                spool._parts.Add((spool._files[^1], offset, length));
                return;
            }

            base.Copy(file, offset, length);
        }
    }
}
