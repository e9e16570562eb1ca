using System.Text.Json.Serialization;

namespace Trireme.Cluster.Engines;

/// <summary>Engines that were installed together: the content of <c>engines.json</c>.</summary>
/// <param name="InstalledAt">When.</param>
/// <param name="Source">Where they came from, for people.</param>
/// <param name="Packages">What they were unpacked from.</param>
/// <param name="Files">Every program and plugin.</param>
public sealed record EngineSet(DateTimeOffset InstalledAt, string Source, IReadOnlyList<EnginePackage> Packages, IReadOnlyList<EngineFile> Files)
{
    internal const string FileName = "engines.json";

    /// <summary>As Debian names it; null in sets that were unpacked from packages.</summary>
    public string? Architecture { get; init; }

    /// <summary>Whether these are the locked versions; null in sets that were unpacked from packages.</summary>
    public bool? Tested { get; init; }

    /// <summary>The packages and their versions, for people.</summary>
    public string Describe() => string.Join(", ", Packages.Select(p => $"{p.Name} {p.Version}"));

    /// <summary>Says that the versions are not the tested ones; null if nothing is known against them.</summary>
    public string? Warning() =>
        Tested == false ? $"these are not the engine versions that Trireme was tested with: {Describe()}" : null;

    public bool HasSameFiles(EngineSet other) => Files.ToHashSet().SetEquals(other.Files);

    internal bool HasSameVersions(EngineSet other) =>
        Packages.Select(p => (p.Name, p.Version)).ToHashSet().SetEquals(other.Packages.Select(p => (p.Name, p.Version)));

    internal bool FitsHost() => Architecture is null || Architecture == EngineManifest.HostArchitecture;

    /// <summary>The version of an engine in this set; null when it is not in it.</summary>
    public Version? VersionOf(Engine engine) => Packages.FirstOrDefault(p => p.Name == engine.Package) is { } package ? PackageVersion.Upstream(package.Version) : null;
}

/// <param name="Name">Name of the Debian package.</param>
/// <param name="Version">Its version, with Debian's revision.</param>
/// <param name="Sha256">Checksum of the package.</param>
public sealed record EnginePackage(string Name, string Version, string Sha256);

/// <param name="Path">Below the set's folder.</param>
/// <param name="Sha256">Checksum as installed.</param>
public sealed record EngineFile(string Path, string Sha256);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(EngineSet))]
internal sealed partial class EngineJson : JsonSerializerContext;
