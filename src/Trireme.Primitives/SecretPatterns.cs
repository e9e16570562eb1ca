using System.Buffers;
using System.Text.RegularExpressions;

namespace Trireme.Primitives;

/// <summary>Masks what looks like a credential, for values that are not known: expired, deleted or foreign.</summary>
/// <remarks>Tenants write much of the text, so no pattern may scan the same characters from many starts.</remarks>
public static partial class SecretPatterns
{
    public const string Mask = "[redacted]";

    private const string KeepPrefix = "${keep}" + Mask;

    // Compact JSON, Chinese and Japanese have no spaces.
    private static readonly SearchValues<char> s_wordBreaks = SearchValues.Create(" \n\t\"。，、");

    /// <summary>Shortens text that is not redacted yet, in a time that does not depend on its length.</summary>
    /// <remarks>It cuts between words, because the patterns would not recognize the first half of a credential.</remarks>
    public static string Truncate(string? text, int maxLength)
    {
        if (text is null || text.Length <= maxLength)
        {
            return text ?? "";
        }

        var lastBreak = text.AsSpan(0, maxLength - 1).LastIndexOfAny(s_wordBreaks);
        return string.Concat(text.AsSpan(0, lastBreak + 1), "…");
    }

    /// <summary>Masks private keys, which span lines.</summary>
    public static string RedactKeys(string text) => PrivateKey().Replace(text, Mask);

    public static string Redact(string line) => RedactCredentials(WorkloadText().Replace(line, KeepPrefix));

    /// <summary>Masks single values only. A quoted value that was cut short ends with the line.</summary>
    public static string RedactCredentials(string line)
    {
        line = UrlCredential().Replace(line, KeepPrefix);
        line = AuthorizationValue().Replace(line, KeepPrefix);
        line = NamedCredential().Replace(line, KeepPrefix);
        line = TokenShape().Replace(line, Mask);
        return Base64Run().Replace(line, run => LooksRandom(run.Value) ? Mask : run.Value);
    }

    /// <summary>Also masks long words of letters and digits, for when the Secrets cannot be read.</summary>
    public static string RedactStrictly(string line) =>
        LongWord()
            .Replace(Redact(line), word =>
            {
                var isMixed = word.Value.Any(char.IsAsciiDigit) && word.Value.Any(char.IsAsciiLetter);
                var isEtcdMemberId = word.Length is 15 or 16 && word.Value.All(char.IsAsciiHexDigitLower);
                return isMixed && !isEtcdMemberId ? Mask : word.Value;
            });

    // Paths and type names have few capitals; two in five characters of base64 are capitals.
    private static bool LooksRandom(string run) =>
        run.Count(char.IsAsciiLetterUpper) * 4 >= run.Length && run.Any(char.IsAsciiLetterLower);

    [GeneratedRegex(@"-----BEGIN [A-Z ]*PRIVATE KEY-----[\w\s+/=\\]*(-----END [A-Z ]*-----)?")]
    private static partial Regex PrivateKey();

    // Command lines, environments, and the output of probes and hooks belong to the workload.
    [GeneratedRegex(
        """(?<keep>\b(?:command|cmd|args|envs?|annotations)[\\"]*[ :=]+(?=\[|\{|map\[)"""
            + @"|(?:probe|(?<!web)hook)\b[^:]{0,200}(?:failed|errored|warning): |\bInvalid value: ).+",
        RegexOptions.IgnoreCase | RegexOptions.Singleline
    )]
    private static partial Regex WorkloadText();

    [GeneratedRegex("""(?<keep>://)[^\s/"]+(?=@)|(?<keep>[\w/]\?)[\w.%-]+=[^\s"]*""")]
    private static partial Regex UrlCredential();

    [GeneratedRegex(@"(?<keep>\b(?:Bearer|Basic) +)[\w.~+/=-]{8,}")]
    private static partial Regex AuthorizationValue();

    // After "token: " comes an error's cause more often than a token, so a capitalized word stays.
    [GeneratedRegex(
        """(?<keep>(?:passw(?:or)?d|passphrase|secret|token|credentials?|signature|cookie|\bauth"""
            + """|(?:api|access|secret|private|recovery|certificate)[-_ ]?key(?:[-_]?(?:id|data))?)"""
            + """[\\"']*(?: ?= ?|: ?(?!(?<=token: )(?-i:[A-Z][a-z]+ )))"""
            + "|(?:password|secret|token|key) (?<=--[a-z-]+ ))"
            + """(?:\\*"(?:"|[^"]+"?)|'[^']*'?|[^\s"]+)""",
        RegexOptions.IgnoreCase | RegexOptions.Singleline
    )]
    private static partial Regex NamedCredential();

    // JSON Web Tokens, bootstrap tokens, recovery keys, AWS access keys and Ceph keys.
    [GeneratedRegex(
        @"\beyJ(?>(?:(?!-eyJ)[\w-]){8,})\.[\w.-]+|\b[a-z0-9]{6}\.[a-z0-9]{16}\b|\b(?:[0-9a-f]{8}-){7}[0-9a-f]{8}\b"
            + @"|\bA[KS]IA[A-Z0-9]{16}\b|\bAQ[A-Za-z0-9+/]{36}=="
    )]
    private static partial Regex TokenShape();

    [GeneratedRegex("[A-Za-z0-9+/]{24,}")]
    private static partial Regex Base64Run();

    [GeneratedRegex("[A-Za-z0-9]{11,}")]
    private static partial Regex LongWord();
}
