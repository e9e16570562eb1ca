using System.Globalization;
using System.Text.RegularExpressions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Functions;

/// <summary>Kubernetes' library for Semantic Versioning 2.0.</summary>
internal static partial class Versions
{
    private static readonly CelType s_type = new("kubernetes.Semver", ValueKind.Opaque);

    public static void AddTo(Library l)
    {
        l.Add("semver", s_type);
        l.AddEach("string string,bool", "semver(#): semver", a => Parse(a[0].Text, a[^1].IsTrue) ?? Value.Error("No Major.Minor.Patch elements found"), Library.Reading);
        l.AddEach("string string,bool", "isSemver(#): bool", a => Parse(a[0].Text, a[^1].IsTrue) is not null, Library.Reading);
        l.Add(".major(semver): int", a => a[0].As<Semver>().Numbers.Major);
        l.Add(".minor(semver): int", a => a[0].As<Semver>().Numbers.Minor);
        l.Add(".patch(semver): int", a => a[0].As<Semver>().Numbers.Patch);
        l.Add(".compareTo(semver, semver): int", a => Compare(a[0].As<Semver>(), a[1].As<Semver>()));
        l.Add(".isLessThan(semver, semver): bool", a => Compare(a[0].As<Semver>(), a[1].As<Semver>()) < 0);
        l.Add(".isGreaterThan(semver, semver): bool", a => Compare(a[0].As<Semver>(), a[1].As<Semver>()) > 0);
    }

    // To normalize is to take a v, leading zeros and missing numbers.
    private static Semver? Parse(string text, bool normalize)
    {
        var parts = Form().Match(text.Length > 1024 ? "" : text).Groups;
        var numbers = parts[2].Captures.Select(c => long.Parse(c.Value, CultureInfo.InvariantCulture)).Concat([0, 0, 0]).Take(3).ToList();
        return parts[0].Success && (normalize || parts[1].Value == string.Join('.', numbers)) && !parts[3].Value.Split('.').Any(p => p is ['0', _, ..] && p.All(char.IsAsciiDigit))
            ? new Semver((numbers[0], numbers[1], numbers[2]), parts[3].Value)
            : null;
    }

    // A release comes after its candidates, numbers before words, fewer parts before more.
    private static int Compare(Semver a, Semver b)
    {
        var (left, right) = (a.Before.Split('.'), b.Before.Split('.'));
        return Math.Sign(left.Zip(right, (x, y) => Rank(x) != Rank(y) ? Rank(x) - Rank(y) : string.CompareOrdinal(x, y))
            .Prepend((a.Numbers, a.Before.Length == 0).CompareTo((b.Numbers, b.Before.Length == 0))).FirstOrDefault(order => order != 0, left.Length - right.Length));

        static int Rank(string part) => part.All(char.IsAsciiDigit) ? part.Length : int.MaxValue;
    }

    [GeneratedRegex(@"\A(?<1>v?(?<2>[0-9]{1,18})(?:\.(?<2>[0-9]{1,18})){0,2})(?:-(?<3>[-0-9A-Za-z]+(?:\.[-0-9A-Za-z]+)*))?(?:\+[-0-9A-Za-z]+(?:\.[-0-9A-Za-z]+)*)?\z")]
    private static partial Regex Form();

    private sealed record Semver((long Major, long Minor, long Patch) Numbers, string Before) : OpaqueValue(s_type);
}
