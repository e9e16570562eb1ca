using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Upgrades;

/// <summary>The binaries and engines that an upgrade command gives to its server, which distributes them.</summary>
/// <param name="target">What the cluster already has of this version, from an earlier order.</param>
/// <param name="shelf">This server's.</param>
public sealed class UpgradePayload(UpgradeTarget target, ProgramShelf shelf)
{
    private readonly Dictionary<string, ProgramId> _builds = target.Builds?.ToDictionary() ?? [];

    // After a restore the order may name archives that no server has.
    private readonly Dictionary<string, ProgramHash> _engines = target
        .Engines.Where(archive => shelf.Has(archive.Value))
        .ToDictionary();
    private readonly Dictionary<string, EngineBundle> _bundles = [];
    private readonly Dictionary<ProgramHash, string> _files = [];

    /// <summary>What machines get. It has the added engines only after <see cref="StoreAsync"/>.</summary>
    public UpgradeTarget Target => target with { Builds = _builds, Engines = _engines };

    /// <summary>The size of everything that was added.</summary>
    public long Bytes { get; private set; }

    /// <summary>Adds the binary for an architecture, and optionally the engines that are bundled with it.</summary>
    public void Add(string architecture, string binary, bool withEngines)
    {
        _builds[architecture] = target.Program with { Hash = AddFile(binary) };
        Bytes += new FileInfo(binary).Length;
        if (withEngines && EngineBundle.Beside(binary) is { } bundle)
        {
            _bundles[architecture] = bundle;
            Bytes += new DirectoryInfo(bundle.Root)
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Sum(file => file.Length);
        }
    }

    /// <summary>Puts everything on the shelf.</summary>
    /// <exception cref="IOException">The disk is full or broken.</exception>
    public async Task StoreAsync(UpgradeStaging staging, CancellationToken cancellationToken)
    {
        foreach (var (architecture, bundle) in _bundles)
        {
            var path = staging.PathOf($"engines-{architecture}.tar");
            await using (var archive = File.Create(path))
            {
                await bundle.PackAsync(archive, cancellationToken);
            }

            _engines[architecture] = AddFile(path);
        }

        foreach (var path in _files.Values)
        {
            await shelf.AddAsync(path, cancellationToken);
        }
    }

    /// <summary>Puts back what the supervisor has removed from the shelf.</summary>
    /// <remarks>It keeps only the files of the order that it follows, and in b074c2c3 only the binaries.</remarks>
    public async Task RestoreAsync(CancellationToken cancellationToken)
    {
        foreach (var (hash, path) in _files)
        {
            // Writing to a directory that is still being deleted would make the supervisor refuse the order.
            if (!Directory.Exists(Path.GetDirectoryName(shelf.PathOf(hash))))
            {
                await shelf.AddAsync(path, cancellationToken);
            }
        }
    }

    private ProgramHash AddFile(string path)
    {
        var hash = ProgramHash.Of(path) ?? throw new IOException($"{path} cannot be read");
        _files[hash] = path;
        return hash;
    }
}
