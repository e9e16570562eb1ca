namespace Trireme.Cluster.Engines;

/// <summary>Reads the Debian packages that <c>trireme engines download</c> saved before there were bundles.</summary>
internal static class PackageDirectory
{
    private static readonly string[] s_programDirectories = ["usr/bin", "usr/sbin", "usr/lib/cni"];

    /// <summary>Verifies the packages and unpacks them into a bundle.</summary>
    /// <exception cref="PhaseException">A package is missing or damaged.</exception>
    public static async Task<EngineBundle> UnpackAsync(
        string directory,
        string target,
        CancellationToken cancellationToken
    )
    {
        Verify(directory);
        var packages = new List<EnginePackage>();
        var files = new List<EngineFile>();
        foreach (var engine in Engine.All)
        {
            var package = PackageOf(directory, engine);
            var tree = EngineBundle.Prepare(target, engine.Package);
            await SystemTool.RunAsync("dpkg-deb", ["--extract", package, tree], cancellationToken);
            var version = await SystemTool.RunAsync("dpkg-deb", ["--field", package, "Version"], cancellationToken);
            packages.Add(new EnginePackage(engine.Package, version.Trim(), EngineFolder.HashOf(package)!));
            foreach (var path in engine.AllPaths)
            {
                var program = s_programDirectories
                    .Select(parent => Path.Combine(tree, parent, Path.GetFileName(path)))
                    .FirstOrDefault(file => new FileInfo(file) is { Exists: true, LinkTarget: null });
                if (program is null && !engine.Paths.Contains(path))
                {
                    continue;
                }

                Take(program ?? throw new PhaseException($"{package} has no {Path.GetFileName(path)}"), path);
            }

            Take(Path.Combine(tree, "usr/share/doc", engine.Package, "copyright"), engine.LicensePath);
        }

        return new EngineBundle(target, new EngineSet(default, directory, packages, files));

        void Take(string file, string path)
        {
            files.Add(new EngineFile(path, EngineFolder.HashOf(file)!));
            File.Move(file, EngineBundle.Prepare(target, path));
        }
    }

    private static void Verify(string directory)
    {
        var sums = Path.Combine(directory, EngineInstaller.Checksums);
        if (EngineManifest.SizeOf(sums) == 0)
        {
            throw new PhaseException(
                $"{directory} has neither {EngineSet.FileName} nor {EngineInstaller.Checksums}: "
                    + "create the directory with 'trireme engines download DIR'"
            );
        }

        // A line has 64 digits, a space, a space or an asterisk, and the name.
        var known = File.ReadLines(sums)
            .Where(line => line.Length > 66)
            .ToLookup(line => line[66..], line => line[..64]);
        foreach (var package in Directory.EnumerateFiles(directory, "*.deb"))
        {
            if (!known[Path.GetFileName(package)].Contains(EngineFolder.HashOf(package) ?? ""))
            {
                throw new PhaseException(
                    $"{package} does not match its checksum in {EngineInstaller.Checksums}: download it again"
                );
            }
        }
    }

    private static string PackageOf(string directory, Engine engine) =>
        Directory.GetFiles(directory, $"{engine.Package}_*.deb") switch
        {
            [var only] => only,
            [] => throw new PhaseException($"No {engine.Package} package found in {directory}"),
            _ => throw new PhaseException($"Multiple {engine.Package} packages found in {directory}: keep only one"),
        };
}
