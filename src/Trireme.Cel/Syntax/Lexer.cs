using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Syntax;

/// <summary>A word of an expression. A string has its value; at the end the text is <c>&lt;EOF&gt;</c>.</summary>
internal readonly record struct Token(string Text, int Offset, Value? Quoted = null)
{
    public const string End = "<EOF>";

    public bool IsName => Quoted is null && (char.IsAsciiLetter(Text[0]) || Text[0] == '_') && Text is not ("true" or "false" or "null" or "in");

    public bool IsNumber => char.IsAsciiDigit(Text[0]) || Text is ['.', _, ..];
}

internal static partial class Lexer
{
    /// <summary>What is no word of CEL is left out, and added to <paramref name="errors"/>.</summary>
    /// <exception cref="CelException">There are more of them than are told.</exception>
    public static List<Token> Split(string source, List<CelException> errors)
    {
        var tokens = new List<Token>();
        for (var at = Blank().Match(source).Length; at < source.Length; at += Blank().Match(source, at).Length)
        {
            var word = Word().Match(source, at);
            try
            {
                tokens.Add(!word.Success ? throw Unknown(source, at, at + (source[at] is '=' or '&' or '|' ? 2 : 1))
                    : word.Groups["quote"].Success ? Quoted(source, at, word.Value.ToLowerInvariant(), word.Groups["quote"].Value)
                    : new Token(word.Value, at));
                at += tokens[^1].Text.Length;
            }
            catch (CelException e) when (errors.Count < CelException.MostTold)
            {
                errors.Add(e);
                at += e.Length;
            }
        }

        return [.. tokens, new(Token.End, source.Length)];
    }

    private static Token Quoted(string source, int start, string opening, string quote)
    {
        var (isRaw, isBytes, bytes, at) = (opening.Contains('r', StringComparison.Ordinal), opening[0] == 'b', new List<byte>(), start + opening.Length);
        while (!source.AsSpan(at).StartsWith(quote))
        {
            if (at == source.Length || (quote.Length == 1 && source[at] is '\n' or '\r'))
            {
                throw Unknown(source, start, at);
            }

            Rune.DecodeFromUtf16(source.AsSpan(at), out var rune, out var length);
            var isEscape = source[at] == '\\' && !isRaw;
            if (isEscape)
            {
                var escape = Escape().Match(source, at).Value;
                var code = escape switch
                {
                    "" => -1,
                    [_, var letter] => "abfnrtv".IndexOf(letter, StringComparison.Ordinal) is >= 0 and var index ? "\a\b\f\n\r\t\v"[index] : letter,
                    [_, 'u' or 'U', ..] when isBytes => -1,
                    [_, <= '9', ..] => Convert.ToInt32(escape[1..], 8),
                    _ => int.Parse(escape.AsSpan(2), NumberStyles.HexNumber, CultureInfo.InvariantCulture),
                };
                length = Rune.TryCreate(code, out rune) ? escape.Length : throw Unknown(source, start, at + 2);
            }

            bytes.AddRange(isEscape && isBytes ? [(byte)rune.Value] : Encoding.UTF8.GetBytes(rune.ToString()));
            at += length;
        }

        return new Token(source[start..(at + quote.Length)], start, isBytes ? (Value)bytes.ToArray() : Encoding.UTF8.GetString([.. bytes]));
    }

    private static CelException Unknown(string source, int start, int end)
    {
        end = end < source.Length && char.IsLowSurrogate(source[end]) ? end + 1 : Math.Min(end, source.Length);
        return new($"Syntax error: token recognition error at: '{source[start..end]}'", start) { Length = end - start };
    }

    [GeneratedRegex(@"\G(?>[ \t\r\n\f]+|//[^\n]*)*")]
    private static partial Regex Blank();

    [GeneratedRegex(""""
        \G(?: [bB]?[rR]?(?<quote>'''|"""|'|") | [A-Za-z_][A-Za-z0-9_]* | `[-A-Za-z0-9_./ ]+`
            | 0x[0-9A-Fa-f]+[uU]? | [0-9]*\.[0-9]+(?:[eE][-+]?[0-9]+)? | [0-9]+(?:[eE][-+]?[0-9]+|[uU])?
            | && | \|\| | [=!<>]= | [-+*/%!<>?:.,()\[\]{}] )
        """", RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Word();

    [GeneratedRegex("""\G\\(?:[abfnrtv"'\\?`]|[0-3][0-7]{2}|[xX][0-9A-Fa-f]{2}|u[0-9A-Fa-f]{4}|U[0-9A-Fa-f]{8})""")]
    private static partial Regex Escape();
}
