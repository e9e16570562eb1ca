using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading.Channels;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Ssh;

/// <summary>A verb of <c>session.sh</c> and its arguments, which travel on standard input.</summary>
internal sealed record SshRequest(string Verb, params IReadOnlyList<string> Arguments)
{
    /// <summary>A file that follows the arguments, and its announced length.</summary>
    public (string Path, long Length)? Upload { get; init; }

    /// <summary>Receives each line of output as it arrives.</summary>
    public Action<string>? Progress { get; init; }

    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(20);
}

/// <summary>One ssh connection to a root shell that serves one request at a time.</summary>
/// <remarks>
/// The host's lock belongs to the same shell, so a client that has lost the lock can no longer change the host.
/// </remarks>
internal sealed class SshSession : IAsyncDisposable
{
    private const string RootShell = "sh -c 'test $(id -u) = 0 && exec sh -s; exec sudo -n sh -s'";
    private const string EndPrefix = "@end ";
    private const string ErrorPrefix = "@error ";
    private const int BlockBytes = 64 << 10;

    private readonly Channel<SshRequest?> _requests = Channel.CreateUnbounded<SshRequest?>();
    private readonly Channel<string> _lines = Channel.CreateUnbounded<string>();
    private readonly CancellationTokenSource _kill = new();
    private readonly SshTarget _target;
    private readonly TimeProvider _time;
    private readonly Task<ProcessResult> _ssh;
    private ITimer? _heartbeat;
    private bool _isBusy;

    private SshSession(SshTarget target, bool mayPrompt, TimeProvider time)
    {
        (_target, _time) = (target, time);
        _ssh = RunSshAsync(mayPrompt);
    }

    /// <exception cref="PhaseException">ssh or sudo failed.</exception>
    public static async Task<SshSession> OpenAsync(
        SshTarget target,
        bool mayPrompt,
        TimeProvider time,
        CancellationToken stop
    )
    {
        var session = new SshSession(target, mayPrompt, time);
        try
        {
            await session.ReadReplyAsync(new("login") { Timeout = TimeSpan.FromMinutes(3) }, stop);
            var interval = TimeSpan.FromSeconds(20);
            session._heartbeat = time.CreateTimer(
                _ => session._requests.Writer.TryWrite(null),
                null,
                interval,
                interval
            );
            return session;
        }
        catch
        {
            await session.DisposeAsync();
            throw;
        }
    }

    /// <exception cref="PhaseException">The connection is lost, or the request timed out.</exception>
    public Task<ProcessResult> TryAsync(SshRequest request, CancellationToken stop)
    {
        if (request.Arguments.Any(argument => argument.AsSpan().ContainsAny('\n', '\0')))
        {
            throw new ArgumentException("An argument must be one line", nameof(request));
        }

        if (_isBusy)
        {
            throw new PhaseException($"the connection to {_target} is lost");
        }

        _requests.Writer.TryWrite(request);
        return ReadReplyAsync(request, stop);
    }

    /// <returns>The output.</returns>
    /// <exception cref="PhaseException">As <see cref="TryAsync"/>, or the verb failed.</exception>
    public async Task<string> RunAsync(SshRequest request, CancellationToken stop)
    {
        var result = await TryAsync(request, stop);
        return result.Error is { } error ? throw new PhaseException(error) : result.Output;
    }

    public async ValueTask DisposeAsync()
    {
        if (_heartbeat is not null)
        {
            await _heartbeat.DisposeAsync();
        }

        // At the end of its input an idle shell cleans up and releases the lock. A busy one does so later by itself.
        _requests.Writer.TryComplete();
        _kill.CancelAfter(TimeSpan.FromSeconds(_isBusy ? 0 : 30));
        await _ssh;
        _kill.Dispose();
    }

    private async Task<ProcessResult> RunSshAsync(bool mayPrompt)
    {
        var child = new ChildProcess("ssh", [.. _target.Arguments(mayPrompt), RootShell], TimeSpan.FromDays(2))
        {
            InputBlocks = InputAsync,
            ReadOutput = ReadLinesAsync,
        };
        try
        {
            return await child.RunAsync(_kill.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or UnauthorizedAccessException)
        {
            return new(ProcessOutcome.Exited, -1, "", e.Message);
        }
        finally
        {
            _lines.Writer.TryComplete();
        }
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> InputAsync([EnumeratorCancellation] CancellationToken stop)
    {
        await using var script = typeof(SshSession).Assembly.GetManifestResourceStream("session.sh")!;
        yield return await ReadBlockAsync(script, script.Length, stop);
        await foreach (var request in _requests.Reader.ReadAllAsync(stop))
        {
            string[] lines = request is null ? [] : [$"{request.Verb} {request.Arguments.Count}", .. request.Arguments];
            yield return Encoding.UTF8.GetBytes(string.Join('\n', lines) + "\n");
            if (request?.Upload is { } upload)
            {
                await using var file = File.OpenRead(upload.Path);
                for (var left = upload.Length; left > 0; left -= BlockBytes)
                {
                    yield return await ReadBlockAsync(file, Math.Min(left, BlockBytes), stop);
                }
            }
        }
    }

    private static async Task<byte[]> ReadBlockAsync(Stream stream, long length, CancellationToken stop)
    {
        var block = new byte[length];
        await stream.ReadExactlyAsync(block, stop);
        return block;
    }

    private async Task ReadLinesAsync(Stream output, CancellationToken stop)
    {
        using var reader = new StreamReader(output);
        while (await reader.ReadLineAsync(stop) is { } line)
        {
            _lines.Writer.TryWrite(line);
        }

        _requests.Writer.TryComplete();
    }

    private async Task<ProcessResult> ReadReplyAsync(SshRequest request, CancellationToken stop)
    {
        _isBusy = true;
        using var timeout = new CancellationTokenSource(request.Timeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stop);
        var (output, errors) = (new List<string>(), new List<string>());
        try
        {
            await foreach (var line in _lines.Reader.ReadAllAsync(either.Token))
            {
                if (
                    line.StartsWith(EndPrefix, StringComparison.Ordinal)
                    && int.TryParse(line.AsSpan(EndPrefix.Length), CultureInfo.InvariantCulture, out var code)
                )
                {
                    _isBusy = false;
                    return new(ProcessOutcome.Exited, code, string.Join('\n', output), string.Join('\n', errors));
                }

                if (line.StartsWith(ErrorPrefix, StringComparison.Ordinal))
                {
                    errors.Add(line[ErrorPrefix.Length..]);
                }
                else if (line.Length > 0)
                {
                    output.Add(line);
                    request.Progress?.Invoke(line);
                }
            }
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            throw new PhaseException($"{_target} did not answer within {request.Timeout.TotalMinutes:0} minutes");
        }

        var reason = (await _ssh).Error ?? "the connection was closed";
        stop.ThrowIfCancellationRequested();
        var advice =
            request.Verb == "login" && reason.Contains("sudo:", StringComparison.Ordinal)
                ? ". Log in as root, or as a user who may use sudo without a password"
                : "";
        throw new PhaseException($"ssh to {_target} failed: {reason.ReplaceLineEndings(" ")}{advice}");
    }
}
