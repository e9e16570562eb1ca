using System.Collections.Immutable;
using System.Security.Cryptography;

namespace Trireme.Cluster.Upgrades;

/// <summary>What an upgrade installs.</summary>
/// <param name="Program">The binary that starts the upgrade.</param>
public sealed record UpgradeTarget(ProgramId Program)
{
    /// <summary>The binary for each architecture. If null, every machine gets <see cref="Program"/>.</summary>
    public IReadOnlyDictionary<string, ProgramId>? Builds { get; init; }

    /// <summary>The engines archive for each architecture. Machines without one keep their engines.</summary>
    public IReadOnlyDictionary<string, ProgramHash> Engines { get; init; } =
        ImmutableDictionary<string, ProgramHash>.Empty;

    /// <summary>Every binary and archive.</summary>
    internal IEnumerable<ProgramHash> Files =>
        (Builds?.Values ?? [Program]).Select(program => program.Hash).Concat(Engines.Values);

    /// <summary>The binary for an architecture, or null if there is none.</summary>
    public ProgramId? For(string? architecture) =>
        Builds is null || architecture is null ? Program : Builds.GetValueOrDefault(architecture);

    public bool Includes(ProgramHash file) => Files.Contains(file);

    /// <summary>Reads the engines archives from the ID of an order.</summary>
    internal static IReadOnlyDictionary<string, ProgramHash> EnginesOf(string orderId)
    {
        var engines = new Dictionary<string, ProgramHash>();
        foreach (var part in orderId.Split(','))
        {
            if (part.Split('=') is [var architecture, var digits] && ProgramHash.TryParse(digits, out var archive))
            {
                engines[architecture] = archive;
            }
        }

        return engines;
    }

    /// <summary>Makes an ID of the form <c>RANDOM,ARCHITECTURE=SHA256,...</c>, which names the engines.</summary>
    /// <remarks>
    /// Servers of b074c2c3 drop unknown fields when they rewrite an order. They keep the ID, and record it for the
    /// supervisor that replaces theirs, so an upgrade from that version also delivers engines.
    /// </remarks>
    internal string NewOrderId() =>
        RandomNumberGenerator.GetHexString(8, lowercase: true)
        + string.Concat(Engines.Select(archive => $",{archive.Key}={archive.Value}"));
}
