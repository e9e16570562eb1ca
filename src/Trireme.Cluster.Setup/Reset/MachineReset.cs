using System.Globalization;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Ceph.Mounts;
using Trireme.Client;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Fencing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Pki;
using Trireme.Cluster.StorageSetup;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Networking;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Mounts;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Reset;

/// <summary>
/// Takes a machine out of its cluster and removes every trace: (1) its store member and node leave the cluster, (2) the supervisor and its components end,
/// (3) containers end, (4) mounts, pod network namespaces, rules and control groups go, (5) the data directory goes.
/// </summary>
/// <remarks>
/// Nothing is touched before the first step is done: a member whose data is gone counts on, and may cost the others their quorum. Every other step is best
/// effort and may be repeated: a machine that is half gone is removed by running it again.
/// </remarks>
public sealed class MachineReset(MachineDirectory directory, ILoggerFactory loggerFactory, TimeProvider time, Action<string> say)
{
    private static readonly TimeSpan s_nodePatience = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_stopPatience = TimeSpan.FromSeconds(60);

    // Of the proxy's rules, pod network and routes (which bear its mark); a machine has one of each.
    private static readonly string[][] s_network =
    [
        ["nft", "delete", "table", "ip", "trireme-proxy"], ["nft", "delete", "table", "arp", NeighbourRules.Table], ["nft", "delete", "table", "ip", StorePortRules.Table],
        ["nft", "delete", "table", "ip", PeerDetours.Table], ["nft", "delete", "table", "ip", "trireme-dns"], ["ip", "route", "del", "local", $"{ClusterDefaults.NodeLocalDns}", "dev", "lo"],
        ["nft", "delete", "table", "inet", LoadBalancers.FilterTable], ["ip", "route", "flush", "table", LoadBalancers.RouteTable], ["ip", "-6", "route", "flush", "table", LoadBalancers.RouteTable],
        ["nft", "delete", "table", "inet", "trireme-policy"], ["nft", "delete", "table", "bridge", "trireme-policy"], ["nft", "delete", "table", "inet", "trireme-repair"],
        ["ip", "link", "delete", "cni0"], ["ip", "route", "flush", "proto", "84"],
        ["nft", "delete", "table", "ip6", "trireme-proxy"], ["nft", "delete", "table", "ip6", StorePortRules.Table], ["nft", "delete", "table", "ip6", "trireme-dns"],
        ["ip", "route", "del", "local", $"{ClusterDefaults.NodeLocalDnsIPv6}", "dev", "lo"], ["ip", "-6", "route", "flush", "proto", "84"],
        ["ip", "link", "delete", "trireme-vxlan"], ["ip", "link", "delete", "trireme-wg"], ["nft", "delete", "table", "inet", "trireme-overlay"],
        ["nft", "delete", "table", "inet", PublicPortRules.Table], ["nft", "delete", "table", "inet", "trireme-sides"],
    ];

    private readonly ILogger _logger = loggerFactory.CreateLogger("Reset");

    /// <param name="keepMembership">Leaves the cluster's records alone, for a cluster that is gone as a whole.</param>
    /// <param name="cancellationToken">Stops between two steps.</param>
    /// <exception cref="PhaseException">There is no machine in the directory, or the cluster cannot let it go; nothing was touched.</exception>
    public async Task RunAsync(bool keepMembership, CancellationToken cancellationToken)
    {
        EnsureMachine(directory);

        // A join that is stuck must not prevent a reset, which stops it.
        using var leaving = keepMembership ? null : await MembershipLock.AcquireForLeaveAsync(directory, time, cancellationToken);
        MachineConfig? config = null;
        try
        {
            config = MachineConfig.TryLoad(directory);
        }
        catch (ConfigurationException e)
        {
            say($"{e.Message}: resetting the machine without removing it from the cluster");
        }

        if (!keepMembership && StorageLifeCycle.HoldsData(directory))
        {
            await LeaveStorageAsync(config, cancellationToken);
        }

        if (config is { HoldsStore: true, EtcdMember.Length: > 0 } && !keepMembership)
        {
            if (await IsAloneAsync(config, cancellationToken))
            {
                say("this is the only etcd member: resetting it deletes the cluster");
            }
            else
            {
                await LeaveAsync(config, cancellationToken);
            }
        }
        else if (config is { IsServer: true } && MemberlessServer.Word(config) is not null && !keepMembership)
        {
            await DeleteNodeAsync(config, cancellationToken);
        }
        else if (config is { Role: MachineRole.Worker } && !keepMembership)
        {
            // A node may not delete itself: its identity is bound to what runs on it.
            say($"the cluster still lists Node {config.Name}: remove it with 'kubectl delete node {config.Name}'");
        }

        var shims = Shims();
        var namespaces = PodNamespaces(shims);
        await StopSupervisorAsync(cancellationToken);
        await RemoveServiceAsync(cancellationToken);
        leaving?.Dispose();
        using var held = StorageLifeCycle.IsUsed(directory) ? await LockOutSupervisorAsync(cancellationToken) : null;
        foreach (var shim in shims)
        {
            KillTree(shim);
        }

        await VolumeCleanup.RunAsync(MountPoints.RealPath(directory.Kubelet), CephComponents.VolumeSync, time, cancellationToken);
        foreach (var file in namespaces)
        {
            await RunAsync(["ip", "netns", "delete", Path.GetFileName(file)], cancellationToken);
        }

        foreach (var command in s_network)
        {
            await RunAsync(command, cancellationToken);
        }

        if (config?.VirtualIP is { } virtualIP)
        {
            await RunAsync(["ip", "addr", "del", virtualIP.ToString(), "dev", "lo"], cancellationToken);
        }

        await UnmountAsync(cancellationToken);
        RemoveControlGroups();
        RemoveLogs();
        RemoveLeftovers();
        new StandardPaths(directory).Unlink();
        if (Directory.Exists(directory.Root))
        {
            await RemoveDirectoryAsync(cancellationToken);
            say($"removed {directory.Root}");
        }
    }

    /// <summary>Checks that the directory holds a machine.</summary>
    /// <exception cref="PhaseException">It does not: a mistyped one must not cost the host its network rules.</exception>
    public static void EnsureMachine(MachineDirectory directory)
    {
        if (!File.Exists(directory.MachineId) && !File.Exists(directory.Config))
        {
            throw new PhaseException(Directory.Exists(directory.Root)
                ? $"{directory.Root} is not a Trireme data directory and was not changed: check --data-dir"
                : $"{directory.Root} does not exist, so there is nothing to reset: pass --data-dir if the data directory is elsewhere");
        }
    }

    private async Task LeaveStorageAsync(MachineConfig? config, CancellationToken cancellationToken)
    {
        try
        {
            if (config is not { IsServer: true })
            {
                // A worker has no credentials for it.
                throw new PhaseException($"Run 'trireme storage remove {config?.Name ?? "NODE"}' on a server first");
            }

            // A copy must not be given up for a reset that etcd then refuses.
            using var context = new PhaseContext(directory, config, loggerFactory, time);
            var removal = new DisruptionRequest(DisruptionKind.Remove, MachineRecord.Of(directory, config), "trireme reset");
            if (config.HoldsStore && await PreviewAsync(context, removal, cancellationToken) is { Decision: Decision.Wait } verdict)
            {
                throw new PhaseException($"It cannot leave etcd now: {verdict.Message}");
            }

            using var client = context.CreateClient(context.ServerUrls(), ServerCertificates.Admin);
            await new StorageLifeCycle(client, time, say).LeaveAsync(config.Name, cancellationToken);
        }
        catch (Exception e) when (e is CryptographicException || ExpectedFailure.Is(e))
        {
            throw new PhaseException($"This machine is still part of replicated storage. {e.Message.TrimEnd('.')}. To delete the whole cluster and its volumes, pass --keep-membership", e);
        }
    }

    private static Task<Verdict> PreviewAsync(PhaseContext context, DisruptionRequest request, CancellationToken cancellationToken) =>
        context.Readiness.ReadAsync(stop => context.Gate().PreviewAsync(request, stop), verdict => verdict.Decision == Decision.Wait ? verdict.Message : null, cancellationToken);

    // A store that was never finished has nobody to tell. Of one that exists only the store itself knows who is in it: what was noted down may be older than the last join.
    private async Task<bool> IsAloneAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        if (!config.CreatedCluster || !config.EtcdJoinsExisting)
        {
            return config.CreatedCluster;
        }

        try
        {
            using var members = EtcdMembers.Connect(directory, config.AdvertiseAddress, time);
            return await members.ListAsKnownAsync(cancellationToken) is { Count: 1 };
        }
        catch (Exception e) when (e is MembershipException or IOException or CryptographicException)
        {
            _logger.LogDebug("Failed to list etcd members: {Reason}", e.Message);
            return false;
        }
    }

    private async Task LeaveAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        try
        {
            using var members = EtcdMembers.Connect(directory, config.AdvertiseAddress, time);
            await LeaveAsync(members, config, cancellationToken);
        }
        catch (Exception e) when (e is PhaseException or IOException or CryptographicException)
        {
            throw new PhaseException($"This machine is still a member of its cluster. {e.Message}, or pass --keep-membership if the cluster no longer exists or had no other server", e);
        }
    }

    /// <summary>Takes the machine out of the cluster.</summary>
    /// <exception cref="PhaseException">The cluster cannot let it go; it is a part of it as before.</exception>
    private async Task LeaveAsync(IEtcdMembers members, MachineConfig config, CancellationToken cancellationToken)
    {
        var machine = MachineRecord.Of(directory, config);
        var gate = DisruptionGate.Of(directory, config, time, _logger);
        var left = await new MemberRemoval(gate.Guard(members, "trireme reset"), time, _logger).RunAsync(machine, say, cancellationToken);
        if (left.Any(machine.Owns))
        {
            say("this is the last etcd member: resetting it deletes the cluster");
            return;
        }

        say($"left the etcd cluster, which now has {left.Count} members");
        if (config.IsNode)
        {
            await DeleteNodeAsync(config, cancellationToken);
        }
    }

    private async Task DeleteNodeAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        await StopKubeletAsync(cancellationToken);
        using var timeout = new CancellationTokenSource(s_nodePatience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            // The own API server comes last: its nearest store member is the one that has just left.
            using var context = new PhaseContext(directory, config, loggerFactory, time);
            var own = MachineConfig.ApiServerUrl(config.AdvertiseAddress);
            using var client = context.CreateClient([.. context.ServerUrls().OrderBy(u => u == own)], ServerCertificates.Admin);
            await client.DeleteAsync<Api.Models.Core.V1.Node>(null, config.Name, null, either.Token);

            // It goes with the Node, which a machine that never came so far does not have.
            await new NodeNames(client).ReleaseAsync(NodeNames.RecordOf(config.Name), either.Token);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested && (e is OperationCanceledException || ExpectedFailure.Is(e)))
        {
            say($"the cluster still lists Node {config.Name} ({e.Message}): remove it with 'kubectl delete node {config.Name}'");
        }
    }

    // It would register the deleted Node again. The rest stays up, because this may be the only API server.
    private async Task StopKubeletAsync(CancellationToken cancellationToken)
    {
        try
        {
            var stop = new SupervisorClient(directory).SendAsync(new SupervisorRequest("stop", MachineComponents.Kubelet), cancellationToken);
            await stop.WaitAsync(s_stopPatience, time, cancellationToken);
        }
        catch (Exception e) when (e is SupervisorUnavailableException or TimeoutException)
        {
            _logger.LogDebug("The supervisor failed to stop the kubelet: {Error}", e.Message);
        }

        if (ProcessLauncher.Recall(directory.PidFileOf(MachineComponents.Kubelet)) is not null)
        {
            await StopSupervisorAsync(cancellationToken);
        }
    }

    private void RemoveLeftovers()
    {
        var paths = RuntimeLeftovers.Find(directory.ContainerdState, directory.ContainerdSocket);
        paths.AddRange(Directory.Exists(directory.Kubelet)
            ? ["/run/trireme-dns/resolv.conf", "/run/trireme-dns", "/run/systemd/logind.conf.d/99-kubelet.conf", "/run/systemd/logind.conf.d/zz-kubelet.conf", VolumeUdevRules.Path]
            : []);
        paths.AddRange(new[] { directory.PodLogs, directory.ContainerLogs }.Where(logs => Directory.Exists(logs) && !Directory.EnumerateFileSystemEntries(logs).Any()));
        foreach (var path in paths.Where(p => Path.Exists(p) && !MountPoints.IsMountPoint(p)))
        {
            try
            {
                if (Directory.Exists(path))
                {
                    MountPoints.DeleteDirectory(path);
                }
                else
                {
                    File.Delete(path);
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                say($"failed to remove {path}: {e.Message}");
            }
        }
    }

    private async Task StopSupervisorAsync(CancellationToken cancellationToken)
    {
        if (ProcessLauncher.Recall(directory.PidFileOf("supervisor")) is { } supervisor && supervisor.Send(Signal.Terminate))
        {
            supervisor.Send(Signal.Continue);
            await Task.WhenAny(supervisor.WaitForExitAsync(), Task.Delay(s_stopPatience, time, cancellationToken));
            supervisor.Send(Signal.Kill);
            say("stopped the supervisor and its components");
        }

        // Never SIGKILL: the guard must kill its pods and disarm the watchdog, or the machine resets.
        if (ProcessLauncher.Recall(directory.PidFileOf(GuardHost.Name)) is { } guard && guard.Send(Signal.Terminate))
        {
            await Task.WhenAny(guard.WaitForExitAsync(), Task.Delay(s_stopPatience, time, cancellationToken));
        }

        // Those that a supervisor left behind when it was killed.
        foreach (var name in MachineComponents.Order.Concat(CephComponents.Names(directory)).Reverse())
        {
            if (ProcessLauncher.Recall(directory.PidFileOf(name)) is { } orphan)
            {
                orphan.Send(Signal.Kill);
                await orphan.WaitForExitAsync().WaitAsync(cancellationToken);
            }
        }
    }

    // Releasing volumes takes a while. A supervisor that another init system restarts would mount them again.
    private async Task<SupervisorLock> LockOutSupervisorAsync(CancellationToken cancellationToken)
    {
        for (var attempt = 0; attempt < 10; attempt++)
        {
            var held = SupervisorLock.TryTake(directory);
            await Task.Delay(TimeSpan.FromMilliseconds(200), time, cancellationToken);
            await StopSupervisorAsync(cancellationToken);
            if (held is not null)
            {
                return held;
            }
        }

        throw new PhaseException("The supervisor keeps being restarted: disable the service that starts it, and run this again");
    }

    private async Task RemoveServiceAsync(CancellationToken cancellationToken)
    {
        var service = new SystemService(directory);
        if (!SystemService.IsPossible || !service.IsInstalled)
        {
            return;
        }

        try
        {
            await service.RemoveAsync(cancellationToken);
        }
        catch (Exception e) when (e is PhaseException or IOException or UnauthorizedAccessException)
        {
            say($"failed to remove {service.Name} ({e.Message}): run 'systemctl disable {service.Name}' to keep it from starting");
        }
    }

    // One process per pod stands between containerd and its containers; it names our socket.
    private List<int> Shims() =>
    [
        .. Processes().Where(pid =>
        {
            var command = Read($"/proc/{pid}/cmdline");
            return command.Contains("containerd-shim", StringComparison.Ordinal) && command.Contains(directory.ContainerdSocket + '\0', StringComparison.Ordinal);
        }),
    ];

    private static List<string> PodNamespaces(List<int> shims)
    {
        const string Folder = "/run/netns";
        if (!Directory.Exists(Folder))
        {
            return [];
        }

        var ours = shims.SelectMany(Descendants)
            .Select(pid => new FileInfo($"/proc/{pid}/ns/net").LinkTarget)
            .OfType<string>()
            .ToHashSet(StringComparer.Ordinal);
        var own = new FileInfo("/proc/self/ns/net").LinkTarget;
        return [.. Directory.EnumerateFiles(Folder, "cni-*").Where(f => ours.Any(o => o != own && IsNamespace(f, o)))];
    }

    // The file is a mount of the namespace: the inode is its number, as in net:[4026531840].
    private static bool IsNamespace(string file, string link)
    {
        foreach (var line in File.ReadLines("/proc/self/mountinfo"))
        {
            var fields = line.Split(' ');
            if (fields[4] == file && fields[3] == link)
            {
                return true;
            }
        }

        return false;
    }

    private static void KillTree(int pid)
    {
        foreach (var child in Descendants(pid).Append(pid))
        {
            LinuxProcess.Find(child)?.Send(Signal.Kill);
        }
    }

    private static IEnumerable<int> Descendants(int pid)
    {
        foreach (var child in Read($"/proc/{pid}/task/{pid}/children").Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            var number = int.Parse(child, CultureInfo.InvariantCulture);
            yield return number;
            foreach (var descendant in Descendants(number))
            {
                yield return descendant;
            }
        }
    }

    private async Task UnmountAsync(CancellationToken cancellationToken)
    {
        var root = MountPoints.RealPath(directory.Root);
        foreach (var mount in MountPoints.Below(root).Concat(MountPoints.Below(MountPoints.RealPath(directory.ContainerdState))).Where(m => m != root))
        {
            await RunAsync(["umount", "--lazy", mount], cancellationToken);
        }
    }

    private static void RemoveControlGroups()
    {
        const string Root = "/sys/fs/cgroup";
        if (!Directory.Exists(Root))
        {
            return;
        }

        foreach (var group in Directory.EnumerateDirectories(Root).Prepend(Root).Select(d => Path.Combine(d, "kubepods")).Where(Directory.Exists))
        {
            foreach (var folder in Directory.EnumerateDirectories(group, "*", SearchOption.AllDirectories).OrderByDescending(d => d.Length).Append(group))
            {
                try
                {
                    Directory.Delete(folder);
                }
                catch (IOException)
                {
                    // A process is still in it, and is not ours to end.
                }
            }
        }
    }

    /// <summary>Logs that lie outside of the machine's directory, of its own pods only: somebody else may have some there.</summary>
    private void RemoveLogs()
    {
        var pods = Path.Combine(directory.Kubelet, "pods");
        if (directory.PodLogs.StartsWith(directory.Root + "/", StringComparison.Ordinal) || !Directory.Exists(directory.PodLogs) || !Directory.Exists(pods))
        {
            return;
        }

        foreach (var logs in Directory.EnumerateDirectories(pods).SelectMany(pod => Directory.EnumerateDirectories(directory.PodLogs, "*_" + Path.GetFileName(pod))).ToList())
        {
            MountPoints.DeleteDirectory(logs);
        }

        foreach (var link in Directory.Exists(directory.ContainerLogs) ? Directory.EnumerateFiles(directory.ContainerLogs) : [])
        {
            if (File.ResolveLinkTarget(link, returnFinalTarget: false) is { Exists: false })
            {
                File.Delete(link);
            }
        }
    }

    private async Task RemoveDirectoryAsync(CancellationToken cancellationToken)
    {
        var start = time.GetTimestamp();
        while (true)
        {
            try
            {
                RunDirectory.Remove(directory);
                if (Directory.Exists(directory.ContainerdState))
                {
                    MountPoints.DeleteDirectory(directory.ContainerdState);
                }

                // What tells that the directory is ours goes last, so that an interrupted removal can be taken up.
                foreach (var entry in Directory.EnumerateFileSystemEntries(directory.Root).Where(e => e != directory.MachineId).ToList())
                {
                    if (Directory.Exists(entry) && new FileInfo(entry).LinkTarget is null)
                    {
                        MountPoints.DeleteDirectory(entry);
                    }
                    else
                    {
                        File.Delete(entry);
                    }
                }

                File.Delete(directory.MachineId);
                if (!MountPoints.IsMountPoint(directory.Root))
                {
                    Directory.Delete(directory.Root);
                }

                return;
            }
            catch (IOException) when (time.GetElapsedTime(start) < TimeSpan.FromSeconds(5))
            {
                // A container that is being torn down still has its mount.
                await UnmountAsync(cancellationToken);
                await Task.Delay(TimeSpan.FromMilliseconds(100), time, cancellationToken);
            }
        }
    }

    private async Task RunAsync(string[] command, CancellationToken cancellationToken)
    {
        var result = await new ChildProcess(command[0], command[1..], TimeSpan.FromMinutes(2)).RunAsync(cancellationToken);
        _logger.LogDebug("{Command}: {Code} {Error}", string.Join(' ', command), result.ExitCode, result.Errors);
    }

    private static IEnumerable<int> Processes()
    {
        foreach (var folder in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(folder), NumberStyles.None, CultureInfo.InvariantCulture, out var pid))
            {
                yield return pid;
            }
        }
    }

    private static string Read(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return ""; // the process has ended meanwhile
        }
    }
}
