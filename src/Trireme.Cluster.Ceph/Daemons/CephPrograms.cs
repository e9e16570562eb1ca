using Trireme.Cluster.Engines;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Daemons;

/// <summary>The programs from the distribution's Ceph packages.</summary>
internal sealed class CephPrograms
{
    public const string ClientPackage = "ceph-common";

    private (DateTime Modified, string? Version) _known;

    /// <summary>Environment variables with which an operator's shell could redirect the programs.</summary>
    public static IReadOnlyList<string> Overrides { get; } = ["CEPH_ARGS", "CEPH_CONF", "CEPH_KEYRING"];

    public static bool HasClient => EngineChoice.FindOnPath("rbd") is not null;

    public static string[] MissingPackages()
    {
        var missing = CephDaemon.Types.Select(type => $"ceph-{type}").Where(p => EngineChoice.FindOnPath(p) is null);
        return [.. HasClient ? missing : missing.Prepend(ClientPackage)];
    }

    /// <summary>What a witness lacks for running a monitor, and for cutting a side off.</summary>
    public static string[] MissingWitnessPackages()
    {
        var missing = MissingPackages().Where(package => package is ClientPackage or $"ceph-{CephDaemon.Monitor}");
        return [.. EngineChoice.FindOnPath("nft") is null ? missing.Append("nftables") : missing];
    }

    public static string[] MissingMountPackages(bool hasNewKeys)
    {
        // Kernel clients speak msgr2 since Linux 5.11, and know the new type of key since 7.0.
        var oldestKernel = hasNewKeys ? new Version(7, 0) : new Version(5, 11);
        var isKernelOld = Environment.OSVersion.Version < oldestKernel;
        (bool IsNeeded, string Program, string[] Packages)[] tools =
        [
            (true, "mkfs.xfs", ["xfsprogs"]),
            (
                isKernelOld || !HasModule("rbd", "drivers/block"),
                "qemu-storage-daemon",
                ["qemu-system-common", "qemu-utils", "qemu-block-extra"]
            ),
            (isKernelOld || !HasModule("ceph", "fs/ceph"), "ceph-fuse", ["ceph-fuse"]),
        ];
        return
        [
            .. tools.Where(t => t.IsNeeded && EngineChoice.FindOnPath(t.Program) is null).SelectMany(t => t.Packages),
        ];

        static bool HasModule(string name, string folder)
        {
            var modules = $"/lib/modules/{File.ReadAllText("/proc/sys/kernel/osrelease").Trim()}/kernel/{folder}";
            return Directory.Exists($"/sys/module/{name}")
                || (Directory.Exists(modules) && Directory.GetFiles(modules, $"{name}.ko*").Length > 0);
        }
    }

    /// <summary>Runs a program and returns its output.</summary>
    /// <exception cref="PhaseException">It failed.</exception>
    public static async Task<string> RunAsync(string program, string[] arguments, CancellationToken cancellationToken)
    {
        var process = new ChildProcess(EngineChoice.FindOnPath(program) ?? program, arguments, TimeSpan.FromMinutes(5));
        foreach (var variable in Overrides)
        {
            process.Environment[variable] = null;
        }

        var result = await process.RunAsync(cancellationToken);
        return result.Succeeded ? result.Output : throw new PhaseException($"{program} failed: {result.LastErrorLine}");
    }

    /// <summary>The installed version, or null. Runs a program only after the package has changed.</summary>
    public async Task<string?> VersionAsync(CancellationToken cancellationToken)
    {
        if (EngineChoice.FindOnPath("rbd") is not { } program)
        {
            return null;
        }

        var modified = File.GetLastWriteTimeUtc(program);
        if (_known.Modified != modified || _known.Version is null)
        {
            var result = await new ChildProcess(program, ["--version"], TimeSpan.FromMinutes(1)).RunAsync(
                cancellationToken
            );
            _known = (modified, result.Output.Split(' ', '-') is ["ceph", "version", var version, ..] ? version : null);
        }

        return _known.Version;
    }
}
