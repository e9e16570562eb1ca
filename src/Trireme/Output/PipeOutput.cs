using Microsoft.Win32.SafeHandles;

namespace Trireme.Output;

/// <summary>Standard output that fails without a reader. Console ignores that, so <c>| head</c> hangs.</summary>
internal static class PipeOutput
{
    /// <summary>EPIPE, as the HResult of an <see cref="IOException"/>.</summary>
    public const int BrokenPipe = 32;

    public static Stream Stream { get; } = Open();

    private static Stream Open()
    {
        // In a file, FileStream keeps its own offset and would overwrite what standard error appends.
        var stream = new FileStream(new SafeFileHandle(1, ownsHandle: false), FileAccess.Write, bufferSize: 0);
        return stream.CanSeek || !Console.IsOutputRedirected ? Console.OpenStandardOutput() : stream;
    }
}
