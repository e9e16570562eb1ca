using System.Text.RegularExpressions;
using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Packaging;

/// <summary>The installable forms of a release.</summary>
public enum ReleaseFormat
{
    Deb,
    Rpm,
    Tarball,
}

/// <summary>A file of a release.</summary>
/// <param name="Name">Its path relative to the release's directory.</param>
/// <param name="Path">Its absolute path.</param>
/// <param name="Sha256">The checksum that it must have, in lower case.</param>
public sealed partial record ReleaseFile(string Name, string Path, string Sha256)
{
    /// <summary>What its name says, or null unless it is a package or tarball of Trireme.</summary>
    internal (ReleaseFormat Format, string Version, string Architecture)? Package =>
        ParseName(ReleaseFormat.Deb, DebName())
        ?? ParseName(ReleaseFormat.Rpm, RpmName())
        ?? ParseName(ReleaseFormat.Tarball, TarballName());

    /// <summary>Reads the whole file and compares its checksum.</summary>
    /// <exception cref="PhaseException">It cannot be read or does not match.</exception>
    public void Verify()
    {
        var actual = EngineFolder.HashOf(Path) ?? throw new PhaseException($"{Path} cannot be read");
        if (actual != Sha256)
        {
            throw new PhaseException($"Checksum mismatch: {Name} is damaged or was modified. Copy the release again");
        }
    }

    private (ReleaseFormat, string, string)? ParseName(ReleaseFormat format, Regex pattern)
    {
        var groups = pattern.Match(Name).Groups;

        // dpkg and rpm spell 1.0-rc1 as 1.0~rc1.
        return CpuArchitecture.Parse(groups[2].Value) is { } architecture
            ? (format, groups[1].Value.Replace('~', '-'), architecture)
            : null;
    }

    [GeneratedRegex(@"\Atrireme_([^_/]+)_(\w+)\.deb\z")]
    private static partial Regex DebName();

    [GeneratedRegex(@"\Atrireme-([^/-]+)-[0-9]+\.(\w+)\.rpm\z")]
    private static partial Regex RpmName();

    [GeneratedRegex(@"\Atrireme-([^/]+)-linux-(\w+)\.tar\.gz\z")]
    private static partial Regex TarballName();
}
