using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>The functions that are named after types.</summary>
internal static class Conversions
{
    private const NumberStyles Real = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    public static void AddTo(Library l)
    {
        l.AddEach(Operators.Ordered, "#(#): #", a => a[0]);
        l.Add("dyn(A): dyn", a => a[0]);
        l.Add("type(A): type", a => Value.Type(a[0].TypeName));
        l.Add("int(uint): int", a => Operators.Fit(0, a[0].Whole));
        l.Add("int(double): int", a => a[0].Double is > long.MinValue and < long.MaxValue ? (long)a[0].Double : Value.Error("integer overflow"));
        l.Add("int(string): int", a => long.TryParse(a[0].Text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) ? number : Refused("int"));
        l.Add("int(timestamp): int | int(duration): int", a => a[0].Int);
        l.Add("uint(int): uint", a => Operators.Fit(0UL, a[0].Whole));
        l.Add("uint(double): uint", a => a[0].Double is >= 0 and < ulong.MaxValue ? (ulong)a[0].Double : Value.Error("unsigned integer overflow"));
        l.Add("uint(string): uint", a => ulong.TryParse(a[0].Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : Refused("uint"));
        l.Add("double(int): double | double(uint): double", a => a[0].Double);
        l.Add("double(string): double", a => double.TryParse(
            a[0].Text.EndsWith("inf", StringComparison.OrdinalIgnoreCase) ? a[0].Text + "inity" : a[0].Text, Real, CultureInfo.InvariantCulture, out var number) ? number : Refused("double"));
        l.Add("bool(string): bool", a => a[0].Text switch
        {
            "1" or "t" or "T" or "true" or "True" or "TRUE" => true,
            "0" or "f" or "F" or "false" or "False" or "FALSE" => false,
            _ => Refused("bool"),
        });
        l.AddEach("int uint double bool duration timestamp", "string(#): string", a => a[0].ToString());
        l.Add("string(bytes): string", a => Utf8.IsValid(a[0].Bytes) ? Encoding.UTF8.GetString(a[0].Bytes) : Value.Error("invalid UTF-8 in bytes, cannot convert to string"), Library.Reading);
        l.Add("bytes(string): bytes", a => Encoding.UTF8.GetBytes(a[0].Text), Library.Reading);
    }

    public static Value Refused(string type) => Value.Error($"type conversion error from 'string' to '{type}'");
}
