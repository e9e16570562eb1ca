namespace Trireme.Cluster.Engines;

/// <summary>Sees to it that a machine has its engines: Trireme's own, and where they cannot be had the system's.</summary>
/// <param name="Setting">The machine's setting, see <see cref="EngineChoice"/>.</param>
/// <param name="Folder">Trireme's own engines.</param>
/// <param name="Needed">What the machine runs.</param>
/// <param name="MayInstall">Whether anything may be installed.</param>
public sealed record EngineProvision(string? Setting, EngineFolder Folder, IReadOnlyList<Engine> Needed, bool MayInstall)
{
    /// <summary>Finds the engines to install.</summary>
    public Func<EngineBundle?> FindBundle { get; init; } = EngineBundle.Own;

    /// <summary>Whether the machine is already set up. Then only an upgrade or the operator replaces its engines.</summary>
    public bool IsSetUp { get; init; }

    /// <summary>See <see cref="EngineInstaller.MemberEtcd"/>.</summary>
    public Version? MemberEtcd { get; init; }

    /// <summary>Whether engines are going to be installed.</summary>
    public bool WillInstall =>
        MayInstall && Setting is null && FindBundle() is { } bundle && (!Folder.IsSufficient() || IsLeftOver(bundle));

    /// <summary>What the machine lacks and will not be given; each with its package.</summary>
    public IEnumerable<Engine> Missing() => WillInstall ? [] : Absent();

    /// <summary>Installs what is missing.</summary>
    /// <returns>What a person should know about the engines that are used.</returns>
    /// <exception cref="PhaseException">An engine can neither be installed nor is it on the system.</exception>
    public async Task<IReadOnlyList<string>> RunAsync(TimeProvider time, Action<string> say, CancellationToken cancellationToken)
    {
        var notes = new List<string>();
        if (WillInstall)
        {
            try
            {
                var installer = new EngineInstaller(Folder, time, say) { MemberEtcd = MemberEtcd };
                await installer.UpdateFromAsync(FindBundle()!.Root, cancellationToken);
            }
            catch (PhaseException e) when (!Absent().Any())
            {
                notes.Add($"Failed to install Trireme's engines, using the existing ones. {e.Message}. Retry with 'trireme engines install', or add --from DIR to install from a directory");
            }
            catch (PhaseException e)
            {
                throw new PhaseException($"{Names(Absent())} cannot be installed: {e.Message}. Reinstall Trireme, or run 'trireme engines install --from DIR'", e);
            }
        }

        if (Absent().ToList() is { Count: > 0 } absent)
        {
            throw new PhaseException($"Missing: {Names(absent)}. Run 'trireme engines install'");
        }

        return [.. notes, .. new EngineChoice(Setting, Folder).Warnings(Needed)];
    }

    // A new cluster should not start on what an earlier release left behind, unless the operator installed it.
    private bool IsLeftOver(EngineBundle bundle) =>
        !IsSetUp
        && Folder.Installed() is { } installed
        && !installed.HasSameFiles(bundle.Set)
        && !Path.IsPathRooted(installed.Source)
        && !Folder.IsRunning(Engine.Etcd)
        && !Folder.IsRunning(Engine.Containerd);

    private static string Names(IEnumerable<Engine> engines) => string.Join(", ", engines.Select(e => e.Name));

    private IEnumerable<Engine> Absent()
    {
        var choice = new EngineChoice(Setting, Folder);
        return Needed.Where(e => choice.PathOf(e) is null);
    }
}
