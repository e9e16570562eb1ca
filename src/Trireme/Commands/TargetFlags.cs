using System.CommandLine;
using Trireme.Audit.Reading;
using Trireme.Client.Configuration;
using Trireme.Cluster;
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
    /// <summary>What leads kubectl here, whatever its current context is by then.</summary>
    public string[] KubectlFlags => KubeconfigPath is null ? [] : Context is null ? [$"--kubeconfig={KubeconfigPath}"] : [$"--kubeconfig={KubeconfigPath}", $"--context={Context}"];

    public Task<ApiClientOptions> SignInAsync(CancellationToken cancellationToken) =>
        KubeconfigPath is null ? Task.FromResult(Kubeconfig.InCluster()!) : Kubeconfig.Load(KubeconfigPath).SignInAsync(Context, cancellationToken);

    /// <summary>What the API says, and what the store's members say themselves where they can be asked: that is newer, and true without a quorum too.</summary>
    public async Task<Inventory> ReadAsync(ClusterConnection connection, bool withEvents, string? ownNamespace, CancellationToken cancellationToken)
    {
        var members = ClusterStatusReader.MembersAsync(Directory, TimeProvider.System, cancellationToken);
        var inventory = await connection.ReadAsync(withEvents, ownNamespace, cancellationToken);
        try
        {
            // When none answers, not even their names are known.
            return inventory with { Members = await members is { } asked && asked.Any(m => m.Status is not null) ? [.. asked.Select(m => m.ToFacts())] : null };
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return inventory with { Unseen = [.. inventory.Unseen, $"the store's members themselves: {e.Message}"] };
        }
    }
}

/// <summary>The flags by which a <see cref="Target"/> is chosen.</summary>
internal sealed class TargetFlags
{
    private readonly Option<string> _lab = LabOptions.Name();
    private readonly Option<string?> _directory = new("--data-dir") { Description = "Directory of a server on this machine", HelpName = "DIR" };
    private readonly Option<string?> _kubeconfig = new("--kubeconfig") { Description = "Else $KUBECONFIG, this server's, the lab's, or ~/.kube/config", HelpName = "FILE" };
    private readonly Option<string?> _context = new("--context") { Description = "Of the kubeconfig", HelpName = "NAME" };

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

        // Of several files the first current context counts, and the first file that has it.
        var loaded = files.Where(File.Exists).Select(file => (File: file, Config: Kubeconfig.Load(file))).ToList();
        context ??= loaded.Select(l => l.Config.CurrentContext).FirstOrDefault(c => c is not null);
        return loaded.OrderByDescending(l => context is not null && l.Config.Has(context)).FirstOrDefault().File switch
        {
            null => Kubeconfig.InCluster() is null ? throw new PhaseException("No cluster is known here: give --kubeconfig or --data-dir, or run 'trireme up'") : new(null, null),
            var file when file == here.AdminKubeconfig => new(file, context, here),
            var file when Path.GetFileName(Path.GetDirectoryName(file)) is { } name && LabPlan.IsName(name) && file == store.KubeconfigOf(name) => Of(LabHost.Open(name, TimeProvider.System)),
            var file => new(file, context),
        };
    }

    private static Target Of(LabHost lab) => new(
        Existing(LabKubeconfig.Refresh(lab)), null,
        lab.Spec.Machines.Where(m => m.Server).Select(m => new MachineDirectory(lab.Machine(m.Name).DataDirectory)).FirstOrDefault(d => File.Exists(d.AdminKubeconfig)), lab);

    private static string Existing(string path) => File.Exists(path) ? path : throw new PhaseException($"{path} does not exist: give --kubeconfig");
}
