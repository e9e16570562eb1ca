using System.Text.Json;
using System.Text.RegularExpressions;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Ceph;

/// <summary>Sends commands to Ceph. Thread-safe; connects at the first call, and again after a timeout.</summary>
/// <remarks>Every call has a deadline and fails with a <see cref="CephException"/>.</remarks>
public sealed partial class CephClient(CephCredentials credentials) : IDisposable
{
    private readonly Lock _lock = new();
    private Task<RadosConnection>? _connection;
    private bool _isDisposed;

    public CephCredentials Credentials => credentials;

    /// <summary>The deadline for connecting, and for each request.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>Runs a monitor or manager command, and returns its output.</summary>
    /// <remarks>The monitors forward the manager's commands.</remarks>
    public Task<string> RunAsync(CephCommand command, CancellationToken cancellationToken) =>
        CallAsync(connection => connection.Run(command), cancellationToken);

    /// <summary>Runs a monitor or manager command that prints JSON.</summary>
    public async Task<JsonElement> QueryAsync(CephCommand command, CancellationToken cancellationToken) =>
        Parse(await RunAsync(command, cancellationToken), command.Prefix);

    /// <summary>Runs a command on one OSD. Returns false if the OSD is down, refuses it or does not answer.</summary>
    public Task<bool> TryTellAsync(int osd, CephCommand command, CancellationToken cancellationToken) =>
        CallAsync(connection => connection.TryTell(osd, command), cancellationToken);

    /// <summary>Runs the rbd program for up to a minute, and returns its output.</summary>
    public Task<string> RbdAsync(string[] arguments, CancellationToken cancellationToken) =>
        RbdAsync(arguments, TimeSpan.FromMinutes(1), cancellationToken);

    /// <summary>Runs the rbd program, and returns its output.</summary>
    public async Task<string> RbdAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken) =>
        (await RunRbdAsync(arguments, timeout, cancellationToken)).Output;

    internal async Task<ProcessResult> RunRbdAsync(
        string[] arguments,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var process = new ChildProcess("rbd", [.. credentials.Arguments, .. arguments], timeout);
        process.Environment["CEPH_ARGS"] = null;
        var result = await process.RunAsync(cancellationToken);
        var errno = result.Outcome switch
        {
            ProcessOutcome.NotStarted => CephException.NotInstalled,
            ProcessOutcome.TimedOut => CephException.TimedOut,
            _ when result.Errors.Contains("couldn't connect", StringComparison.Ordinal) => CephException.InputOutput,
            _ => result.ExitCode,
        };
        return result.Succeeded
            ? result
            : throw new CephException(errno, $"rbd {arguments[0]} failed: {result.LastErrorLine}");
    }

    /// <summary>Runs the rbd program with <c>--format json</c>.</summary>
    public async Task<JsonElement> QueryRbdAsync(string[] arguments, CancellationToken cancellationToken) =>
        Parse(await RbdAsync([.. arguments, "--format", "json"], cancellationToken), $"rbd {arguments[0]}");

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            Close(_connection);
        }
    }

    internal async Task<T> CallAsync<T>(Func<RadosConnection, T> call, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var opening = ConnectAsync();
        try
        {
            // librados enforces the deadline itself, except while it waits for a map.
            var connection = await opening.WaitAsync(Timeout * 2, cancellationToken);
            return await BlockingCall.RunAsync(() => call(connection)).WaitAsync(Timeout * 2, cancellationToken);
        }
        catch (Exception e) when (e is TimeoutException or ObjectDisposedException)
        {
            Close(opening);
            throw new CephException(CephException.TimedOut, "Ceph did not answer in time");
        }
        catch (CephException e)
            when (e.Errno is CephException.TimedOut or CephException.Blocklisted or CephException.AccessDenied)
        {
            // The monitors' addresses or the user's capabilities may have changed.
            Close(opening);
            throw;
        }
    }

    /// <summary>Reads the JSON output of a command.</summary>
    public static JsonElement Parse(string output, string command)
    {
        try
        {
            var json = NonFiniteNumber().Replace(output, "null");
            using var document = JsonDocument.Parse(string.IsNullOrWhiteSpace(json) ? "{}" : json);
            return document.RootElement.Clone();
        }
        catch (JsonException)
        {
            throw new CephException(CephException.InputOutput, $"Ceph: {command}: the output is not valid JSON");
        }
    }

    // Some releases print these for ratios, although JSON has no such numbers.
    [GeneratedRegex("""(?<=[^\\]":\s?)-?(?:inf|nan)(?=\s*[,}])""")]
    private static partial Regex NonFiniteNumber();

    private Task<RadosConnection> ConnectAsync()
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (_connection is null or { IsFaulted: true })
            {
                CephExit.NoteUse();
                _connection = BlockingCall.RunAsync(() => RadosConnection.Open(credentials, Timeout));
            }

            return _connection;
        }
    }

    private void Close(Task<RadosConnection>? connection)
    {
        lock (_lock)
        {
            if (connection is null || _connection != connection)
            {
                return;
            }

            _connection = null;
        }

        _ = connection.ContinueWith(
            opened => opened.Result.Dispose(),
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnRanToCompletion | TaskContinuationOptions.LongRunning,
            TaskScheduler.Default
        );
    }
}
