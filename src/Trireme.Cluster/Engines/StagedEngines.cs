using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Engines;

/// <summary>A set that is being assembled. It holds only files whose checksums were verified.</summary>
internal sealed class StagedEngines
{
    private static readonly TimeSpan s_probeTimeout = TimeSpan.FromMinutes(2);

    /// <exception cref="PhaseException">The bundle is incomplete, damaged or not for this machine.</exception>
    public StagedEngines(EngineBundle bundle, string root)
    {
        Validate(bundle.Set);
        Root = root;
        Set = bundle.Set;
        foreach (var file in Set.Files)
        {
            bundle.Copy(file, root);
        }
    }

    public string Root { get; }

    public EngineSet Set { get; private set; }

    /// <summary>Takes one engine from another bundle, or leaves it out if that is null.</summary>
    public void Replace(Engine engine, EngineBundle? other)
    {
        var removed = Set.Files.Where(BelongsToEngine).ToList();
        var added = other?.Set.Files.Where(BelongsToEngine).ToList() ?? [];
        var packages = other?.Set.Packages.Where(package => package.Name == engine.Package) ?? [];
        removed.ForEach(file => File.Delete(Path.Combine(Root, file.Path)));
        added.ForEach(file => other!.Copy(file, Root));
        Set = Set with
        {
            Files = [.. Set.Files.Except(removed), .. added],
            Packages = [.. Set.Packages.Where(package => package.Name != engine.Package), .. packages],
            Tested = other?.Set.Tested == false ? false : Set.Tested,
        };

        bool BelongsToEngine(EngineFile file) => engine.AllPaths.Contains(file.Path) || file.Path == engine.LicensePath;
    }

    /// <summary>Starts each program of an engine.</summary>
    /// <returns>Why one does not run; null if all do.</returns>
    public async Task<string?> ProbeAsync(Engine engine, CancellationToken cancellationToken)
    {
        foreach (var path in engine.Paths.Intersect(Set.Files.Select(file => file.Path)))
        {
            // With lazy binding, a missing library function would only fail when a container needs it.
            var child = new ChildProcess(Path.Combine(Root, path), ["--help"], s_probeTimeout);
            child.Environment["LD_BIND_NOW"] = "1";
            if (await child.RunAsync(cancellationToken) is { Succeeded: false } result)
            {
                return $"{Path.GetFileName(path)} does not run on this machine: {result.FirstErrorLine}";
            }
        }

        return null;
    }

    private static void Validate(EngineSet set)
    {
        if (!set.FitsHost())
        {
            throw new PhaseException(
                $"The engines are for {set.Architecture}, but this machine is {EngineManifest.HostArchitecture}"
            );
        }

        foreach (var engine in Engine.All.Where(e => e != Engine.Runc || set.VersionOf(e) is not null))
        {
            var version = set.VersionOf(engine) ?? throw new PhaseException($"The engines lack {engine.Package}");
            if (!engine.Takes(version))
            {
                throw new PhaseException(
                    $"{engine.Name} {version} is not supported: "
                        + $"expected {engine.Package} version >= {engine.Minimum} and < {engine.Below}"
                );
            }

            if (engine.Paths.Except(set.Files.Select(file => file.Path)).FirstOrDefault() is { } missing)
            {
                throw new PhaseException($"The engines lack {missing}");
            }
        }
    }
}
