using System.IO.MemoryMappedFiles;

namespace Trireme.Fuzz.Engine;

/// <summary>A worker's counts and the input that it is at, in a mapped file: writing costs no system call, and it is there when the worker is dead.</summary>
internal sealed unsafe class Progress : IDisposable
{
    private const int Head = 4 * sizeof(long);

    private readonly MemoryMappedFile _file;
    private readonly MemoryMappedViewAccessor _view;
    private readonly long* _numbers;

    public Progress(string folder, string target)
    {
        var path = Path.Combine(Directory.CreateDirectory(Path.Combine(folder, "progress")).FullName, target);
        var stream = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite);
        _file = MemoryMappedFile.CreateFromFile(stream, null, Head + Mutator.MaxLength, MemoryMappedFileAccess.ReadWrite, HandleInheritability.None, leaveOpen: false);
        _view = _file.CreateViewAccessor();
        _numbers = (long*)_view.SafeMemoryMappedViewHandle.DangerousGetHandle();
    }

    public ref long Inputs => ref _numbers[0];

    public ref long Edges => ref _numbers[1];

    public ref long Corpus => ref _numbers[2];

    public ReadOnlySpan<byte> Input
    {
        get => new((byte*)_numbers + Head, (int)_numbers[3]);
        set
        {
            value.CopyTo(new((byte*)_numbers + Head, Mutator.MaxLength));
            _numbers[3] = value.Length;
        }
    }

    public void Reset() => new Span<byte>(_numbers, Head).Clear();

    public void Dispose()
    {
        _view.Dispose();
        _file.Dispose();
    }
}
