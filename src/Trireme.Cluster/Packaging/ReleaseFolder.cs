using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Packaging;

/// <summary>What <c>eng/release</c> writes, or a part of it. Files that SHA256SUMS does not list are ignored.</summary>
public sealed partial class ReleaseFolder
{
    public const string ChecksumsName = "SHA256SUMS";
    public const string SignatureName = "SHA256SUMS.sig";

    private const int MaxMetadataBytes = 1 << 20;

    private ReleaseFolder(string root, string version, IReadOnlyList<ReleaseFile> files, ReleaseKey? signer)
    {
        (Root, Version, Files, Signer) = (root, version, files, signer);
    }

    public string Root { get; }

    public string Version { get; }

    /// <summary>The listed files that are present. Call <see cref="ReleaseFile.Verify"/> before using one.</summary>
    public IReadOnlyList<ReleaseFile> Files { get; }

    /// <summary>The key that signed the checksums, or null if no key was required.</summary>
    public ReleaseKey? Signer { get; }

    /// <summary>Reads the checksums and verifies their signature.</summary>
    /// <param name="path">The directory, or one file in it, which is then the only one.</param>
    /// <param name="keys">Unless this is empty, one of them must have signed the release.</param>
    /// <exception cref="PhaseException">It is not a release, or lacks the required signature.</exception>
    public static ReleaseFolder Open(string path, IReadOnlyList<ReleaseKey> keys)
    {
        if (!Path.Exists(path))
        {
            throw new PhaseException($"The release {path} does not exist");
        }

        path = Path.GetFullPath(path);
        var isFile = File.Exists(path);
        var root = isFile ? Path.GetDirectoryName(path)! : path;
        var checksums = ReadMetadata(root, ChecksumsName);
        var signer = keys.Count == 0 ? null : FindSigner(root, checksums, keys);
        List<ReleaseFile> files;
        if (checksums is not null)
        {
            files = [.. Parse(root, checksums).Where(file => isFile ? file.Path == path : File.Exists(file.Path))];
        }
        else if (isFile)
        {
            var sha256 = EngineFolder.HashOf(path) ?? throw new PhaseException($"{path} cannot be read");
            files = [new(Path.GetFileName(path), path, sha256)];
        }
        else
        {
            throw new PhaseException($"{root} is not a release: it has no {ChecksumsName}");
        }

        var versions = files.Select(file => file.Package?.Version).OfType<string>().Distinct().ToList();
        return versions switch
        {
            [var version] => new ReleaseFolder(root, version, files, signer),
            [] => throw new PhaseException(
                $"{path}: found no package or tarball of Trireme under a name that {ChecksumsName} lists"
            ),
            _ => throw new PhaseException($"{root} mixes the versions {string.Join(" and ", versions)}: keep one"),
        };
    }

    /// <summary>Returns null if the release has no such file.</summary>
    public ReleaseFile? Find(ReleaseFormat format, string architecture) =>
        Files.FirstOrDefault(file => file.Package == (format, Version, architecture));

    /// <summary>The packages of the distribution with this <c>ID</c> and <c>VERSION_ID</c> in os-release.</summary>
    public IReadOnlyList<ReleaseFile> Dependencies(string id, string versionId, string architecture)
    {
        var prefix = $"dependencies/{id}-{versionId}-{architecture}/";
        return [.. Files.Where(file => file.Name.StartsWith(prefix, StringComparison.Ordinal))];
    }

    private static ReleaseKey FindSigner(string root, byte[]? checksums, IReadOnlyList<ReleaseKey> keys)
    {
        if (checksums is null || ReadMetadata(root, SignatureName) is not { } signature)
        {
            throw new PhaseException($"The release is not signed: {root} needs {ChecksumsName} and {SignatureName}");
        }

        return keys.FirstOrDefault(key => key.Verifies(checksums, signature))
            ?? throw new PhaseException(
                $"The release's signature is not valid: {ChecksumsName} was modified, or signed with an untrusted key. "
                    + $"Trusted: {string.Join(", ", keys.Select(key => key.Fingerprint))}"
            );
    }

    private static byte[]? ReadMetadata(string root, string name) =>
        new FileInfo(Path.Combine(root, name)) switch
        {
            { Exists: false } => null,
            { Length: > MaxMetadataBytes } file => throw new PhaseException($"{file.FullName} is larger than 1 MiB"),
            var file => File.ReadAllBytes(file.FullName),
        };

    private static IEnumerable<ReleaseFile> Parse(string root, byte[] checksums)
    {
        var source = Path.Combine(root, ChecksumsName);
        using var stream = new MemoryStream(checksums);
        var lines = InputFile.Read(stream, source).ReplaceLineEndings("\n").Split('\n', StringSplitOptions.TrimEntries);
        var names = new HashSet<string>();
        foreach (var (index, line) in lines.Index().Where(entry => entry.Item is not ("" or ['#', ..])))
        {
            var match = ChecksumLine().Match(line);
            var name = match.Groups[2].Value;
            if (!match.Success || name.Split('/').Any(part => part is "" or "." or ".."))
            {
                throw new PhaseException($"{source}, line {index + 1}: expected a SHA-256 and a file in the release");
            }

            if (!names.Add(name))
            {
                throw new PhaseException($"{source}, line {index + 1}: {name} is listed twice");
            }

            yield return new ReleaseFile(name, Path.Combine(root, name), match.Groups[1].Value.ToLowerInvariant());
        }
    }

    [GeneratedRegex(@"\A([0-9a-fA-F]{64})[ \t]+\*?(?:\./)?([A-Za-z0-9_.+~%/-]+)\z")]
    private static partial Regex ChecksumLine();
}
