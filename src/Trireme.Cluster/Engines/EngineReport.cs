using System.Text.Json.Serialization;
using Trireme.Audit.Machines;

namespace Trireme.Cluster.Engines;

/// <summary>The engines of a machine. The JSON of <c>trireme engines list</c> and <c>verify</c>; fields are only ever added.</summary>
/// <param name="Folder">Where Trireme keeps its own.</param>
/// <param name="InstalledAt">When they were installed; null when none are.</param>
/// <param name="Source">Where they came from; null when none are.</param>
/// <param name="Engines">Those that are used.</param>
/// <param name="Damaged">Installed files that are missing or changed; null when nobody looked.</param>
public sealed record EngineReport(string Folder, DateTimeOffset? InstalledAt, string? Source, IReadOnlyList<EngineInUse> Engines, IReadOnlyList<string>? Damaged)
{
    /// <summary>The .NET runtime in this binary.</summary>
    public RuntimeInUse Runtime { get; } = RuntimeInUse.Own;

    /// <summary>The date of the table of defects and advisories.</summary>
    public DateOnly AdvisoriesAsOf { get; } = KnownDefects.AsOf;

    /// <summary>Looks at this machine.</summary>
    /// <param name="choice">Where it takes its engines from.</param>
    /// <param name="verify">Whether to read every installed file and compare it.</param>
    public static EngineReport Of(EngineChoice choice, bool verify)
    {
        var set = choice.Folder.Installed();
        return new EngineReport(choice.Folder.Root, set?.InstalledAt, set?.Source, [.. Engine.All.Select(e => Read(choice, e))], verify && set is not null ? choice.Folder.Damaged(set) : null);
    }

    private static EngineInUse Read(EngineChoice choice, Engine engine)
    {
        var path = choice.PathOf(engine);
        var version = choice.VersionOf(engine);
        return new EngineInUse(
            engine.Name, version?.ToString(), path, path?.StartsWith(choice.Folder.Root + "/", StringComparison.Ordinal) == true, version is null ? [] : [.. engine.DefectsOf(version)],
            engine.AdvisoriesOf(version));
    }
}

/// <param name="Name">Name of the engine.</param>
/// <param name="Version">Its version; null when it is not there or does not say.</param>
/// <param name="Path">Where it is; null when it is not there.</param>
/// <param name="Own">Whether Trireme has brought it.</param>
/// <param name="Defects">What is known to be wrong with this version.</param>
/// <param name="Advisories">Further flaws, which the bundled version may have too.</param>
public sealed record EngineInUse(string Name, string? Version, string? Path, bool Own, IReadOnlyList<EngineDefect> Defects, IReadOnlyList<EngineDefect> Advisories);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(EngineReport))]
public sealed partial class EngineReportJson : JsonSerializerContext;
