using System.Security.Cryptography;
using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Upgrades;

/// <summary>What a <see cref="ProgramServer"/> offers to joining machines: its server's installed engines.</summary>
internal static class EngineOffer
{
    /// <summary>Requests the manifest. Its files are requested by their checksums.</summary>
    public static string ManifestKey { get; } = Convert.ToHexStringLower(SHA256.HashData("engines.json"u8));

    /// <summary>Opens the manifest or one of its files; null for any other key.</summary>
    public static Stream? Open(EngineFolder folder, ProgramHash key)
    {
        if (folder.Installed() is not { } set)
        {
            return null;
        }

        if (key.Digits == ManifestKey)
        {
            // Sets that older versions installed do not name their architecture.
            var manifest = set with { Architecture = set.Architecture ?? EngineManifest.HostArchitecture };
            return new MemoryStream(EngineManifest.Serialize(manifest));
        }

        var requested = set.Files.FirstOrDefault(file => file.Sha256 == key.Digits);
        return requested is null ? null : File.OpenRead(Path.Combine(folder.Current, requested.Path));
    }
}
