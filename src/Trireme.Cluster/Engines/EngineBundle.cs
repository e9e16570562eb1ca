using System.Formats.Tar;

namespace Trireme.Cluster.Engines;

/// <summary>A directory of engines with their manifest, as <c>eng/engines</c> builds it.</summary>
/// <param name="Root">Its path.</param>
/// <param name="Set">Its manifest.</param>
public sealed record EngineBundle(string Root, EngineSet Set)
{
    private const UnixFileMode Readable =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Executable =
        Readable | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>The bundle that came with this binary; null if there is none.</summary>
    public static EngineBundle? Own() => Beside(Programs.This()[^1]);

    /// <summary>The bundle next to a binary's real directory; null if there is none.</summary>
    /// <exception cref="PhaseException">Its manifest is invalid.</exception>
    public static EngineBundle? Beside(string binary)
    {
        var file = new FileInfo(binary);
        var real = file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true)!;
        var root = Path.GetFullPath("../../trireme-engines", real.FullName);
        return IsAt(root) ? Open(root) : null;
    }

    /// <exception cref="PhaseException">The manifest is missing or invalid.</exception>
    public static EngineBundle Open(string directory) => new(directory, EngineManifest.Read(directory));

    internal static bool IsAt(string directory) => File.Exists(Path.Combine(directory, EngineSet.FileName));

    /// <summary>Writes a tar archive that depends only on the bundle's content.</summary>
    /// <exception cref="PhaseException">A file is damaged.</exception>
    public async Task PackAsync(Stream target, CancellationToken cancellationToken)
    {
        Verify();
        await using var writer = new TarWriter(target, leaveOpen: true);
        foreach (var path in Set.Files.Select(file => file.Path).Prepend(EngineSet.FileName))
        {
            await using var content = File.OpenRead(Path.Combine(Root, path));
            var entry = new UstarTarEntry(TarEntryType.RegularFile, path)
            {
                DataStream = content,
                Mode = ModeOf(path),
                ModificationTime = DateTimeOffset.UnixEpoch,
            };
            await writer.WriteEntryAsync(entry, cancellationToken);
        }
    }

    /// <summary>Copies the bundle to a directory, with a checksum file for <c>sha256sum</c>.</summary>
    /// <exception cref="PhaseException">A file is damaged, or the directory has files that would be lost.</exception>
    public void Export(string target)
    {
        Verify();
        var replaced = IsAt(target) ? Open(target).Set.Files.Select(file => file.Path).ToList() : [];
        var changed = Set.Files.Where(file => !Matches(file, target)).ToList();
        var foreign = changed.Find(file =>
            File.Exists(Path.Combine(target, file.Path)) && !replaced.Contains(file.Path)
        );
        if (foreign is not null)
        {
            throw new PhaseException($"{Path.Combine(target, foreign.Path)} already exists: choose another directory");
        }

        // The manifest goes first, so that an interrupted export can be repeated.
        Directory.CreateDirectory(target);
        var manifest = File.ReadAllBytes(Path.Combine(Root, EngineSet.FileName));
        File.WriteAllBytes(Path.Combine(target, EngineSet.FileName), manifest);
        changed.ForEach(file => Copy(file, target));

        // Older versions can still install the packages of an earlier download.
        var sums = Path.Combine(target, EngineInstaller.Checksums);
        var packages = (File.Exists(sums) ? File.ReadAllLines(sums) : []).Where(line =>
            line.EndsWith(".deb", StringComparison.Ordinal)
        );
        File.WriteAllLines(sums, packages.Concat(Set.Files.Select(file => $"{file.Sha256}  {file.Path}")));
    }

    /// <summary>Unpacks what <see cref="PackAsync"/> wrote.</summary>
    internal static async Task<EngineBundle> UnpackAsync(
        string archive,
        string target,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await using var stream = File.OpenRead(archive);
            await using var reader = new TarReader(stream);
            while (await reader.GetNextEntryAsync(copyData: false, cancellationToken) is { } entry)
            {
                var isKnown = entry.Name == EngineSet.FileName || EngineManifest.IsValidPath(entry.Name);
                if (!isKnown || entry.EntryType != TarEntryType.RegularFile)
                {
                    throw new InvalidDataException($"unexpected entry {entry.Name}");
                }

                await entry.ExtractToFileAsync(Prepare(target, entry.Name), overwrite: true, cancellationToken);
            }
        }
        catch (Exception e) when (e is InvalidDataException or EndOfStreamException)
        {
            throw new PhaseException($"{archive} is not an engine bundle: {e.Message}", e);
        }

        return Open(target);
    }

    /// <summary>Creates the directory for a file of a set, and returns the file's path.</summary>
    internal static string Prepare(string root, string path)
    {
        var file = Path.Combine(root, path);
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        return file;
    }

    /// <summary>Copies one file into another set, and verifies the copy.</summary>
    internal void Copy(EngineFile file, string target)
    {
        var source = Path.Combine(Root, file.Path);
        var copy = Prepare(target, file.Path);
        if (EngineManifest.SizeOf(source) > 0)
        {
            File.Copy(source, copy, overwrite: true);
        }
        else
        {
            File.Create(copy).Dispose();
        }

        // Removable media and some transfers lose the mode.
        File.SetUnixFileMode(copy, ModeOf(file.Path));
        if (!Matches(file, target))
        {
            throw Damaged(file);
        }
    }

    private void Verify()
    {
        if (Set.Files.FirstOrDefault(file => !Matches(file, Root)) is { } damaged)
        {
            throw Damaged(damaged);
        }
    }

    private static bool Matches(EngineFile file, string root) =>
        EngineFolder.HashOf(Path.Combine(root, file.Path)) == file.Sha256;

    private PhaseException Damaged(EngineFile file) =>
        new($"{Path.Combine(Root, file.Path)} is missing or does not match its checksum in {EngineSet.FileName}");

    private static UnixFileMode ModeOf(string path) =>
        Path.GetDirectoryName(path) is "bin" or "cni" ? Executable : Readable;
}
