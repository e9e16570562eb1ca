namespace Trireme.Api.Documents;

/// <summary>Says in the words of Go's <c>encoding/json</c> what is wrong with bytes that our parser has refused.</summary>
public ref struct GoJsonSyntax
{
    private const string Unfinished = "unexpected end of JSON input";

    private readonly ReadOnlySpan<byte> _text;
    private int _at;

    private GoJsonSyntax(ReadOnlySpan<byte> text) => _text = text;

    /// <summary>Beyond the end Go reads a blank.</summary>
    private readonly char Next => _at < _text.Length ? (char)_text[_at] : ' ';

    /// <summary>The first mistake; null when Go finds none.</summary>
    public static string? Complaint(ReadOnlySpan<byte> utf8) => new GoJsonSyntax(utf8).Scan();

    private string? Scan()
    {
        // Of each open object or array the character that closes it.
        var open = new Stack<char>();
        while (true)
        {
            if (open.TryPeek(out var close) && close == '}' && Key() is { } wrongKey)
            {
                return wrongKey;
            }

            SkipBlanks();
            if (Next is '{' or '[')
            {
                open.Push(_text[_at++] == '{' ? '}' : ']');
                SkipBlanks();
                if (Next != open.Peek())
                {
                    continue;
                }
            }
            else if (Scalar() is { } wrongValue)
            {
                return wrongValue;
            }

            for (SkipBlanks(); open.TryPeek(out close) && Take(close); SkipBlanks())
            {
                open.Pop();
            }

            if (open.Count == 0)
            {
                return _at == _text.Length ? null : Invalid("after top-level value");
            }

            if (!Take(','))
            {
                return InvalidOrEnd(close == '}' ? "after object key:value pair" : "after array element");
            }
        }
    }

    private string? Key()
    {
        SkipBlanks();
        if ((Take('"') ? RestOfString() : InvalidOrEnd("looking for beginning of object key string")) is { } wrong)
        {
            return wrong;
        }

        SkipBlanks();
        return Take(':') ? null : InvalidOrEnd("after object key");
    }

    private string? Scalar() => Take('"') ? RestOfString() : Next switch
    {
        't' => Word("true"),
        'f' => Word("false"),
        'n' => Word("null"),
        '-' or (>= '0' and <= '9') => Number(),
        _ => InvalidOrEnd("looking for beginning of value"),
    };

    private string? Word(string word)
    {
        foreach (var letter in word)
        {
            if (!Take(letter))
            {
                return Invalid($"in literal {word} (expecting '{letter}')");
            }
        }

        return null;
    }

    private string? Number()
    {
        Take('-');
        if (!Take('0') && !TakeDigits())
        {
            return Invalid("in numeric literal");
        }

        if (Take('.') && !TakeDigits())
        {
            return Invalid("after decimal point in numeric literal");
        }

        if (!Take('e') && !Take('E'))
        {
            return null;
        }

        _ = Take('+') || Take('-');
        return TakeDigits() ? null : Invalid("in exponent of numeric literal");
    }

    private string? RestOfString()
    {
        for (; !Take('"'); _at++)
        {
            if (_at == _text.Length || Next < ' ')
            {
                return InvalidOrEnd("in string literal");
            }

            if (!Take('\\') || Next is '"' or '\\' or '/' or 'b' or 'f' or 'n' or 'r' or 't')
            {
                continue;
            }

            if (Next != 'u')
            {
                return Invalid("in string escape code");
            }

            for (var digit = 0; digit < 4; digit++)
            {
                _at++;
                if (!char.IsAsciiHexDigit(Next))
                {
                    return Invalid("in \\u hexadecimal character escape");
                }
            }
        }

        return null;
    }

    private bool Take(char wanted) => Next == wanted && ++_at > 0;

    private bool TakeDigits()
    {
        var start = _at;
        while (char.IsAsciiDigit(Next))
        {
            _at++;
        }

        return _at > start;
    }

    private void SkipBlanks() => _at = _text.Length - _text[_at..].TrimStart(" \t\r\n"u8).Length;

    private readonly string InvalidOrEnd(string where) => _at == _text.Length ? Unfinished : Invalid(where);

    private readonly string Invalid(string where)
    {
        var shown = "\a\b\f\n\r\t\v\\'".IndexOf(Next, StringComparison.Ordinal) is >= 0 and var escape ? "\\" + "abfnrtv\\'"[escape]
            : Next is < ' ' or '\x7f' ? $"\\x{(int)Next:x2}"
            : Next is (>= '\x80' and <= '\xa0') or '\xad' ? $"\\u{(int)Next:x4}"
            : $"{Next}";
        return $"invalid character '{shown}' {where}";
    }
}
