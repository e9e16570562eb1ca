using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text;

namespace Trireme.Primitives.Reports;

/// <summary>HTML or XML, written as an interpolated string: whatever is put into it is text, unless it is markup itself. Reports quote what strangers' clusters said.</summary>
[InterpolatedStringHandler]
public readonly struct Markup(int literalLength, int formattedCount)
{
    private readonly StringBuilder _text = new(literalLength + (formattedCount * 8));

    /// <summary>Nothing.</summary>
    public static Markup None => new(0, 0);

    /// <summary>Says what an interpolated string is to be, where nothing else does.</summary>
    public static Markup Of(Markup markup) => markup;

    /// <summary>Markup for each item, one after the other.</summary>
    public static Markup Each<T>(IEnumerable<T> items, Func<T, Markup> write)
    {
        var all = None;
        foreach (var item in items)
        {
            all.AppendFormatted(write(item));
        }

        return all;
    }

    /// <summary>For the compiler: markup as it is written.</summary>
    public void AppendLiteral(string literal) => _text.Append(literal);

    /// <summary>For the compiler: markup within markup.</summary>
    public void AppendFormatted(Markup markup) => _text.Append(markup._text);

    /// <summary>For the compiler: anything else is escaped.</summary>
    public void AppendFormatted<T>(T value, string? format = null)
    {
        var text = value is IFormattable number ? number.ToString(format, CultureInfo.InvariantCulture) : value?.ToString() ?? "";

        // XML has no way to say these.
        _text.Append(WebUtility.HtmlEncode(string.Concat(text.Select(c => (char.IsControl(c) && c != '\n') || c >= '\uFFFE' ? ' ' : c))));
    }

    /// <inheritdoc/>
    public override string ToString() => _text.ToString();
}
