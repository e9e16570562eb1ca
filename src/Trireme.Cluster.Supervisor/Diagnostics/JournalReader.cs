using System.Globalization;
using System.Text;
using System.Text.Json;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Reads a systemd unit's journal, and on later calls what has been added since.</summary>
/// <param name="selection">Arguments of journalctl that select the entries.</param>
/// <param name="query">Limits the first call.</param>
internal sealed class JournalReader(IReadOnlyList<string> selection, LogQuery query)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);

    private string? _cursor;
    private bool _hasRead;

    /// <exception cref="IOException">journalctl failed.</exception>
    public async Task<IEnumerable<(DateTimeOffset Time, string Line)>> ReadNewAsync(CancellationToken cancellationToken)
    {
        var tail = _hasRead ? null : query.Tail;

        // Versions of journalctl disagree on what --lines means together with --since, so the caller filters by time.
        var range = (_cursor, tail, query.Since) switch
        {
            ({ } cursor, _, _) => $"--after-cursor={cursor}",
            (_, { } count, _) => $"--lines={Math.Max(count, 1)}",
            (_, _, { } since) => $"--since=@{Math.Max(since.ToUnixTimeSeconds(), 0)}",
            _ => "--no-tail",
        };
        var lines = new List<(DateTimeOffset Time, string Line)>();
        string[] arguments = [.. selection, range, "--quiet", "--all", "--output=json", "--output-fields=MESSAGE"];
        var result = await new ChildProcess("journalctl", arguments, s_timeout)
        {
            ReadOutput = async (output, stop) =>
            {
                using var reader = new StreamReader(output);
                while (await reader.ReadLineAsync(stop) is { } json)
                {
                    (_cursor, var time, var message) = Parse(json);
                    lines.AddRange(message.Split('\n').Select(line => (time, line)));
                }
            },
        }.RunAsync(cancellationToken);
        _hasRead = true;
        return result.Succeeded ? lines.TakeLast(tail ?? lines.Count) : throw new IOException(result.FirstErrorLine);
    }

    internal static (string? Cursor, DateTimeOffset Time, string Message) Parse(string json)
    {
        try
        {
            using var document = JsonDocument.Parse(json);
            var entry = document.RootElement;
            var stamp = entry.GetProperty("__REALTIME_TIMESTAMP").ToString();
            var ticks = long.Parse(stamp, CultureInfo.InvariantCulture) * TimeSpan.TicksPerMicrosecond;
            var message = entry.TryGetProperty("MESSAGE", out var field) ? TextOf(field) : "";
            return (entry.GetProperty("__CURSOR").GetString(), DateTimeOffset.UnixEpoch.AddTicks(ticks), message);
        }
        catch (JsonException error)
        {
            throw new IOException("journalctl printed an incomplete entry", error);
        }
    }

    // A message with control characters or invalid UTF-8 is an array of bytes.
    private static string TextOf(JsonElement field) =>
        field.ValueKind == JsonValueKind.Array && field.EnumerateArray().All(b => b.ValueKind == JsonValueKind.Number)
            ? Encoding.UTF8.GetString(field.EnumerateArray().Select(b => b.GetByte()).ToArray())
            : field.ToString();
}
