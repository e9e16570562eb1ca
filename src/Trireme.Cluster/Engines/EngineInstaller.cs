namespace Trireme.Cluster.Engines;

/// <summary>Installs a bundle of engines into Trireme's own directory.</summary>
/// <remarks>
/// Concurrent callers take turns. A set is verified aside and then activated in one step, so an installation that is
/// killed, or fails with a <see cref="PhaseException"/>, changes nothing.
/// </remarks>
/// <param name="folder">Where they go.</param>
/// <param name="time">Clock.</param>
/// <param name="say">Tells the user what happens.</param>
public sealed class EngineInstaller(EngineFolder folder, TimeProvider time, Action<string> say)
{
    /// <summary>The checksum file of a downloaded directory, in the format of <c>sha256sum</c>.</summary>
    public const string Checksums = "SHA256SUMS";

    private const string ChangeCommand = "trireme engines install --allow-etcd-change";

    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_lockTimeout = TimeSpan.FromMinutes(10);

    /// <summary>The etcd version of this machine's member; null if it has no etcd data.</summary>
    public Version? MemberEtcd { get; init; }

    /// <summary>Permits another etcd minor version unless it throws. Without it, the installed etcd is kept.</summary>
    public Func<Version, CancellationToken, Task>? ApproveEtcdChange { get; init; }

    /// <summary>Finds the bundle whose runc replaces one that does not run here.</summary>
    internal Func<EngineBundle?> FindBundle { get; init; } = EngineBundle.Own;

    /// <summary>The value for <see cref="MemberEtcd"/>.</summary>
    public static Version? MemberEtcdOf(MachineDirectory directory, MachineConfig? config)
    {
        if (!Directory.Exists(Path.Combine(directory.Etcd, "member")))
        {
            return null;
        }

        // If the binary is lost, assuming the oldest version prevents an unintended upgrade.
        return new EngineChoice(config?.Engines, EngineFolder.Of(config)).VersionOf(Engine.Etcd) ?? Engine.Etcd.Minimum;
    }

    /// <summary>Installs a directory that the operator chose: a bundle, or an older download of packages.</summary>
    public async Task InstallFromAsync(string directory, CancellationToken cancellationToken)
    {
        using var held = await LockAsync(cancellationToken);
        var bundle = EngineBundle.IsAt(directory)
            ? EngineBundle.Open(directory)
            : await PackageDirectory.UnpackAsync(directory, Path.Combine(folder.Work, "incoming"), cancellationToken);
        await ActivateAsync(await StageAsync(bundle, cancellationToken), directory, cancellationToken);
    }

    /// <summary>Installs a bundle's directory or archive, unless its files are installed and intact.</summary>
    /// <returns>Whether anything changed.</returns>
    public Task<bool> UpdateFromAsync(string path, CancellationToken cancellationToken) =>
        UpdateAsync(
            async scratch =>
                Directory.Exists(path)
                    ? EngineBundle.Open(path)
                    : await EngineBundle.UnpackAsync(path, scratch, cancellationToken),
            cancellationToken
        );

    /// <summary>The same for a bundle that <paramref name="open"/> may write to the directory it is given.</summary>
    internal async Task<bool> UpdateAsync(Func<string, Task<EngineBundle>> open, CancellationToken cancellationToken)
    {
        using var held = await LockAsync(cancellationToken);
        var staged = await StageAsync(await open(Path.Combine(folder.Work, "incoming")), cancellationToken);
        var isInstalled =
            folder.Installed() is { } present
            && present.HasSameFiles(staged.Set)
            && present.HasSameVersions(staged.Set)
            && folder.Damaged(present).Count == 0;
        if (isInstalled)
        {
            return false;
        }

        await ActivateAsync(staged, staged.Set.Source, cancellationToken);
        return true;
    }

    private async Task<StagedEngines> StageAsync(EngineBundle bundle, CancellationToken cancellationToken)
    {
        var staged = new StagedEngines(bundle, Path.Combine(folder.Work, "set"));
        await ChooseEtcdAsync(staged, cancellationToken);

        // Debian's own runc needs a newer glibc than many machines have, and containerd works with any runc.
        if (await staged.ProbeAsync(Engine.Runc, cancellationToken) is { } reason)
        {
            var other = new[] { FindBundle(), folder.AsBundle() }.FirstOrDefault(candidate =>
                candidate?.Set.VersionOf(Engine.Runc) is not null
            );
            var source = other?.Root
                ?? EngineChoice.FindOnPath(Engine.Runc.Program)
                ?? throw new PhaseException(reason);
            say($"{reason}. Using the runc from {source} instead");
            staged.Replace(Engine.Runc, other);
        }
        else if (staged.Set.VersionOf(Engine.Runc) is null)
        {
            staged.Replace(Engine.Runc, folder.AsBundle());
        }

        foreach (var engine in Engine.All)
        {
            if (await staged.ProbeAsync(engine, cancellationToken) is { } error)
            {
                throw new PhaseException(error);
            }
        }

        return staged;
    }

    // Every member on this host runs the installed etcd from its next start, and a new minor version migrates its data.
    private async Task ChooseEtcdAsync(StagedEngines staged, CancellationToken cancellationToken)
    {
        var installed = folder.AsBundle();
        var offered = staged.Set.VersionOf(Engine.Etcd)!;
        var current = installed?.Set.VersionOf(Engine.Etcd) ?? MemberEtcd ?? offered;

        // Installing engines is the documented way to leave the system's 3.4, which is unsupported.
        if (offered.Minor == current.Minor || (current.Minor, offered.Minor) is (4, 5))
        {
            return;
        }

        var skipsVersion = MemberEtcd is not null && Math.Abs(offered.Minor - MemberEtcd.Minor) > 1;
        var advice = skipsVersion ? "change one minor version at a time" : $"run '{ChangeCommand}' to change it";
        var difference = $"etcd {offered} is another minor version than this machine's {current}: {advice}";
        if (ApproveEtcdChange is not null && !skipsVersion)
        {
            await ApproveEtcdChange(offered, cancellationToken);
        }
        else if (ApproveEtcdChange is null && installed is not null)
        {
            say($"keeping the installed etcd, because {difference}");
            staged.Replace(Engine.Etcd, installed);
        }
        else
        {
            throw new PhaseException(difference);
        }
    }

    private async Task ActivateAsync(StagedEngines staged, string source, CancellationToken cancellationToken)
    {
        var set = staged.Set with { InstalledAt = time.GetUtcNow(), Source = source };
        var manifest = Path.Combine(staged.Root, EngineSet.FileName);
        await File.WriteAllBytesAsync(manifest, EngineManifest.Serialize(set), cancellationToken);

        // A power cut must not leave files that have their names and not their content.
        PrivateFile.FlushTree(staged.Root);
        folder.Adopt(staged.Root);
        say($"installed {set.Describe()} in {folder.Root}");
    }

    private async Task<IDisposable> LockAsync(CancellationToken cancellationToken)
    {
        Directory.CreateDirectory(folder.Root);
        for (var attempt = 0; ; attempt++)
        {
            FileStream held;
            try
            {
                held = PrivateFile.Lock(Path.Combine(folder.Root, ".lock"));
            }
            catch (IOException) when (attempt * s_poll < s_lockTimeout)
            {
                if (attempt == 0)
                {
                    say("waiting for another engine installation to finish");
                }

                await Task.Delay(s_poll, time, cancellationToken);
                continue;
            }

            // Of one that was killed.
            if (Directory.Exists(folder.Work))
            {
                Directory.Delete(folder.Work, recursive: true);
            }

            Directory.CreateDirectory(folder.Work);
            return new Installation(held, folder.Work);
        }
    }

    private sealed class Installation(FileStream held, string work) : IDisposable
    {
        public void Dispose()
        {
            try
            {
                Directory.Delete(work, recursive: true);
            }
            catch (IOException)
            {
                // The next one does it.
            }

            held.Dispose();
        }
    }
}
