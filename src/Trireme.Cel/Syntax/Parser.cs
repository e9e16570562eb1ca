using System.Globalization;
using Trireme.Cel.Values;

namespace Trireme.Cel.Syntax;

internal enum Form
{
    Literal,
    Name,
    Field,

    /// <summary>Of a function, or of an operator by its name in the specification (<c>_+_</c>).</summary>
    Call,

    /// <summary>The first part is what stands before the dot.</summary>
    Method,
    List,

    /// <summary>Keys and values take turns. With a name it makes an object.</summary>
    Map,
}

/// <summary>A part of an expression as it was written.</summary>
internal sealed record Expr(Form Form, int Offset, string Name, params Expr[] Parts)
{
    public Value Value { get; init; }

    /// <summary>Of a field, that it was asked for by <c>.?</c>.</summary>
    public bool IsOptional { get; init; }

    /// <summary>Of an item or an entry's value, that <c>?</c> stood before.</summary>
    public bool MayBeAbsent { get; init; }

    public int Depth { get; } = Parser.Deeper(Parts.Select(p => p.Depth).DefaultIfEmpty().Max(), Offset);

    /// <summary><c>a.b.c</c> if it is only that; else null.</summary>
    public string? DottedName { get; } = Form == Form.Name ? Name : Form == Form.Field && Parts[0].DottedName is { Length: < 256 } before ? $"{before}.{Name}" : null;
}

/// <summary>The grammar of the specification's langdef.md, by recursive descent. It stops at the first error.</summary>
internal sealed class Parser(List<Token> tokens)
{
    private const int MaxDepth = 250;
    private const int MaxLength = 100_000;

    // The weakest first.
    private static readonly string[][] s_operators = [["||"], ["&&"], ["<", "<=", ">", ">=", "==", "!=", "in"], ["+", "-"], ["*", "/", "%"]];

    private int _next;
    private int _depth;

    /// <summary>Words that cannot be names of variables.</summary>
    public static IReadOnlySet<string> Reserved { get; } =
        "true false null in as break const continue else for function if import let loop package namespace return var void while".Split(' ').ToHashSet();

    private Token Next => tokens[_next];

    /// <summary>Reads the words of an expression; what is none is added to <paramref name="errors"/>.</summary>
    /// <exception cref="CelException">They are no expression.</exception>
    public static Expr Parse(string source, List<CelException> errors)
    {
        var parser = new Parser(source.Length <= MaxLength
            ? Lexer.Split(source, errors)
            : throw new CelException($"expression code point size exceeds limit: size: {source.Length}, limit {MaxLength}"));
        var expr = parser.Expression();
        return parser.Next.Text == Token.End ? expr : throw parser.Surplus();
    }

    internal static int Deeper(int depth, int offset) => depth < MaxDepth ? depth + 1 : throw new CelException($"expression recursion limit exceeded: {MaxDepth}", offset);

    private Expr Expression()
    {
        Work.Spend(1);
        _depth = Deeper(_depth, Next.Offset);
        var (expr, at) = (Binary(0), Next.Offset);
        if (Take("?"))
        {
            expr = new(Form.Call, at, "_?_:_", expr, Before(Binary(0), ":"), Expression());
        }

        _depth--;
        return expr;
    }

    private Expr Binary(int level)
    {
        if (level == s_operators.Length)
        {
            return Unary();
        }

        // A row of || or && is one call, however long.
        List<Expr> row = [Binary(level + 1)];
        var sign = Next;
        while (s_operators[level].Contains(Next.Text))
        {
            sign = tokens[_next++];
            row.Add(Binary(level + 1));
            row = level < 2 ? row : [Joined()];
        }

        return row.Count == 1 ? row[0] : Joined();

        Expr Joined() => new(Form.Call, sign.Offset, sign.Text == "in" ? "@in" : $"_{sign.Text}_", [.. row]);
    }

    private Expr Unary()
    {
        var (sign, isOdd) = (Next, false);
        while (sign.Text is "!" or "-" && !IsNegativeNumber() && Take(sign.Text))
        {
            isOdd = !isOdd;
        }

        return isOdd ? new(Form.Call, sign.Offset, sign.Text + "_", Member()) : Member();
    }

    private Expr Member()
    {
        var expr = Primary();
        while (true)
        {
            var at = Next.Offset;
            if (Take("."))
            {
                var (isOptional, name, open) = (Take("?"), Name(), Next.Offset);
                expr = !isOptional && Take("(") ? new(Form.Method, open, name, [expr, .. Row(")", () => [Expression()])]) : new(Form.Field, at, name, expr) { IsOptional = isOptional };
            }
            else if (Take("["))
            {
                expr = new(Form.Call, at, Take("?") ? "_[?_]" : "_[_]", expr, Before(Expression(), "]"));
            }
            else if (expr.DottedName is { } type && Take("{"))
            {
                expr = new(Form.Map, at, type, Row("}", () => Entry(FieldName)));
            }
            else
            {
                return expr;
            }
        }
    }

    private Expr Primary()
    {
        var token = Next;
        if (token.IsName || token.Text == ".")
        {
            var (name, open) = ((Take(".") ? "." : "") + Name(), Next.Offset);
            return Reserved.Contains(name) ? throw new CelException($"reserved identifier: {name}", token.Offset)
                : Take("(") ? new(Form.Call, open, name, Row(")", () => [Expression()]))
                : new(Form.Name, token.Offset, name);
        }

        return Take("(") ? Before(Expression(), ")")
            : Take("[") ? new(Form.List, token.Offset, "", Row("]", () => [Take("?") ? Expression() with { MayBeAbsent = true } : Expression()]))
            : Take("{") ? new(Form.Map, token.Offset, "", Row("}", () => Entry(Expression)))
            : new(Form.Literal, token.Offset, "") { Value = Literal() };
    }

    private Value Literal()
    {
        var sign = IsNegativeNumber() && Take("-") ? -1 : 1;
        var value = Next switch
        {
            { Quoted: { } quoted } => quoted,
            { Text: "true" or "false" } => Next.Text == "true",
            { Text: "null" } => default,
            { IsNumber: true } => Number(Next.Text.ToLowerInvariant(), sign),
            _ => throw Mismatch("{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}"),
        };
        _next++;
        return value;
    }

    private Value Number(string text, int sign)
    {
        var isHex = text.StartsWith("0x", StringComparison.Ordinal);
        if (!isHex && text.AsSpan().ContainsAny('.', 'e'))
        {
            return double.Parse(text, CultureInfo.InvariantCulture) is var real && double.IsFinite(real) ? sign * real : throw new CelException("invalid double literal", Next.Offset);
        }

        var fits = ulong.TryParse(text.AsSpan(isHex ? 2 : 0).TrimEnd('u'), isHex ? NumberStyles.HexNumber : NumberStyles.None, CultureInfo.InvariantCulture, out var number);
        return text[^1] == 'u' ? fits ? (Value)number : throw new CelException("invalid uint literal", Next.Offset)
            : fits && number <= long.MaxValue + (sign < 0 ? 1UL : 0) ? sign * (long)number : throw new CelException("invalid int literal", Next.Offset);
    }

    private Expr[] Entry(Func<Expr> key)
    {
        var mayBeAbsent = Take("?");
        return [Before(key(), ":"), Expression() with { MayBeAbsent = mayBeAbsent }];
    }

    private Expr FieldName()
    {
        var name = Name();
        return new(Form.Literal, Next.Offset, "") { Value = name };
    }

    private Expr[] Row(string end, Func<Expr[]> item)
    {
        var items = new List<Expr>();
        for (var more = true; more && Next.Text != end; more = Take(","))
        {
            items.AddRange(item());
        }

        return Before(items.ToArray(), end);
    }

    private bool IsNegativeNumber() => Next.Text == "-" && tokens[_next + 1] is { IsNumber: true, Text: not [.., 'u' or 'U'] };

    private string Name() => Next.IsName || Next.Text[0] == '`' ? tokens[_next++].Text.Trim('`') : throw Mismatch("IDENTIFIER");

    private T Before<T>(T read, string text) => Take(text) ? read : throw Mismatch($"'{text}'");

    private bool Take(string text) => Next.Text == text && ++_next > 0;

    /// <summary>Something follows the end. One word alone is named as one too many.</summary>
    private CelException Surplus() => tokens[_next + 1].Text == Token.End ? new($"Syntax error: extraneous input '{Next.Text}' expecting {Token.End}", Next.Offset) : Mismatch(Token.End);

    private CelException Mismatch(string expected) => new($"Syntax error: mismatched input '{Next.Text}' expecting {expected}", Next.Offset);
}
