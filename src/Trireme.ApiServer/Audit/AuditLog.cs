using System.Text;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Trireme.Component.Metrics;

namespace Trireme.ApiServer.Audit;

/// <summary>Where the audit goes and how much of it is kept.</summary>
/// <param name="Path">The file; older ones are beside it as <c>.1</c>, the newest, <c>.2</c> ...</param>
/// <param name="MaxBytes">Size at which a new file is begun; 0 for no limit.</param>
/// <param name="MaxBackups">Older files that are kept.</param>
public sealed record AuditLogOptions(string Path, long MaxBytes = 0, int MaxBackups = 0);

/// <summary>The audit file: JSON lines in the order in which requests ended, appended by one writer; only its owner may read it.</summary>
/// <remarks>
/// Requests do not wait for the disk. When it falls so far behind that the queue is full, events are dropped and counted in
/// <c>apiserver_audit_error_total</c>: the audit of a server that hangs would be no audit either.
/// </remarks>
public sealed class AuditLog : IAsyncDisposable
{
    private const int QueueLength = 10_000;
    private const int QueueBytes = 64 << 20;

    private readonly AuditLogOptions _options;
    private readonly Channel<byte[]> _events = Channel.CreateBounded<byte[]>(new BoundedChannelOptions(QueueLength) { SingleReader = true });
    private readonly Counter _errors;
    private readonly ILogger<AuditLog> _log;
    private readonly Task _writer;
    private long _queuedBytes;
    private FileStream _file; // the writer's, from the constructor's end on

    /// <summary>Opens the file for appending.</summary>
    /// <exception cref="IOException">The file cannot be opened.</exception>
    public AuditLog(AuditLogOptions options, MetricsRegistry metrics, ILogger<AuditLog> log)
    {
        _options = options;
        _file = Open(options.Path);
        _errors = Errors(metrics, "log");
        _log = log;
        _writer = WriteAsync();
    }

    /// <summary>Queues an event; JSON without line break.</summary>
    public void Write(byte[] json)
    {
        if (Interlocked.Add(ref _queuedBytes, json.Length) > QueueBytes || !_events.Writer.TryWrite(json))
        {
            Interlocked.Add(ref _queuedBytes, -json.Length);
            _errors.Increment();
        }
    }

    public async ValueTask DisposeAsync()
    {
        _events.Writer.TryComplete();
        await _writer;
        await _file.DisposeAsync();
    }

    /// <summary>Counts the events that one backend has lost.</summary>
    internal static Counter Errors(MetricsRegistry metrics, string plugin) =>
        metrics.Counter("apiserver_audit_error_total", "Counter of audit events that failed to be audited properly.", "plugin").With(plugin);

    private async Task WriteAsync()
    {
        await foreach (var json in _events.Reader.ReadAllAsync())
        {
            try
            {
                Interlocked.Add(ref _queuedBytes, -json.Length);
                await RotateAsync();
                await _file.WriteAsync(json);
                await _file.WriteAsync(Encoding.UTF8.GetBytes("\n"));
                if (!_events.Reader.TryPeek(out _))
                {
                    await _file.FlushAsync();
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or ObjectDisposedException)
            {
                _errors.Increment();
                _log.LogError("Audit event could not be written: {Cause}", e.Message);
            }
        }
    }

    private async Task RotateAsync()
    {
        if (_file.CanWrite && (_options.MaxBytes == 0 || _file.Position < _options.MaxBytes))
        {
            return;
        }

        // Where a step fails the next event tries again: the file is closed then, and is opened anew as far as it got.
        var full = _file.CanWrite;
        await _file.DisposeAsync();
        if (full)
        {
            for (var i = _options.MaxBackups; i > 0; i--)
            {
                var younger = i == 1 ? _options.Path : $"{_options.Path}.{i - 1}";
                if (File.Exists(younger))
                {
                    File.Move(younger, $"{_options.Path}.{i}", overwrite: true);
                }
            }

            if (_options.MaxBackups == 0)
            {
                File.Delete(_options.Path);
            }
        }

        _file = Open(_options.Path);
    }

    private static FileStream Open(string path) => new(path, new FileStreamOptions
    {
        Mode = FileMode.Append,
        Access = FileAccess.Write,
        Share = FileShare.Read | FileShare.Delete,
        UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
    });
}
