using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Preflight;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Phases;

/// <summary>Finds what would make a later phase fail, all of it at once, before anything is changed.</summary>
internal static partial class PreflightPhase
{
    private static readonly Version s_oldestKernel = new(5, 6);

    // The first that knows the option noswap of tmpfs, which the kubelet asks for.
    private static readonly Version s_keepsFromSwap = new(6, 4);

    private const string Etcd = "etcd";

    // Its package starts one, on the very ports.
    private const string EtcdService = "systemctl disable --now etcd";

    // sun_path of sockaddr_un without the zero at its end.
    private const int MaxSocketPath = 107;

    // etcd's own advice for a disk that holds it; a slower one works and makes every write slow.
    private static readonly TimeSpan s_slowDisk = TimeSpan.FromMilliseconds(10);

    public static Phase Create() => new("preflight", "this machine can run the components", Plan, RunAsync);

    private static IEnumerable<string> Plan(PhaseContext context)
    {
        var problems = Problems(context).ToList();
        return problems.Count == 0 ? ["run the preflight checks, and load the bridge and overlay kernel modules"] : problems.Select(p => $"stop: {p}");
    }

    private static async Task RunAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var lacking = await KernelFeatures.FindMissingAsync(context.Config, context.FindProgram, cancellationToken);
        var problems = Problems(context).Concat(lacking.Where(finding => finding.IsError).Select(finding => finding.ToString())).ToList();
        if (problems.Count > 0)
        {
            throw new PhaseException(string.Join("\n", problems));
        }

        if (HasSupervisor(context.Directory) && MachineConfig.TryLoad(context.Directory) is { } present && present.Role != context.Config.Role)
        {
            await ComponentPhases.BeforeRoleChangeAsync(context, cancellationToken);
        }

        foreach (var warning in lacking.Concat(await HostPreflight.HostWarningsAsync(context, cancellationToken)))
        {
            context.Say($"[preflight] {warning}");
        }

        // A machine that joins does this when it has learned the cluster's settings.
        if (context.Servers.Count == 0)
        {
            await WarnOfNetworkAsync(context, context.Config, cancellationToken);
        }

        if (!context.Provision().WillInstall)
        {
            foreach (var warning in context.Engines.Warnings(context.Provision().Needed))
            {
                context.Say($"[preflight] {warning}");
            }
        }

        if (context.Config.IsNode)
        {
            await KernelModules.LoadAsync(cancellationToken);
            if (KernelModules.Missing() is { } module)
            {
                context.Say($"[preflight] {module}");
            }
        }

        if (context.Config.HoldsStore)
        {
            var slowest = await Task.Run(() => StoreTiming.MeasureDisk(context.Directory, 50, context.Time)[^1], cancellationToken);
            var verdict = slowest > s_slowDisk ? ": this is slow for etcd and will delay every write" : "";
            context.Say(string.Create(CultureInfo.InvariantCulture, $"[preflight] disk fsync latency is {slowest.TotalMilliseconds:0.0} ms (slowest of 50 writes){verdict}"));
        }
    }

    /// <summary>Prints what a firewall or NetworkManager would break, with the fix.</summary>
    internal static async Task WarnOfNetworkAsync(PhaseContext context, MachineConfig config, CancellationToken cancellationToken)
    {
        foreach (var warning in await HostPreflight.NetworkWarningsAsync(context, config, cancellationToken))
        {
            context.Say($"[preflight] warning: {warning}");
        }
    }

    /// <summary>Everything that stands in the way, each with its remedy.</summary>
    internal static IEnumerable<string> Problems(PhaseContext context) => Errors(context).Select(error => error.ToString());

    /// <inheritdoc cref="Problems"/>
    internal static IEnumerable<PreflightFinding> Errors(PhaseContext context)
    {
        if (!Environment.IsPrivilegedProcess)
        {
            return [new(PreflightFinding.Host, true, "Setting up a machine requires root: run this command with sudo", [])];
        }

        PreflightFinding?[] errors =
        [
            HostClock.Unset(context.Time.GetUtcNow()),
            .. ResourceChecks.MissingControllers(context.Config, Cgroup.Root, "/"),
            new HostPackages(context.Config, context.FindProgram).Finding(),
            context.Config.IsNode && !File.Exists("/etc/hosts")
                ? new PreflightFinding(PreflightFinding.Host, true, "/etc/hosts is missing, so no pod can start", ["echo '127.0.0.1 localhost' > /etc/hosts"])
                : null,
            .. EngineProblems(context).Select(problem => new PreflightFinding(PreflightFinding.Engines, true, problem, [])),
            .. HostProblems(context).Concat(ResourceChecks.Problems(context.Config, MachineResources.Capacity()))
                .Select(problem => new PreflightFinding(PreflightFinding.Host, true, problem, [])),
        ];
        return errors.OfType<PreflightFinding>();
    }

    private static IEnumerable<string> EngineProblems(PhaseContext context)
    {
        if (context.Provision().Missing().ToList() is { Count: > 0 } engines)
        {
            yield return $"Missing: {string.Join(", ", engines.Select(e => e.Name))}. Run 'trireme engines install' (with --from DIR on an air-gapped machine)";
        }
    }

    private static IEnumerable<string> HostProblems(PhaseContext context)
    {
        var config = context.Config;
        if (!NodeName().IsMatch(config.Name) || config.Name.Length > 63)
        {
            yield return $"\"{config.Name}\" is not a valid node name: pass --name with only lowercase letters, digits, '-' and '.'";
        }

        foreach (var contradiction in config.Contradictions())
        {
            yield return $"Conflicting settings: {contradiction}";
        }

        // A machine that joins learns the ranges later.
        if (config.CreatedCluster && config.FamilyProblem(InterfaceAddress.All()) is { } families)
        {
            yield return families;
        }

        if (Environment.OSVersion.Version < s_oldestKernel)
        {
            yield return $"Linux {Environment.OSVersion.Version.ToString(2)} is too old: the kubelet needs openat2 (Linux {s_oldestKernel} or later) to confine pods to their volumes";
        }

        if (DataDirectoryProblem(context.Directory) is { } foreign)
        {
            yield return foreign;
        }

        if (TooLong(context.Directory) is { } tooLong)
        {
            yield return tooLong;
        }

        if (config.AdvertiseAddress.Equals(config.VirtualIP))
        {
            yield return $"--virtual-ip {config.VirtualIP} is this machine's own address: use an unused address in the same subnet";
        }

        if (config is { IsServer: true, VirtualIPProgram: { } program } && !(File.Exists(program) && File.GetUnixFileMode(program).HasFlag(UnixFileMode.UserExecute)))
        {
            yield return $"virtualIPProgram {program} is missing or not executable: install it on this server first";
        }

        if (!HasAddress(config.AdvertiseAddress))
        {
            yield return $"No network interface of this machine has the address {config.AdvertiseAddress}: set --advertise-address to a local address";
        }
        else
        {
            // A machine that runs uses its ports itself; a worker that becomes a server needs more.
            var own = !HasSupervisor(context.Directory) ? [] : WantedPorts(config with { Role = MachineConfig.TryLoad(context.Directory)?.Role ?? config.Role });
            foreach (var port in WantedPorts(config).Except(own))
            {
                if (IsUsed(port))
                {
                    yield return $"Port {port.Number} on {port.Address}, which {port.What} needs, is in use: find the process with 'ss -ltnp sport = "
                        + $":{port.Number}'{(port.What == Etcd ? $"; if it is Debian's etcd service, run: {EtcdService}" : "")}";
                }
            }
        }
    }

    /// <summary>What may be meant so, and more often is a mistake.</summary>
    /// <param name="config">The machine's.</param>
    /// <param name="present">The addresses that it has.</param>
    /// <param name="kernel">Its version of Linux.</param>
    /// <param name="swaps">The lines of <c>/proc/swaps</c>.</param>
    internal static IEnumerable<string> Warnings(MachineConfig config, IReadOnlyList<InterfaceAddress> present, Version kernel, IEnumerable<string> swaps)
    {
        // No refusal: a link may carry a second network in which the machines have no address, and some hosters give each a /32.
        if (config.SpeaksVrrp && !config.HasVirtualIPOnLink(present))
        {
            yield return $"the virtual IP {config.VirtualIP} is outside the subnets of the interface with {config.AdvertiseAddress}, so it is "
                + "unreachable unless routed to that link. To change it, run 'trireme reset' and start again with another --virtual-ip";
        }

        if (config is { IsServer: true, VirtualIPProgram: not null, VirtualIP: not null, VirtualIPIsRouted: false })
        {
            yield return "virtualIPProgram is not used, because virtualIPMode is not routed";
        }

        var own = present.FirstOrDefault(a => a.Address.Equals(config.AdvertiseAddress));
        var inside = present.FirstOrDefault(a => !a.IsPublic && a.Address.AddressFamily == own?.Address.AddressFamily && a.Device != own.Device && IsNetworkCard(a.Device));
        if (own is { IsPublic: true } && inside is not null)
        {
            yield return $"the cluster uses the public address {own.Address}, although {inside.Device} has a private one. "
                + $"If the other machines share that network, set advertiseAddress to {inside.Address} before setup";
        }

        // The first line is a heading; zram is memory.
        if (config.IsNode && kernel < s_keepsFromSwap && swaps.Skip(1).Any(line => !line.StartsWith("/dev/zram", StringComparison.Ordinal)))
        {
            yield return $"swap is on, and Linux before {s_keepsFromSwap} may write mounted Secrets to it: run 'swapoff -a' and remove it from /etc/fstab, or encrypt it";
        }
    }

    /// <summary>The programs that a machine with these settings lacks, with the remedy; null when it has all.</summary>
    internal static string? MissingPackages(MachineConfig config, Func<string, string?> find) => new HostPackages(config, find).Finding()?.Message;

    /// <summary>What an earlier try leaves that was killed before the machine had its identity, and what a new disk brings.</summary>
    private static bool IsTrace(MachineDirectory directory, string entry) =>
        Path.GetFileName(entry) is StoreTiming.DiskProbe or "lost+found" || entry.StartsWith(directory.MachineId + ".", StringComparison.Ordinal);

    internal static string? DataDirectoryProblem(MachineDirectory directory)
    {
        if (!Directory.Exists(directory.Root) || File.Exists(directory.MachineId) || File.Exists(directory.Config))
        {
            return null;
        }

        return Directory.EnumerateFileSystemEntries(directory.Root).FirstOrDefault(e => !IsTrace(directory, e)) is { } entry
            ? $"{directory.Root} is not empty and is not a Trireme data directory (it contains {Path.GetFileName(entry)}): empty it or use another --data-dir"
            : null;
    }

    // Not the bridges of pods, Docker or libvirt, and no tunnel.
    private static bool IsNetworkCard(string device) => device is ['e', 'n' or 't', ..] or ['b', 'o', 'n', 'd', ..] or ['v', 'l', 'a', 'n', ..];

    private static bool HasAddress(IPAddress address) => NetworkDevice.AllAddresses().Exists(a => a.Address.Equals(address));

    private static bool HasSupervisor(MachineDirectory directory) => ProcessLauncher.Recall(directory.PidFileOf("supervisor")) is not null;

    /// <summary>A port that a component listens on.</summary>
    internal readonly record struct WantedPort(IPAddress Address, int Number, string What);

    /// <summary>Every port that the components of a machine listen on.</summary>
    internal static IEnumerable<WantedPort> WantedPorts(MachineConfig config)
    {
        if (config.IsServer)
        {
            yield return new(config.AdvertiseAddress, Ports.ApiServer, "the API server");
            yield return new(IPAddress.Loopback, Ports.ApiServer, "the API server");
            if (config.VirtualIP is { } virtualIP)
            {
                yield return new(virtualIP, Ports.ApiServer, "the API balancer");
            }

            yield return new(IPAddress.Loopback, Ports.ControllerManager, "the controller manager");
            yield return new(IPAddress.Loopback, Ports.Scheduler, "the scheduler");
        }

        if (config.HoldsStore)
        {
            yield return new(config.AdvertiseAddress, Ports.EtcdClient, Etcd);
            yield return new(IPAddress.Loopback, Ports.EtcdClient, Etcd);
            yield return new(config.AdvertiseAddress, Ports.EtcdPeer, Etcd);
            yield return new(IPAddress.Loopback, Ports.EtcdMetrics, Etcd);
        }

        if (!config.IsNode)
        {
            yield break;
        }

        yield return new(IPAddress.Loopback, Ports.Balancer, "the API balancer");
        yield return new(IPAddress.Any, Ports.Kubelet, "the kubelet");
        yield return new(IPAddress.Loopback, Ports.KubeletHealthz, "the kubelet");
        yield return new(IPAddress.Loopback, config.ProxyHealthPort, "the proxy");
        yield return new(IPAddress.Loopback, Ports.ContainerdMetrics, "containerd");
    }

    /// <summary>Whether somebody listens there. The address may be one that the machine does not have yet.</summary>
    internal static bool IsUsed(WantedPort port)
    {
        using var socket = new Socket(port.Address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
        SocketOptions.AllowForeignAddress(socket);
        try
        {
            socket.Bind(new IPEndPoint(port.Address, port.Number));
            socket.Listen();
            return false;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return true;
        }
    }

    /// <summary>Sockets have short names in the kernel; the longest of a machine's must fit.</summary>
    internal static string? TooLong(MachineDirectory directory)
    {
        var longest = new[] { directory.SupervisorSocket, directory.ContainerdSocket + ".ttrpc" }.MaxBy(Encoding.UTF8.GetByteCount)!;
        return Encoding.UTF8.GetByteCount(longest) is var length && length > MaxSocketPath
            ? $"--data-dir {directory.Root} is too long by {length - MaxSocketPath} characters for Unix socket paths: use a shorter path"
            : null;
    }

    [GeneratedRegex(@"\A[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\z")]
    private static partial Regex NodeName();
}
