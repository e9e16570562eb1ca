using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Ingress.Acme;

/// <summary>Why lego failed, in one line that holds no credential.</summary>
internal sealed class LegoException(string message) : ExpectedException(TerminalText.Escape(message))
{
    private const int MaxLength = 500;
    private const int MinSecretLength = 8;

    /// <summary>Whether the CA has no account for the key.</summary>
    public bool IsAccountUnknown { get; private init; }

    /// <summary>Unshortened, and with any credentials.</summary>
    private string FullText { get; init; } = "";

    public static LegoException From(ProcessResult result, IEnumerable<string> secrets)
    {
        var errors = result.Outcome == ProcessOutcome.Exited ? ErrorsOfFive(result.Output) : [];
        var fullText = string.Join(' ', errors.Count > 0 ? errors : ErrorsOfFour(result.Error ?? ""));
        var text = secrets.Where(secret => secret.Length >= MinSecretLength).Aggregate(fullText, Hide).Trim();
        var advice = text.Contains("unrecognized DNS provider", StringComparison.Ordinal)
            ? ". Check the code, or install lego's own release: distributions leave providers out"
            : "";
        return new(string.Concat(text.EnumerateRunes().Take(MaxLength)) + advice)
        {
            IsAccountUnknown = result.Output.Contains("acme:error:accountDoesNotExist", StringComparison.Ordinal),
            FullText = fullText,
        };

        static string Hide(string all, string secret) => all.Replace(secret, "(hidden)", StringComparison.Ordinal);
    }

    /// <summary>Whether a host is one at which the order failed.</summary>
    public bool Blames(string host)
    {
        // As versions 4 and 5 mark a failed challenge, and as a CA quotes a name that it refuses outright.
        string[] marks = [$"[{host}]", $"[{host}: ", $"\"{host}\""];
        return marks.Any(mark => FullText.Contains(mark, StringComparison.Ordinal));
    }

    // On standard error: 2030/01/02 03:04:05 [INFO] text
    private static List<string> ErrorsOfFour(string log) =>
        [
            .. LinesOf(log)
                .Select(line => line.Split(' ', 3) is [[_, _, _, _, '/', ..], _, var text] ? text : line)
                .Where(line => line.Split(' ')[0] is not ("[INFO]" or "[WARN]"))
                .Select(line =>
                    line.Replace("Could not obtain certificates:", "", StringComparison.Ordinal)
                        .Replace("error: one or more domains had a problem:", "", StringComparison.Ordinal)
                ),
        ];

    // On standard output: time=2030-01-02T03:04:05.000Z level=ERROR msg=Error error="text"
    private static List<string> ErrorsOfFive(string log) =>
        [
            .. LinesOf(log)
                .Select(line => line.Split(" level=ERROR msg=", 2))
                .Where(parts => parts.Length == 2)
                .Select(parts => Unquote(parts[1].Split(" error=", 2)[^1])),
        ];

    private static string Unquote(string value) =>
        (value is ['"', .. var inner, '"'] ? inner : value)
            .Replace("\\n", " ", StringComparison.Ordinal)
            .Replace("\\t", "", StringComparison.Ordinal)
            .Replace("\\\"", "\"", StringComparison.Ordinal)
            .Replace(@"\\", @"\", StringComparison.Ordinal);

    private static string[] LinesOf(string log) =>
        log.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
}
