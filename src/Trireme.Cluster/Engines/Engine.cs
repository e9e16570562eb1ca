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

    /// <summary>A defect of etcd for whose sake some members are not defragmented.</summary>
    public static EngineDefect Defragmentation { get; } =
        new("defragmentation while a snapshot arrives may damage the data", "https://github.com/etcd-io/etcd/pull/20653", new(3, 4, 38), new(3, 5, 23));

    /// <summary>Further programs of the package that are needed.</summary>
    public IReadOnlyList<string> Tools { get; init; } = [];

    /// <summary>Known defects that matter here, of versions that a machine may bring itself.</summary>
    public IReadOnlyList<EngineDefect> Defects { get; init; } = [];

    /// <summary>The store. One minor version at a time: members of 3.4 become 3.5 one by one, and only those may become 3.6 (docs/decisions/engines.md).</summary>
    public static Engine Etcd { get; } = new("etcd", "etcd-server", "etcd", new(3, 5, 26), new(3, 6))
    {
        Tools = ["etcdutl"],
        Defects =
        [
            new("it is past the end of its life and gets no security fixes", "https://etcd.io/docs/v3.6/op-guide/versioning/", new Version(3, 5, 0)),
            new("members that crashed under load may differ from the others", "https://github.com/etcd-io/etcd/issues/13766", new(3, 4, 0), new(3, 5, 3)),
            new("a learner that never started may get a vote", "https://github.com/etcd-io/etcd/pull/15096", new(3, 4, 24), new(3, 5, 7)),
            new("watches may see events twice", "https://github.com/etcd-io/etcd/pull/15274", new(3, 4, 24), new(3, 5, 8)),
            new("notices of a watch's progress may overtake its events", "https://github.com/etcd-io/etcd/issues/15220", new(3, 4, 25), new(3, 5, 8)),
            new("watches may lose events after a compaction", "https://github.com/etcd-io/etcd/pull/17612", new(3, 4, 31), new(3, 5, 13)),
            new("a watch that begins where history was compacted may miss a deletion", "https://github.com/etcd-io/etcd/pull/19249", new(3, 4, 36), new(3, 5, 18)),
            Defragmentation,
            new("members that were removed may come back with the upgrade to 3.6", "https://github.com/etcd-io/etcd/pull/20995", new(3, 4, 0), new(3, 5, 26)),
        ],
    };

    /// <summary>Keeps containers.</summary>
    public static Engine Containerd { get; } = new("containerd", "containerd", "containerd", new(2, 1, 5), new(3, 0))
    {
        Tools = ["containerd-shim-runc-v2", "ctr"],
        Defects = [new("it is past the end of its life, and has neither image volumes nor container events", "https://containerd.io/releases/", new Version(1, 7, 0))],
    };

    /// <summary>Starts containers.</summary>
    public static Engine Runc { get; } = new("runc", "runc", "runc", new(1, 3, 3), new(2, 0))
    {
        Defects =
        [
            new("a container that is being started can be made to write to the host's /proc (CVE-2025-31133, CVE-2025-52565, CVE-2025-52881)",
                "https://github.com/opencontainers/runc/security/advisories/GHSA-cgrx-mc8f-2prm", new(1, 2, 8), new(1, 3, 3)),
        ],
    };

    /// <summary>Give pods their network. They do not know their version.</summary>
    public static Engine CniPlugins { get; } = new("CNI plugins", "containernetworking-plugins", "host-local", new(1, 4, 0), new(2, 0));

    /// <summary>All of them.</summary>
    public static IReadOnlyList<Engine> All { get; } = [Etcd, Containerd, Runc, CniPlugins];

    /// <summary>What is known to be wrong with a version.</summary>
    public IEnumerable<EngineDefect> DefectsOf(Version version) => Defects.Where(d => d.Affects(version));

    /// <summary>What is wrong with a version, in one sentence; null when nothing is known.</summary>
    public string? Warning(Version version)
    {
        var known = DefectsOf(version).Select(d => d.What).ToList();
        return known.Count == 0
            ? null
            : $"{Name} {version} has known defects: {string.Join("; ", known.Take(NamedDefects))}{(known.Count > NamedDefects ? $"; and {known.Count - NamedDefects} more, which 'trireme engines list' names" : "")}";
    }

    /// <summary>Whether Trireme would install this version.</summary>
    public bool Takes(Version version) => version >= Minimum && version < Below;
}

/// <summary>Something that is wrong with some versions of an engine.</summary>
/// <param name="What">What may happen.</param>
/// <param name="Source">Where it is described.</param>
/// <param name="MendedIn">The first sound version of each minor line that was mended, oldest first. Older lines never were; newer ones were born sound.</param>
public sealed record EngineDefect(string What, string Source, params IReadOnlyList<Version> MendedIn)
{
    /// <summary>Whether a version has it.</summary>
    public bool Affects(Version version) =>
        version < (MendedIn.FirstOrDefault(m => (m.Major, m.Minor) == (version.Major, version.Minor)) ?? MendedIn[0]);
}
