using Trireme.Component.Files;

namespace Trireme.Cluster.Preflight;

/// <summary>The distribution's packages that a machine with these settings lacks.</summary>
internal sealed class HostPackages(MachineConfig config, Func<string, string?> find)
{
    private readonly bool _usesDnf = find("apt-get") is null && find("dnf") is not null;

    public string InstallCommand => _usesDnf ? "dnf install" : "apt-get install";

    public IReadOnlyList<string> Missing => [.. Absent().Select(entry => entry.Package).Distinct()];

    public PreflightFinding? Finding()
    {
        var programs = string.Join(", ", Absent().Select(entry => entry.Program));
        var command = $"{InstallCommand} {string.Join(' ', Missing)}";
        return programs.Length == 0
            ? null
            : new(PreflightFinding.Packages, true, $"Missing: {programs}. Install with: {command}", [command]);
    }

    /// <summary>Only a warning, because a node runs without tar until files are restored on it.</summary>
    public PreflightFinding? TarWarning() =>
        config.IsNode && find(TarExtraction.Program) is null
            ? new(PreflightFinding.Host, false, "Restoring a volume's files needs tar", [$"{InstallCommand} tar"])
            : null;

    private IEnumerable<(string Program, string Package)> Absent()
    {
        (bool IsNeeded, string Program, string Deb, string Rpm)[] table =
        [
            (config.IsNode, "nft", "nftables", "nftables"),
            (config.IsNode, "ip", "iproute2", "iproute"),
            (config.IsNode, "mount", "mount", "util-linux"),
            (!config.IsNode, "ss", "iproute2", "iproute"),
            (config.SpeaksVrrp, "keepalived", "keepalived", "keepalived"),
            (config.SpeaksBgp, "bird", "bird2", "bird"),
        ];
        return table
            .Where(row => row.IsNeeded && find(row.Program) is null)
            .Select(row => (row.Program, _usesDnf ? row.Rpm : row.Deb));
    }
}
