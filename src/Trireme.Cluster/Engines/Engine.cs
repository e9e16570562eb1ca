using Trireme.Audit.Machines;

namespace Trireme.Cluster.Engines;

/// <summary>A program that Trireme runs and did not write: what it is called, and which of its versions will do.</summary>
/// <param name="Name">As people call it.</param>
/// <param name="Package">The Debian package that brings it.</param>
/// <param name="Program">The file that must be there, and that says its version when asked for <c>--version</c>.</param>
/// <param name="Minimum">Oldest version that Trireme installs.</param>
/// <param name="Below">First version that Trireme does not install, because nobody has tried it on the data of the one before.</param>
public sealed record Engine(string Name, string Package, string Program, Version Minimum, Version Below)
{
    // A warning is one line for people.
    private const int NamedDefects = 2;

    /// <summary>Further programs of the package that are needed.</summary>
    public IReadOnlyList<string> Tools { get; init; } = [];

    /// <summary>Its programs, relative to a set's directory.</summary>
    internal IEnumerable<string> Paths => Tools.Prepend(Program).Select(PathOf);

    /// <summary>Programs that only add-ons use. Older sets lack them and are still valid.</summary>
    internal IReadOnlyList<string> Extras { get; init; } = [];

    /// <summary><see cref="Paths"/> and those of <see cref="Extras"/>.</summary>
    internal IEnumerable<string> AllPaths => Paths.Concat(Extras.Select(PathOf));

    internal string LicensePath => $"licences/{Package}";

    /// <summary>Its licence, as SPDX names it.</summary>
    public string License { get; init; } = "Apache-2.0";

    /// <summary>Known defects that matter here, of versions that a machine may bring itself.</summary>
    public IReadOnlyList<EngineDefect> Defects { get; init; } = [];

    /// <summary>Known flaws that the bundled version may have too.</summary>
    public IReadOnlyList<EngineDefect> Advisories { get; init; } = [];

    /// <summary>The store. One minor version at a time: members of 3.4 become 3.5 one by one, and only those may become 3.6 (docs/decisions/engines.md).</summary>
    public static Engine Etcd { get; } = new("etcd", "etcd-server", "etcd", new(3, 5, 26), new(4, 0))
    {
        Tools = ["etcdutl"],
        Defects = KnownDefects.Etcd,
        Advisories = KnownDefects.EtcdAdvisories,
    };

    /// <summary>Keeps containers.</summary>
    public static Engine Containerd { get; } = new("containerd", "containerd", "containerd", new(2, 1, 5), new(3, 0))
    {
        Tools = ["containerd-shim-runc-v2", "ctr"],
        Defects = KnownDefects.Containerd,
        Advisories = KnownDefects.ContainerdAdvisories,
    };

    /// <summary>Starts containers.</summary>
    public static Engine Runc { get; } = new("runc", "runc", "runc", new(1, 3, 3), new(2, 0))
    {
        Defects = KnownDefects.Runc,
    };

    /// <summary>Give pods their network. They do not know their version.</summary>
    public static Engine CniPlugins { get; } = new("CNI plugins", "containernetworking-plugins", "host-local", new(1, 4, 0), new(2, 0))
    {
        Tools = ["bridge", "loopback", "portmap"],
        Extras =
        [
            "bandwidth", "dhcp", "firewall", "host-device", "ipvlan", "macvlan",
            "ptp", "sbr", "static", "tuning", "vlan", "vrf",
        ],
    };

    /// <summary>All of them.</summary>
    public static IReadOnlyList<Engine> All { get; } = [Etcd, Containerd, Runc, CniPlugins];

    /// <summary>What is known to be wrong with a version.</summary>
    public IEnumerable<EngineDefect> DefectsOf(Version version) => Defects.Where(d => d.Affects(version));

    /// <summary>The advisories that apply to a version; none if it is unknown.</summary>
    public IReadOnlyList<EngineDefect> AdvisoriesOf(Version? version) => version is null ? [] : [.. Advisories.Where(a => a.Affects(version))];

    /// <summary>What is wrong with a version, in one sentence; null when nothing is known.</summary>
    public string? Warning(Version version)
    {
        var known = DefectsOf(version).Select(d => d.What).ToList();
        return known.Count == 0
            ? null
            : $"{Name} {version} has known defects: "
                + $"{string.Join("; ", known.Take(NamedDefects))}{(known.Count > NamedDefects ? $"; and {known.Count - NamedDefects} more (see 'trireme engines list')" : "")}";
    }

    /// <summary>Whether Trireme would install this version.</summary>
    public bool Takes(Version version) => version >= Minimum && version < Below;

    private string PathOf(string name) => this == CniPlugins ? $"cni/{name}" : $"bin/{name}";
}
