using System.Globalization;
using System.Text.Json;
using Trireme.Api.Schema;

namespace Trireme.Api;

/// <summary>
/// The minor version of Kubernetes that a server behaves as (KEP-4330): its own, which is the default value, or one of the three before.
/// What came when is in the facts: <c>introduced</c> of resources, <c>onSince</c> of gates.
/// </summary>
public readonly record struct EmulatedVersion
{
    private const int FarthestBack = 3;

    private static readonly int s_own = MinorOf(ProductVersion.KubernetesMinor);

    private readonly byte _back;

    private EmulatedVersion(int back) => _back = (byte)back;

    /// <summary>All that there are, the oldest first.</summary>
    public static IEnumerable<EmulatedVersion> All => Enumerable.Range(0, FarthestBack + 1).Reverse().Select(back => new EmulatedVersion(back));

    /// <summary>Whether it is another than the server's own.</summary>
    public bool IsEarlier => _back > 0;

    /// <summary>33 of 1.33.</summary>
    public int Minor => s_own - _back;

    /// <summary>The oldest version that must be able to read what this one stores.</summary>
    public int MinCompatibilityMinor => Minor - 1;

    /// <summary>As servers and nodes report it. No patch release of an earlier version is followed.</summary>
    public string Full => IsEarlier ? $"v{this}.0+trireme.{ProductVersion.Trireme}" : ProductVersion.Full;

    /// <summary>Reads <c>1.33</c>.</summary>
    /// <exception cref="FormatException">It is none of <see cref="All"/>.</exception>
    public static EmulatedVersion Parse(string text) => All.Where(version => version.ToString() == text).ToList() is [var found]
        ? found
        : throw new FormatException($"emulation version \"{text}\" is not one of {string.Join(", ", All)}");

    /// <summary>Whether a feature gate that is on today was off by default in this version. Of several, with commas between them, one is enough.</summary>
    public bool Lacks(string gate)
    {
        foreach (var name in IsEarlier ? gate.Split(',') : [])
        {
            if (Dates.OfGates.GetValueOrDefault(name) > Minor)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Those of some built-in resources that this version has, each with the fields and rules that it had then.</summary>
    public IReadOnlyList<ResourceDefinition> Of(IReadOnlyList<ResourceDefinition> resources)
    {
        var version = this;
        return IsEarlier ? [.. resources.Where(resource => resource.IntroducedMinor <= version.Minor).Select(resource => resource with { Emulated = version })] : resources;
    }

    /// <summary><c>1.33</c>.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"1.{Minor}");

    /// <summary>The minor of a version that the facts give under a key; 0 where they give none, for what is older than all that are emulated.</summary>
    internal static int MinorIn(JsonElement facts, string key) => facts.TryGetProperty(key, out var version) ? MinorOf(version.GetString()!) : 0;

    private static int MinorOf(string version) => int.Parse(version.Split('.')[1], CultureInfo.InvariantCulture);

    /// <summary>A class of its own, so that only who emulates reads them.</summary>
    private static class Dates
    {
        public static readonly Dictionary<string, int> OfGates = ApiFacts.Root.GetProperty("gates").EnumerateObject().ToDictionary(gate => gate.Name, gate => MinorIn(gate.Value, "onSince"));
    }
}
