using System.Buffers;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Primitives;

namespace Trireme.Api.Routes;

/// <summary>Compiles regular expressions written for nginx so that they run in linear time.</summary>
public static partial class LinearPattern
{
    /// <summary>What a pattern must be, for messages.</summary>
    public const string Form =
        "a regular expression of at most 1024 characters without lookaround, backreferences or POSIX classes";

    private const int MaxLength = 1024;
    private const RegexOptions Options =
        RegexOptions.NonBacktracking | RegexOptions.CultureInvariant | RegexOptions.Singleline;

    private static readonly SearchValues<char> s_operators = SearchValues.Create(@"([{*?+|\$^.");
    private static readonly Lock s_lock = new();
    private static readonly RecentlyUsed<string, bool> s_validity = new(4096);

    /// <summary>The pattern of an Ingress path, which matches a prefix in any case.</summary>
    public static string OfPath(string path) => "(?i)^" + path;

    /// <summary>Whether a path means the same as text and as a pattern.</summary>
    public static bool IsLiteral(string path) => !path.AsSpan().ContainsAny(s_operators);

    /// <summary>
    /// Returns null if the pattern is not supported. Like nginx, the result matches bytes (as Latin-1).
    /// </summary>
    public static Regex? Compile(string pattern)
    {
        // .NET accepts POSIX classes, but gives them another meaning.
        if (pattern.Length > MaxLength || PosixClass().IsMatch(pattern))
        {
            return null;
        }

        try
        {
            // .NET would number named groups after the others.
            var bytes = Encoding.UTF8.GetBytes(GroupName().Replace(pattern, "("));
            return new Regex(Encoding.Latin1.GetString(bytes), Options, TimeSpan.FromSeconds(1));
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            return null;
        }
    }

    /// <summary>
    /// Whether <see cref="Compile"/> succeeds. The answer is cached, because compiling takes milliseconds.
    /// </summary>
    public static bool IsValid(string pattern)
    {
        if (pattern.Length > MaxLength)
        {
            return false;
        }

        lock (s_lock)
        {
            if (s_validity.TryGet(pattern, out var known))
            {
                return known;
            }
        }

        var isValid = Compile(pattern) is not null;
        lock (s_lock)
        {
            s_validity.Set(pattern, isValid);
        }

        return isValid;
    }

    [GeneratedRegex(@"\[:\^?[a-z]+:\]")]
    private static partial Regex PosixClass();

    [GeneratedRegex(@"(?<!\\)\(\?P?<\w+>")]
    private static partial Regex GroupName();
}
