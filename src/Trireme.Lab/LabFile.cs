using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Sections;

namespace Trireme.Lab;

/// <summary>A cluster file as the description of a lab, for <c>up -f</c>.</summary>
public sealed class LabFile
{
    private readonly ClusterFile _file;

    // In the order of the lab's machines. A lab has at most one witness.
    private readonly List<HostSpec> _hosts;

    public LabFile(ClusterFile file)
    {
        _file = file with { Hosts = [.. file.PresentHosts] };
        _hosts =
        [
            .. WithRole(MachineRole.Server),
            .. WithRole(MachineRole.Worker),
            .. WithRole(MachineRole.Witness).Take(1),
        ];

        // By length first, so that worker-2 stays ahead of worker-10.
        IEnumerable<HostSpec> WithRole(MachineRole role) =>
            _file
                .Hosts.Where(host => host.Role == role)
                .OrderBy(host => host.Name.Length)
                .ThenBy(host => host.Name, StringComparer.Ordinal);
    }

    public int Servers => _hosts.Count(host => host.Role == MachineRole.Server);

    public int Workers => _hosts.Count(host => host.Role == MachineRole.Worker);

    public bool HasWitness => _hosts.Exists(host => host.Role == MachineRole.Witness);

    public bool HasStorage => _file.HasStorage;

    /// <summary>The zone of each machine; empty for none.</summary>
    public IReadOnlyList<string> Zones => _hosts.ConvertAll(host => host.Settings.GetValueOrDefault("zone", ""));

    public BuiltIn Disabled => BuiltInNames.Parse(_file.Settings.GetValueOrDefault(MachineConfig.DisableKey, ""));

    public LabFamily Family =>
        _file.Settings.GetValueOrDefault("podCIDR", "").Split(',') switch
        {
            [_, _] => LabFamily.Dual,
            [var only] when only.Contains(':', StringComparison.Ordinal) => LabFamily.IPv6,
            _ => LabFamily.IPv4,
        };

    /// <summary>Whether a lab has one machine for each host, with its role and zone.</summary>
    public bool Fits(LabSpec spec) =>
        !spec.Simulated
        && spec.Family == Family
        && spec.Machines.Select(machine => machine.Role).SequenceEqual(_hosts.Select(host => host.RoleName))
        && spec.Machines.Select(machine => machine.Zone).SequenceEqual(Zones);

    /// <summary>The machine that stands for each host, in a lab that fits.</summary>
    public Dictionary<string, string> MachinesIn(LabSpec spec) =>
        _hosts.Zip(spec.Machines).ToDictionary(pair => pair.First.Name, pair => pair.Second.Name);

    public Rehearsal RehearsalIn(LabHost lab)
    {
        var disks = Math.Max(1, _file.Hosts.Max(_file.DiskCountOf));
        var standIns = new LabStandIns(
            string.Join(',', lab.Spec.OfCluster.Select(addresses => addresses.Balancers)),
            BackupsOf(lab),
            Math.Max(LabStorage.FileBytesOf(lab.Spec) / (lab.Spec.Size?.DiskBytes is null ? 1 : disks), 2L << 30)
        );
        return new(_file, MachinesIn(lab.Spec), standIns);
    }

    /// <summary>Applies the file to a lab whose nodes are Ready.</summary>
    internal Task ApplyAsync(
        LabHost lab,
        IApiClient client,
        TimeProvider time,
        Action<string> report,
        CancellationToken cancellationToken
    )
    {
        var server = lab.Machine(lab.Spec.Machines[0].Name);
        var context = new SectionContext(client, new(server.DataDirectory), time, report) { IsLab = true };
        PrivateFile.CreateDirectory(BackupsOf(lab));
        return RehearsalIn(lab).ApplyAsync(context, ApplySettingsAsync, cancellationToken);

        Task ApplySettingsAsync(string settings)
        {
            var path = Path.Combine(lab.Store.FolderOf(lab.Spec.Name), "settings.json");
            PrivateFile.Write(path, settings);
            return server.RunAsync(
                [lab.Program, "config", "apply", "-f", path, "--data-dir", server.DataDirectory],
                cancellationToken
            );
        }
    }

    private static string BackupsOf(LabHost lab) => Path.Combine(lab.Store.FolderOf(lab.Spec.Name), "backups");
}
