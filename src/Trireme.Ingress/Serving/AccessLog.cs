using System.Globalization;
using System.Text.Unicode;
using Microsoft.AspNetCore.Http;
using Trireme.Component.Metrics;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Serving;

/// <summary>A line for each request, collected and written in one piece. A disk that is slow or full costs lines, never time. Queries are left out: they hold tokens.</summary>
internal sealed class AccessLog(Stream? output, MetricsRegistry metrics, TimeProvider time)
{
    private const int BufferBytes = 1 << 20;
    private const int MaxText = 512;

    private readonly Lock _lock = new();
    private readonly Counter _dropped = metrics.Counter("trireme_ingress_access_log_dropped_total", "Number of dropped access log lines").With();
    private byte[]? _filling;
    private byte[]? _spare;
    private int _length;

    public void Add(Exchange exchange, HttpRequest request, int status, TimeSpan took)
    {
        if (output is null)
        {
            return;
        }

        // Integers are formatted much faster than a double.
        var tenths = (long)Math.Round(took.TotalMilliseconds * 10);

        // Room for all that a client can choose, and for the longest name of a route: nobody gets by without a line.
        Span<byte> line = stackalloc byte[(3 * MaxText) + 768];
        var fits = Utf8.TryWrite(
            line,
            CultureInfo.InvariantCulture,
            $"{time.GetUtcNow().UtcDateTime:O} access client={exchange.Client} method={Cut(request.Method)} scheme={exchange.Scheme} "
                + $"host={Cut(exchange.Host)} path={Cut(exchange.Path.Text)} protocol={request.Protocol} status={status} ms={tenths / 10}.{tenths % 10} "
                + $"route={exchange.Match?.Rule.Meter.Route ?? "-"} backend={exchange.Target?.Name ?? "-"} tries={exchange.Tries}\n",
            out var length);
        lock (_lock)
        {
            if (fits && line[..length].TryCopyTo((_filling ??= GC.AllocateUninitializedArray<byte>(BufferBytes)).AsSpan(_length)))
            {
                _length += length;
                return;
            }
        }

        _dropped.Increment();
    }

    /// <summary>Writes what has come together. By one caller at a time.</summary>
    public async Task FlushAsync()
    {
        ReadOnlyMemory<byte> lines;
        lock (_lock)
        {
            if (_length == 0)
            {
                return;
            }

            lines = _filling.AsMemory(0, _length);
            (_filling, _spare, _length) = (_spare, _filling, 0);
        }

        try
        {
            await output!.WriteAsync(lines);
        }
        catch (IOException)
        {
            _dropped.Increment(lines.Span.Count((byte)'\n'));
        }
    }

    // Nothing that a client sends can begin a field or a line.
    private static ReadOnlySpan<char> Cut(ReadOnlySpan<char> text) => text.IsEmpty || text.ContainsAnyExceptInRange('!', '~') ? "-" : text[..Math.Min(text.Length, MaxText)];
}
