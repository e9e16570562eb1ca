namespace Trireme.Audit.Machines;

/// <summary>What is known to be wrong with the engines and the .NET runtime, as far as it matters to a cluster.</summary>
/// <remarks>
/// The bundled engines are free of the <em>defects</em>, so an update fixes them and every report warns of them.
/// The <em>advisories</em> may have no fix that a release can bundle yet, so they never change an exit code.
/// </remarks>
public static class KnownDefects
{
    /// <summary>What people call the runtime.</summary>
    public const string RuntimeName = ".NET";

    /// <summary>Later advisories have not been read.</summary>
    public static DateOnly AsOf { get; } = new(2026, 11, 12);

    /// <summary>A defect of etcd for whose sake some members are not defragmented.</summary>
    public static EngineDefect Defragmentation { get; } =
        new(
            "defragmentation while a snapshot arrives may corrupt data",
            "https://github.com/etcd-io/etcd/pull/20653",
            new(3, 4, 38),
            new(3, 5, 23)
        );

    public static IReadOnlyList<EngineDefect> Etcd { get; } =
    [
        new(
            "it is past the end of its life and gets no security fixes",
            "https://etcd.io/docs/v3.6/op-guide/versioning/",
            new Version(3, 5, 0)
        ),
        new(
            "members that crashed under load may differ from the others",
            "https://github.com/etcd-io/etcd/issues/13766",
            new(3, 4, 0),
            new(3, 5, 3)
        ),
        new(
            "a learner that never started may be promoted",
            "https://github.com/etcd-io/etcd/pull/15096",
            new(3, 4, 24),
            new(3, 5, 7)
        ),
        new("watches may see events twice", "https://github.com/etcd-io/etcd/pull/15274", new(3, 4, 24), new(3, 5, 8)),
        new(
            "watch progress notifications may overtake events",
            "https://github.com/etcd-io/etcd/issues/15220",
            new(3, 4, 25),
            new(3, 5, 8)
        ),
        new(
            "watches may lose events after a compaction",
            "https://github.com/etcd-io/etcd/pull/17612",
            new(3, 4, 31),
            new(3, 5, 13)
        ),
        new(
            "a watch that starts at the compacted revision may miss a deletion",
            "https://github.com/etcd-io/etcd/pull/19249",
            new(3, 4, 36),
            new(3, 5, 18)
        ),
        Defragmentation,
        new(
            "members that were removed may come back with the upgrade to 3.6",
            "https://github.com/etcd-io/etcd/pull/20995",
            new(3, 4, 0),
            new(3, 5, 26)
        ),
    ];

    public static IReadOnlyList<EngineDefect> Containerd { get; } =
    [
        new(
            "it is end-of-life and supports neither image volumes nor container events",
            "https://containerd.io/releases/",
            new Version(1, 7, 0)
        ),
    ];

    public static IReadOnlyList<EngineDefect> Runc { get; } =
    [
        new(
            "a container that is being started can be made to write to the host's /proc (CVE-2025-31133, CVE-2025-52565, CVE-2025-52881)",
            "https://github.com/opencontainers/runc/security/advisories/GHSA-cgrx-mc8f-2prm",
            new(1, 2, 8),
            new(1, 3, 3)
        ),
    ];

    public static IReadOnlyList<EngineDefect> EtcdAdvisories { get; } =
    [
        new(
            "a member that was paused may answer a consistent read with old data",
            "https://github.com/etcd-io/etcd/issues/20418",
            new(3, 4, 42),
            new(3, 5, 28),
            new(3, 6, 9)
        ),
        new(
            "whoever reaches its ports can hold any number of unfinished TLS handshakes open",
            "https://github.com/etcd-io/etcd/security/advisories/GHSA-6vch-q96h-7gc3",
            new(3, 5, 33),
            new(3, 6, 14),
            new(3, 7, 1)
        ),
        new(
            "a member that loses power just after it received a snapshot may not start again",
            "https://github.com/etcd-io/etcd/issues/22340",
            new(3, 5, 35),
            new(3, 6, 15),
            new(3, 7, 2)
        ),
    ];

    public static IReadOnlyList<EngineDefect> ContainerdAdvisories { get; } =
    [
        new(
            "its authors no longer fix this minor version",
            "https://containerd.io/releases/",
            new(1, 7, 0),
            new(2, 0, 0),
            new(2, 2, 0)
        ),
        new(
            "a crafted image can stall unpacking (CVE-2026-95838)",
            "https://github.com/containerd/containerd/security/advisories/GHSA-rp3h-jf77-q9p4",
            new(1, 7, 35),
            new(2, 0, 12),
            new(2, 2, 8),
            new(2, 3, 5)
        ),
    ];

    /// <summary>The runtime is part of the binary, and its web server serves the API and the ingress.</summary>
    public static IReadOnlyList<EngineDefect> RuntimeAdvisories { get; } =
    [
        new(
            "its web server allows request smuggling over HTTP/1 (CVE-2026-88092)",
            "https://github.com/advisories/GHSA-rv87-ccxw-8ggf",
            new Version(10, 0, 13)
        ),
        new(
            "its web server accepts line breaks in HTTP/2 headers (CVE-2026-70188)",
            "https://github.com/advisories/GHSA-fpq8-4vhr-rcxx",
            new Version(10, 0, 13)
        ),
        new(
            "a client can block its web server's threads over HTTP/3 (CVE-2026-70186)",
            "https://github.com/advisories/GHSA-mf4x-w4gh-4656",
            new Version(10, 0, 13)
        ),
    ];
}
