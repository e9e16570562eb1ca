using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Trireme.Cluster.Engines;

/// <summary>Reads and writes <c>engines.json</c>.</summary>
internal static partial class EngineManifest
{
    public const int MaxBytes = 1 << 20;

    /// <summary>This machine's architecture, as Debian names it.</summary>
    public static string HostArchitecture { get; } =
        RuntimeInformation.ProcessArchitecture == Architecture.X64
            ? "amd64"
            : RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant();

    /// <exception cref="PhaseException">It is missing or invalid.</exception>
    public static EngineSet Read(string directory)
    {
        var path = Path.Combine(directory, EngineSet.FileName);
        return SizeOf(path) is > 0 and <= MaxBytes
            ? Parse(File.ReadAllBytes(path), path)
            : throw new PhaseException($"{path} is missing, empty or too large");
    }

    /// <exception cref="PhaseException">It is invalid.</exception>
    public static EngineSet Parse(ReadOnlySpan<byte> json, string origin)
    {
        EngineSet? set;
        try
        {
            var hasByteOrderMark = json.StartsWith("\uFEFF"u8);
            set = JsonSerializer.Deserialize(hasByteOrderMark ? json[3..] : json, EngineJson.Default.EngineSet);
        }
        catch (JsonException e)
        {
            throw new PhaseException($"{origin} is not a valid engine manifest: {e.Message}", e);
        }

        return
            set is { Source: not null, Packages: not null, Files: not null }
            && set.Packages.All(package => package is { Name: not null, Version: not null })
            && set.Files.All(file => file is { Path: not null, Sha256: not null } && IsValidPath(file.Path))
            && set.Files.DistinctBy(file => file.Path).Count() == set.Files.Count
            ? set
            : throw new PhaseException($"{origin} is not a valid engine manifest: a field is missing or invalid");
    }

    public static byte[] Serialize(EngineSet set) =>
        JsonSerializer.SerializeToUtf8Bytes(set, EngineJson.Default.EngineSet);

    /// <summary>Whether a path names a file in a direct subdirectory of a set.</summary>
    public static bool IsValidPath(string path) => FilePath().IsMatch(path);

    /// <summary>Zero for a missing file, and for a pipe or device, which might never end.</summary>
    public static long SizeOf(string path)
    {
        var file = new FileInfo(path);
        var target = file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true);
        return target is FileInfo { Exists: true } found ? found.Length : 0;
    }

    [GeneratedRegex(@"^[a-z]{1,32}/[A-Za-z0-9][A-Za-z0-9._+-]{0,63}\z")]
    private static partial Regex FilePath();
}
