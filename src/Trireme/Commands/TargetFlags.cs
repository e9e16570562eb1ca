using System.CommandLine;
using Trireme.Audit.Reading;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Reporting;
using Trireme.Lab;
using Trireme.Primitives;

namespace Trireme.Commands;

/// <summary>The cluster that a command looks at.</summary>
/// <param name="KubeconfigPath">Null inside a pod.</param>
/// <param name="Context">Null for the current one.</param>
/// <param name="Directory">Of one of its servers, if this machine has one.</param>
/// <param name="Lab">If it is one.</param>
internal sealed record Target(string? KubeconfigPath, string? Context, MachineDirectory? Directory = null, LabHost? Lab = null)
{
    /// <summary>The files of <c>KUBECONFIG</c>, if the context needs more than one. <see cref="KubeconfigPath"/> then defines the cluster.</summary>
    public IReadOnlyList<string>? MergedFiles { get; init; }

    /// <summary>What leads kubectl here, whatever its current context is by then. Merged files reach it through the environment.</summary>
    public string[] KubectlFlags => (MergedFiles is null ? KubeconfigPath : null, Context) switch
    {
        (null, null) => [],
        (null, var context) => [$"--context={context}"],
        (var path, null) => [$"--kubeconfig={path}"],
        var (path, context) => [$"--kubeconfig={path}", $"--context={context}"],
    };

    public Task<ApiClientOptions> SignInAsync(CancellationToken cancellationToken)
    {
        if (KubeconfigPath is null)
        {
            return Task.FromResult(Kubeconfig.InCluster()!);
        }

        // A proxy for the internet cannot reach a lab or this machine's own cluster.
        var kubeconfig = MergedFiles is null ? Kubeconfig.Load(KubeconfigPath) : Kubeconfig.LoadMerged(MergedFiles);
        return Lab is not null || IsLocal(Path.GetFullPath(KubeconfigPath))
            ? kubeconfig.SignInAsync(Context, environment: _ => null, cancellationToken)
            : kubeconfig.SignInAsync(Context, cancellationToken);
    }

    private bool IsLocal(string kubeconfig)
    {
        var folder = new MachineDirectory(Path.GetDirectoryName(kubeconfig)!);
        var name = Path.GetFileName(folder.Root);
        var isOfLab = LabPlan.IsName(name) && folder.Root == LabStore.Default(TimeProvider.System).FolderOf(name);
        var isOfMachine = File.Exists(folder.Config) && File.Exists(folder.AdminKubeconfig);
        return isOfLab || isOfMachine || kubeconfig == Directory?.AdminKubeconfig;
    }

    /// <summary>What the API says, and what the store's members say themselves where they can be asked: that is newer, and true without a quorum too.</summary>
    public async Task<Inventory> ReadAsync(ClusterConnection connection, bool withEvents, string? ownNamespace, CancellationToken cancellationToken)
    {
        // The live views, which read events, give up on a reading after five seconds.
        var quorumTimeout = withEvents ? TimeSpan.FromSeconds(4) : QuorumSurvey.DefaultTimeout;
        var members = ClusterStatusReader.MembersAsync(Directory, quorumTimeout, TimeProvider.System, cancellationToken);
        var inventory = await connection.ReadAsync(withEvents, ownNamespace, cancellationToken);
        try
        {
            // When none answers, not even their names are known.
            return inventory with { Members = await members is { } asked && asked.Any(m => m.Status is not null) ? [.. asked.Select(m => m.ToFacts())] : null };
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return inventory with { Unseen = [.. inventory.Unseen, $"etcd member status: {e.Message}"] };
        }
    }
}

/// <summary>The flags by which a <see cref="Target"/> is chosen.</summary>
internal sealed class TargetFlags
{
    private readonly Option<string> _lab = LabOptions.Name();
    private readonly Option<string?> _directory = new("--data-dir") { Description = "Data directory of a server on this machine", HelpName = "DIR" };
    private readonly Option<string?> _kubeconfig = new("--kubeconfig") { Description = "Kubeconfig file; by default $KUBECONFIG, this server's, the lab's or ~/.kube/config", HelpName = "FILE" };
    private readonly Option<string?> _context = new("--context") { Description = "Kubeconfig context to use", HelpName = "NAME" };

    public Command AddTo(Command command)
    {
        Array.ForEach<Option>([_lab, _directory, _kubeconfig, _context], command.Options.Add);
        return command;
    }

    /// <exception cref="PhaseException">No cluster is known, or a file is not there.</exception>
    public Target Locate(ParseResult parsed)
    {
        var (given, context, store) = (parsed.GetValue(_kubeconfig), parsed.GetValue(_context), LabStore.Default(TimeProvider.System));
        if (parsed.GetValue(_directory) is { } path)
        {
            var directory = new MachineDirectory(Path.GetFullPath(path));
            return new(Existing(given ?? directory.AdminKubeconfig), context, directory);
        }

        if (given is not null || LabOptions.IsNamed(parsed, _lab))
        {
            return given is null ? Of(LabHost.Open(parsed.GetRequiredValue(_lab), TimeProvider.System)) : new(Existing(given), context);
        }

        var here = new MachineDirectory(MachineDirectory.DefaultRoot);
        var home = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".kube", "config");
        var files = Environment.GetEnvironmentVariable("KUBECONFIG") is { Length: > 0 } variable ? variable.Split(':')
            : context is null ? new[] { here.AdminKubeconfig, store.KubeconfigOf(LabOptions.DefaultName), home }.Where(File.Exists).Take(1) : [home];

        string[] paths = [.. files];
        if (!paths.Any(File.Exists))
        {
            var missing = paths.Length == 0 ? "" : $" ({string.Join(':', paths)} does not exist)";
            return Kubeconfig.InCluster() is null ? throw new PhaseException($"No cluster found{missing}: pass --kubeconfig or --data-dir, or run 'trireme up'") : new(null, null);
        }

        var merged = Kubeconfig.LoadMerged(paths);
        context ??= merged.CurrentContext;
        return merged.FilesOf(context) switch
        {
            [var file] when file == here.AdminKubeconfig => new(file, context, here),
            [var file] when Path.GetFileName(Path.GetDirectoryName(file)) is { } name && LabPlan.IsName(name) && file == store.KubeconfigOf(name)
                && context == Kubeconfig.Load(file).CurrentContext => Of(LabHost.Open(name, TimeProvider.System)),
            [var file] => new(file, context),
            var several => new(several[0], context) { MergedFiles = paths },
        };
    }

    private static Target Of(LabHost lab) => new(
        Existing(LabKubeconfig.Refresh(lab)), null,
        lab.Spec.Machines.Where(m => m.Server).Select(m => new MachineDirectory(lab.Machine(m.Name).DataDirectory)).FirstOrDefault(d => File.Exists(d.AdminKubeconfig)), lab);

    private static string Existing(string path) => File.Exists(path) ? path : throw new PhaseException($"{path} does not exist: pass an existing file with --kubeconfig");
}
