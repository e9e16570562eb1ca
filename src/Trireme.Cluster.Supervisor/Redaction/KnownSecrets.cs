using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Primitives;

namespace Trireme.Cluster.Redaction;

/// <summary>Values that must not leave the cluster. Masks them in text, also where they are encoded.</summary>
/// <remarks>Add all values first. Masking is then thread-safe.</remarks>
internal sealed partial class KnownSecrets
{
    public const string Mask = SecretPatterns.Mask;

    /// <summary>Shorter values would match ordinary words and numbers.</summary>
    public const int MinLength = 6;

    // Long values are stored in chunks, so that a truncated or wrapped copy is found too.
    private const int ChunkLength = 24;
    private const int MaxValueLength = 4096;
    private const int MaxChunks = 1_000_000;
    private const int MaxNesting = 2;

    private readonly HashSet<string> _chunks = new(StringComparer.Ordinal);

    // For the first characters of each chunk, a bit for each length that occurs.
    private readonly Dictionary<string, int> _lengths = new(StringComparer.Ordinal);

    /// <summary>Names of objects and the like. They are masked only if given to <see cref="AddExact"/>.</summary>
    public HashSet<string> Public { get; } =
    ["trireme", "kubernetes", "cluster", "system", "default", "Config", "initial"];

    /// <summary>Whether values were dropped to bound memory.</summary>
    public bool IsFull => _chunks.Count >= MaxChunks;

    /// <summary>Adds a value, its lines, and those parts that could be a credential by themselves.</summary>
    public void Add(string value)
    {
        foreach (var part in PartsOf(value))
        {
            AddUnlessPublic(part);
            AddUnlessPublic(Uri.UnescapeDataString(part));

            // For example the "auth" field of a registry credential.
            if (part.Length <= MaxValueLength && TextDecoding.FromBase64(part) is var decoded && IsPrintable(decoded))
            {
                PartsOf(decoded).ToList().ForEach(AddUnlessPublic);
            }
        }
    }

    /// <summary>Adds the content of a file or Secret, which may be binary.</summary>
    public void Add(byte[] value)
    {
        if (System.Text.Unicode.Utf8.IsValid(value))
        {
            Add(Encoding.UTF8.GetString(value));
        }
        else
        {
            AddChunks(Encoding.Latin1.GetString(value));
        }
    }

    public void AddExact(string value)
    {
        AddChunks(value);
        if (!Ascii.IsValid(value))
        {
            // Decoded base64 and hexadecimal are compared byte by byte.
            AddChunks(Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(value)));
        }
    }

    /// <summary>Masks one line. A line in which a value was escaped comes back unescaped.</summary>
    public string Redact(string line)
    {
        line = MaskEncoded(line);
        for (var pass = 0; pass < TextDecoding.SpellingCount; pass++)
        {
            var (text, covered) = TextDecoding
                .Spellings(line)
                .Select(spelling => (Text: spelling, Covered: Cover(spelling)))
                .MaxBy(found => found.Covered?.Count(isCovered => isCovered) ?? 0);
            if (covered is null)
            {
                break;
            }

            line = Replace(text, covered);
        }

        // Base64 in a URL has its own '+' and '/' escaped.
        foreach (var spelling in TextDecoding.Spellings(line).Skip(1))
        {
            if (MaskEncoded(spelling) is var masked && masked != spelling)
            {
                return masked;
            }
        }

        return line;
    }

    private static bool IsPrintable(string text) => text.All(c => c is '\n' or (>= ' ' and <= '~'));

    private static IEnumerable<string> PartsOf(string value) =>
        value
            .Split('\n', StringSplitOptions.TrimEntries)
            .Where(line => !line.StartsWith("-----", StringComparison.Ordinal) && !line.EndsWith(':'))
            .Where(line => !Timestamp().IsMatch(line))
            .SelectMany(line =>
                Assigned()
                    .Matches(line)
                    .Concat(RestOfLine().Matches(line))
                    .Concat(LastUrlSegment().Matches(line))
                    .Select(match => match.Groups["value"].Value)
                    .Concat(Word().Matches(line).Select(match => match.Value).Where(IsUnusualWord))
                    .Prepend(line)
            )
            .Where(part => part.Length >= MinLength)
            .Distinct();

    private static bool IsUnusualWord(string word) =>
        word.Length >= 16 || (word.Any(char.IsAsciiDigit) && word.Count(char.IsAsciiLetter) > 1);

    private static string Replace(string text, bool[] covered)
    {
        var result = new StringBuilder();
        for (var i = 0; i < text.Length; i++)
        {
            if (!covered[i])
            {
                result.Append(text[i]);
            }
            else if (i == 0 || !covered[i - 1])
            {
                result.Append(Mask);
            }
        }

        return result.ToString();
    }

    private void AddUnlessPublic(string part)
    {
        var isAddress =
            part.AsSpan().ContainsAny('.', ':')
            && (IPEndPoint.TryParse(part, out _) || IPNetwork.TryParse(part, out _));
        if (!Public.Contains(part) && !isAddress && !Timestamp().IsMatch(part))
        {
            AddExact(part);
        }
    }

    private void AddChunks(string value)
    {
        var length = Math.Min(value.Length, ChunkLength);
        var end = Math.Min(value.Length, MaxValueLength);
        for (var start = 0; length >= MinLength && start < end && !IsFull; start += length)
        {
            var chunk = value.Substring(Math.Min(start, end - length), length);
            _chunks.Add(chunk);
            _lengths[chunk[..MinLength]] = _lengths.GetValueOrDefault(chunk[..MinLength]) | (1 << length);
        }
    }

    /// <summary>Which characters belong to a value; null if none does.</summary>
    private bool[]? Cover(string text)
    {
        var chunks = _chunks.GetAlternateLookup<ReadOnlySpan<char>>();
        var prefixes = _lengths.GetAlternateLookup<ReadOnlySpan<char>>();
        bool[]? covered = null;
        for (var start = 0; start + MinLength <= text.Length; start++)
        {
            if (!prefixes.TryGetValue(text.AsSpan(start, MinLength), out var lengths))
            {
                continue;
            }

            for (var length = Math.Min(ChunkLength, text.Length - start); length >= MinLength; length--)
            {
                if ((lengths & (1 << length)) != 0 && chunks.Contains(text.AsSpan(start, length)))
                {
                    covered ??= new bool[text.Length];
                    Array.Fill(covered, true, start, length);
                    break;
                }
            }
        }

        return covered;
    }

    private string MaskEncoded(string line) =>
        TextDecoding.EncodedRun().Replace(line, run => Encodes(run.Value, MaxNesting) ? Mask : run.Value);

    private bool Encodes(string run, int depth) =>
        depth > 0
        && TextDecoding
            .Decodings(run)
            .Any(text =>
                Cover(text) is not null
                || TextDecoding.EncodedRun().Matches(text).Any(inner => Encodes(inner.Value, depth - 1))
            );

    [GeneratedRegex("""[=:>]\s*(?:"(?<value>[^"]+)"|'(?<value>[^']+)'|(?://)?(?<value>[^\s"'=:,;@&<{}\[\]]+))""")]
    private static partial Regex Assigned();

    [GeneratedRegex(@"^[\w .-]+[=:]\s*(?<value>[^/].*)")]
    private static partial Regex RestOfLine();

    // For many webhooks, this is the credential.
    [GeneratedRegex("""https?://[^\s"?]{1,500}/(?<value>[\w-]{10,})""")]
    private static partial Regex LastUrlSegment();

    [GeneratedRegex(@"[\w+-]{8,}")]
    private static partial Regex Word();

    [GeneratedRegex(@"^\d{4}-\d\d-\d\d(T[\d:.+Z-]*)?$")]
    private static partial Regex Timestamp();
}
