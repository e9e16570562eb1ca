using Trireme.Primitives.Processes;

namespace Trireme.Primitives.Tests;

public class ChildStreamTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(10);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Binary_data_larger_than_a_pipe_passes_through()
    {
        using var output = new MemoryStream();
        var process = new ChildProcess("cat", [], s_timeout)
        {
            InputBlocks = _ => Blocks(),
            ReadOutput = (stream, stop) => stream.CopyToAsync(output, stop),
        };

        Assert.Null((await process.RunAsync(Token)).Error);
        Assert.Equal(256 * 4096, output.Length);
        Assert.Equal(255, output.ToArray()[^1]);
    }

    [Fact]
    public async Task A_child_that_stops_reading_gives_its_own_error()
    {
        var process = new ChildProcess("sh", ["-c", "echo full >&2; exit 1"], s_timeout)
        {
            InputBlocks = _ => Blocks(),
        };

        Assert.Equal("full", (await process.RunAsync(Token)).Error);
    }

    [Fact]
    public async Task A_failing_stream_ends_the_child_and_is_the_error()
    {
        var reading = new ChildProcess("sleep", ["infinity"], s_timeout)
        {
            ReadOutput = (_, _) => throw new IOException(),
        };
        var writing = new ChildProcess("sleep", ["infinity"], s_timeout) { InputBlocks = _ => throw new IOException() };

        await Assert.ThrowsAsync<IOException>(() => reading.RunAsync(Token));
        await Assert.ThrowsAsync<IOException>(() => writing.RunAsync(Token));
    }

    private static IAsyncEnumerable<ReadOnlyMemory<byte>> Blocks() =>
        AsyncEnumerable
            .Range(0, 256)
            .Select(value => new ReadOnlyMemory<byte>([.. Enumerable.Repeat((byte)value, 4096)]));
}
