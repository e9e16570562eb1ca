using System.Globalization;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Cgroups;

/// <summary>Cgroups by their file system, version 1 (one tree per controller) and 2 (one tree), cgroupfs driver.</summary>
/// <remarks>
/// The runtime makes the containers' cgroups below ours and leaves ours behind when a sandbox is removed: they are removed here, deepest first.
/// On version 1 a child's cpu quota must not exceed its parent's, so the pod is set up before its containers.
/// </remarks>
internal sealed partial class CgroupManager : ICgroupManager
{
    private const string Kubepods = "kubepods";
    private const string Burstable = "burstable";
    private const string BestEffort = "besteffort";
    private static readonly string[] s_controllers = ["cpu", "memory", "pids", "hugetlb"];

    private readonly string _mount;
    // A killed process is gone within this, unless it waits for a disk.
    private static readonly TimeSpan s_dying = TimeSpan.FromMilliseconds(200);

    private readonly string _parent;
    private readonly bool _unified;
    private readonly int _podMaxPids;
    private readonly ILogger _logger;

    /// <param name="cgroupRoot">Cgroup under which <c>kubepods</c> is made; empty for the root.</param>
    /// <param name="logger">Tells of limits that the kernel refused.</param>
    /// <param name="podMaxPids">Processes and threads that a pod may have at a time; 0 for any number.</param>
    /// <param name="mount">Where the hierarchies are mounted.</param>
    public CgroupManager(string cgroupRoot, ILogger<CgroupManager> logger, int podMaxPids = 0, string mount = "/sys/fs/cgroup")
    {
        (_mount, _logger, _podMaxPids) = (mount, logger, podMaxPids);
        _parent = Path.Combine("/", cgroupRoot.Trim('/'), Kubepods);
        _unified = File.Exists(Path.Combine(mount, "cgroup.controllers"));
    }

    public HugePages? HugePages { get; init; }

    public string PodCgroup(Pod pod) => PodResources.QosClass(pod.Spec) switch
    {
        PodQOSClass.Guaranteed => $"{_parent}/pod{pod.Uid()}",
        PodQOSClass.Burstable => $"{_parent}/{Burstable}/pod{pod.Uid()}",
        _ => $"{_parent}/{BestEffort}/pod{pod.Uid()}",
    };

    public void EnsurePod(Pod pod, bool onlyGrow = false)
    {
        Ensure(PodCgroup(pod), PodQos.CgroupOf(pod), onlyGrow);
        HugePages?.Limit(pod, PodCgroup(pod));
        if (_podMaxPids > 0)
        {
            Set((_unified ? "" : "pids") + PodCgroup(pod), "pids.max", _podMaxPids);
        }
        else if (Find(pod.Uid()) is { PidLimit: 0 } fenced)
        {
            // Set by the fencing guard when it killed the pod.
            TryWrite(fenced.FileOf("pids", "max"), "max");
        }
    }

    public bool TryRemovePod(string podUid)
    {
        var gone = true;
        foreach (var hierarchy in Hierarchies())
        {
            foreach (var candidate in Candidates(podUid))
            {
                var directory = hierarchy + candidate;
                gone &= !Directory.Exists(directory) || RemoveTree(directory) || (KillIn(directory) && SpinWait.SpinUntil(() => RemoveTree(directory), s_dying));
            }
        }

        return gone;
    }

    public IReadOnlyCollection<string> ListPods()
    {
        var uids = new HashSet<string>(StringComparer.Ordinal);
        foreach (var hierarchy in Hierarchies())
        {
            foreach (var parent in (ReadOnlySpan<string>)[_parent, $"{_parent}/{Burstable}", $"{_parent}/{BestEffort}"])
            {
                if (Directory.Exists(hierarchy + parent))
                {
                    uids.UnionWith(Directory.EnumerateDirectories(hierarchy + parent, "pod*").Select(d => Path.GetFileName(d)["pod".Length..]));
                }
            }
        }

        return uids;
    }

    public long? MemoryWorkingSet(string podUid)
    {
        var root = _unified ? _mount : Path.Combine(_mount, "memory");
        foreach (var candidate in Candidates(podUid))
        {
            var directory = root + candidate;
            try
            {
                var file = Path.Combine(directory, _unified ? "memory.current" : "memory.usage_in_bytes");
                var usage = long.Parse(File.ReadAllText(file), CultureInfo.InvariantCulture);
                var key = _unified ? "inactive_file " : "total_inactive_file ";
                var inactive = File.ReadLines(Path.Combine(directory, "memory.stat")).FirstOrDefault(l => l.StartsWith(key, StringComparison.Ordinal));
                return Math.Max(0, usage - (inactive is null ? 0 : long.Parse(inactive[key.Length..], CultureInfo.InvariantCulture)));
            }
            catch (Exception e) when (e is IOException or FormatException)
            {
                // Not in this class, or gone since.
            }
        }

        return null;
    }

    public long? Processes(string podUid) =>
        Candidates(podUid).Select(name => (AllPods with { Name = name }).Pids).FirstOrDefault(count => count is not null);

    public List<int> ProcessesOf(string podUid) => Find(podUid) is { } cgroup ? ProcessesIn(cgroup.DirectoryOf("pids")) : [];

    public IReadOnlyDictionary<string, long> ContainerCounts(string podUid, string containerId)
    {
        var counts = new Dictionary<string, long>(StringComparer.Ordinal);
        var files = Candidates(podUid).SelectMany(pod => new[] { "cpu", "memory" }.Select(c => $"{_mount}/{(_unified ? "" : c)}{pod}/{containerId}/{c}.stat"));
        try
        {
            foreach (var line in files.Where(File.Exists).SelectMany(File.ReadLines))
            {
                if (line.Split(' ') is [var name, var text] && long.TryParse(text, CultureInfo.InvariantCulture, out var count))
                {
                    counts[name] = count;
                }
            }
        }
        catch (IOException)
        {
            // Gone since.
        }

        return counts;
    }

    public string? DirectoryOf(string podUid, string containerId, string controller) =>
        Candidates(podUid).Select(pod => $"{_mount}/{(_unified ? "" : controller)}{pod}/{containerId}").FirstOrDefault(Directory.Exists);

    public TimeSpan? CpuTime(string podUid) => Candidates(podUid).Select(c => CpuTimeOf(_mount, c)).FirstOrDefault(t => t is not null);

    /// <summary>Processor time that everything in a cgroup has used; null when there is no such cgroup.</summary>
    /// <param name="mount">Where the hierarchies are mounted.</param>
    /// <param name="cgroup">Path below it, with a slash in front; empty for all that this machine runs.</param>
    public static TimeSpan? CpuTimeOf(string mount, string cgroup)
    {
        const string key = "usage_usec ";
        try
        {
            if (!File.Exists(Path.Combine(mount, "cgroup.controllers")))
            {
                return new TimeSpan(long.Parse(File.ReadAllText($"{mount}/cpuacct{cgroup}/cpuacct.usage"), CultureInfo.InvariantCulture) / TimeSpan.NanosecondsPerTick);
            }

            var line = File.ReadLines($"{mount}{cgroup}/cpu.stat").FirstOrDefault(l => l.StartsWith(key, StringComparison.Ordinal));
            return line is null ? null : TimeSpan.FromMicroseconds(long.Parse(line[key.Length..], CultureInfo.InvariantCulture));
        }
        catch (Exception e) when (e is IOException or FormatException or UnauthorizedAccessException)
        {
            // Not in this class, or gone since.
            return null;
        }
    }

    /// <summary>Whether a version 1 hierarchy is mounted. systemd leaves an empty directory for one that it could not mount.</summary>
    public static bool IsMounted(string mount, string controller) => File.Exists(Path.Combine(mount, controller, "tasks"));

    private string[] Candidates(string podUid) =>
        [$"{_parent}/pod{podUid}", $"{_parent}/{Burstable}/pod{podUid}", $"{_parent}/{BestEffort}/pod{podUid}"];

    private IEnumerable<string> Hierarchies() => _unified
        ? [_mount]
        : Directory.EnumerateDirectories(_mount).Where(d => Directory.Exists(d + _parent));

    private void Ensure(string cgroup, CgroupResources resources, bool onlyGrow = false)
    {
        if (_unified)
        {
            EnsureUnified(cgroup, resources, onlyGrow);
            return;
        }

        foreach (var controller in s_controllers)
        {
            if (IsMounted(_mount, controller))
            {
                Directory.CreateDirectory(Path.Combine(_mount, controller) + cgroup);
            }
        }

        Set("cpu" + cgroup, "cpu.shares", resources.CpuShares, onlyGrow);
        if (resources.CpuQuota > 0)
        {
            Set("cpu" + cgroup, "cpu.cfs_period_us", PodQos.CpuPeriod);
            Set("cpu" + cgroup, "cpu.cfs_quota_us", resources.CpuQuota, onlyGrow);
        }

        if (resources.MemoryLimit > 0)
        {
            Set("memory" + cgroup, "memory.limit_in_bytes", resources.MemoryLimit, onlyGrow);
        }
    }

    private void EnsureUnified(string cgroup, CgroupResources resources, bool onlyGrow)
    {
        // Controllers must be handed down level by level.
        var path = _mount;
        foreach (var part in cgroup.Split('/', StringSplitOptions.RemoveEmptyEntries))
        {
            foreach (var controller in s_controllers)
            {
                // One that the machine does not have must not keep the others from being handed down.
                TryWrite(Path.Combine(path, "cgroup.subtree_control"), "+" + controller);
            }

            path = Path.Combine(path, part);
            Directory.CreateDirectory(path);
        }

        var weight = 1 + ((Math.Clamp(resources.CpuShares, 2, 262_144) - 2) * 9999 / 262_142);
        Write(Path.Combine(path, "cpu.weight"), weight, onlyGrow);
        if (resources.CpuQuota > 0)
        {
            Write(Path.Combine(path, "cpu.max"), resources.CpuQuota, onlyGrow, $" {PodQos.CpuPeriod}");
        }

        if (resources.MemoryLimit > 0)
        {
            Write(Path.Combine(path, "memory.max"), resources.MemoryLimit, onlyGrow);
        }
    }

    private void Set(string cgroup, string file, long value, bool onlyGrow = false)
    {
        var path = Path.Combine(_mount, cgroup.TrimStart('/'), file);
        if (File.Exists(path))
        {
            Write(path, value, onlyGrow);
        }
    }

    private void Write(string path, long value, bool onlyGrow, string rest = "")
    {
        if (!onlyGrow || !IsAtLeast(path, value))
        {
            TryWrite(path, value.ToString(CultureInfo.InvariantCulture) + rest);
        }
    }

    /// <summary>Whether a setting is as large already, or without a limit: <c>max</c>, on version 1 a negative number.</summary>
    private static bool IsAtLeast(string path, long value) =>
        File.Exists(path) && (!long.TryParse(File.ReadAllText(path).Split(' ', '\n')[0], CultureInfo.InvariantCulture, out var now) || now < 0 || now >= value);

    private void TryWrite(string path, string value)
    {
        try
        {
            File.WriteAllText(path, value);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _logger.LogDebug("Failed to set cgroup setting {Path} to {Value}: {Error}", path, value, e.Message);
        }
    }

    /// <summary>Ends what is left in a cgroup of which the runtime knows nothing: a container's first process, if its pod was deleted in the moment of its start.</summary>
    /// <summary>The processes in a cgroup and below it.</summary>
    public static List<int> ProcessesIn(string directory)
    {
        try
        {
            // The kernel writes 0 for a process that it cannot name here, and killing 0 would end this process and all that its supervisor runs.
            return Directory.EnumerateFiles(directory, "cgroup.procs", SearchOption.AllDirectories).SelectMany(File.ReadLines)
                .Select(line => int.Parse(line, CultureInfo.InvariantCulture)).Where(id => id > 1).ToList();
        }
        catch (IOException)
        {
            // It has just gone; the caller comes again.
            return [];
        }
    }

    private static bool KillIn(string directory) => ProcessesIn(directory).FindAll(Os.Linux.TryKill).Count > 0;

    private static bool RemoveTree(string directory)
    {
        try
        {
            foreach (var child in Directory.EnumerateDirectories(directory))
            {
                RemoveTree(child);
            }

            // rmdir only: the files in a cgroup are the kernel's.
            Os.Linux.RemoveDirectory(directory);
            return true;
        }
        catch (IOException)
        {
            // A process is still dying in it, or it has just gone; the caller comes again.
            return !Directory.Exists(directory);
        }
    }
}
