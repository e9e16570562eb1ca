using System.Buffers.Text;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>Extensions of the specification that Kubernetes has not taken up. The API does not offer them: what is written for us must work there.</summary>
internal static class FurtherExtensions
{
    public static void AddTo(Library l)
    {
        l.Add(".reverse(string): string", a => string.Concat(a[0].Text.EnumerateRunes().Reverse()));
        l.Add("base64.encode(bytes): string", a => Convert.ToBase64String(a[0].Bytes));
        l.Add("base64.decode(string): bytes", a => a[0].Text.PadRight((a[0].Size + 3) / 4 * 4, '=') is var text && Base64.IsValid(text)
            ? Base64.DecodeFromChars(text)
            : Value.Error("illegal base64 data"));
        l.Add("math.greatest(list(A)): A", a => Lists.Extreme(a[0], 1));
        l.Add("math.least(list(A)): A", a => Lists.Extreme(a[0], -1));
        l.Add("math.ceil(double): double", a => Math.Ceiling(a[0].Double));
        l.Add("math.floor(double): double", a => Math.Floor(a[0].Double));
        l.Add("math.round(double): double", a => Math.Round(a[0].Double, MidpointRounding.AwayFromZero));
        l.Add("math.trunc(double): double", a => Math.Truncate(a[0].Double));
        l.Add("math.abs(double): double", a => Math.Abs(a[0].Double));
        l.Add("math.sign(double): double", a => double.IsNaN(a[0].Double) ? a[0].Double : Math.Sign(a[0].Double));
        l.Add("math.isNaN(double): bool", a => double.IsNaN(a[0].Double));
        l.Add("math.isInf(double): bool", a => double.IsInfinity(a[0].Double));
        l.Add("math.isFinite(double): bool", a => double.IsFinite(a[0].Double));
        l.AddEach("int uint", "math.abs(#): #", a => Operators.Fit(a[0], Int128.Abs(a[0].Whole)));
        l.AddEach("int uint", "math.sign(#): #", a => Bits(a[0], Int128.Sign(a[0].Whole)));
        l.AddEach("int uint", "math.bitAnd(#, #): #", a => Bits(a[0], a[0].Int & a[1].Int));
        l.AddEach("int uint", "math.bitOr(#, #): #", a => Bits(a[0], a[0].Int | a[1].Int));
        l.AddEach("int uint", "math.bitXor(#, #): #", a => Bits(a[0], a[0].Int ^ a[1].Int));
        l.AddEach("int uint", "math.bitNot(#): #", a => Bits(a[0], ~a[0].Int));
        l.AddEach("int uint", "math.bitShiftLeft(#, int): #", a => Bits(a[0], (long)((UInt128)a[0].Uint << Shift(a[1]))));
        l.AddEach("int uint", "math.bitShiftRight(#, int): #", a => Bits(a[0], (long)((UInt128)a[0].Uint >> Shift(a[1]))));
    }

    private static Value Bits(Value like, long bits) => like.Kind == ValueKind.Uint ? (Value)(ulong)bits : bits;

    private static int Shift(Value by) => by.Int < 0 ? throw new CelException($"negative offset: {by}") : (int)Math.Min(by.Int, 64);
}
