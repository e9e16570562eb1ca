using System.IO.Pipes;
using System.Text;

namespace Trireme.Primitives.Processes;

/// <summary>Reads and writes the pipes of a child process without relying on the other end to close them.</summary>
internal static partial class ChildPipes
{
    // FIONREAD, the same on x86-64 and arm64.
    private const nuint BytesAvailable = 0x541B;

    /// <summary>Reads to the end of the pipe or, once cancelled, to the end of what it holds. Then closes it.</summary>
    public static async Task<string> ReadAsync(StreamReader? reader, CancellationToken cancellationToken)
    {
        if (reader is null)
        {
            return "";
        }

        await using var pipe = (PipeStream)reader.BaseStream;
        using var content = new MemoryStream();
        var buffer = new byte[4096];
        try
        {
            while (await pipe.ReadAsync(buffer, cancellationToken) is > 0 and var count)
            {
                content.Write(buffer, 0, count);
            }
        }
        catch (OperationCanceledException)
        {
            // On a starved host the reader may be behind. Truncated output would pass for a complete answer.
            if (Libc.Ioctl(pipe.SafePipeHandle, BytesAvailable, out var available) == 0)
            {
                var rest = new byte[available];
                await pipe.ReadExactlyAsync(rest, CancellationToken.None);
                content.Write(rest);
            }
        }

        return Encoding.UTF8.GetString(content.GetBuffer(), 0, (int)content.Length);
    }

    /// <summary>Writes the text, if any, and closes the pipe.</summary>
    public static async Task WriteAsync(StreamWriter? writer, string? text, CancellationToken cancellationToken)
    {
        if (writer is null)
        {
            return;
        }

        await using var pipe = writer.BaseStream;
        try
        {
            await pipe.WriteAsync(Encoding.UTF8.GetBytes(text ?? ""), cancellationToken);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The child ended before it read everything. Its exit code and standard error say why.
        }
    }
}
