using System.Globalization;
using System.Text.Json;
using Trireme.Kubelet.Variables;
using Trireme.Primitives;

namespace Trireme.Kubelet.Containers;

/// <summary>Gives pods with <c>hostUsers: false</c> user ids of the machine that no other pod has (KEP-127): root of such a pod is nobody outside of it.</summary>
/// <remarks>
/// A pod's range is written into its directory before a container uses it, in upstream's format, so that a restarted kubelet gives it to nobody else. Thread-safe.
/// </remarks>
public sealed class UserNamespaces
{
    /// <summary>User ids of a pod: as many as there are on a machine that knows 16 bits of them.</summary>
    public const uint Length = 65536;

    private const string FileName = "userns";
    private const string Owner = "kubelet";

    private readonly KubeletPaths _paths;
    private readonly uint _first;
    private readonly uint _count;

    // Guards the ranges: number of each by uid of its pod.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, uint> _ranges = new(StringComparer.Ordinal);

    /// <param name="paths">Where pods have their directories.</param>
    /// <param name="etc">Where <c>subuid</c> and <c>subgid</c> lie: what they give to the user <c>kubelet</c> is used, else all from 65536 on.</param>
    /// <exception cref="ConfigurationException">They give it something that pods cannot have.</exception>
    public UserNamespaces(KubeletPaths paths, string etc = "/etc")
    {
        _paths = paths;
        var (users, groups) = (Subordinate(Path.Combine(etc, "subuid")), Subordinate(Path.Combine(etc, "subgid")));
        if (users != groups)
        {
            throw new ConfigurationException($"subuid and subgid in {etc} give the user {Owner} different ranges: the UID and GID ranges must match");
        }

        (_first, _count) = users is null ? (1, ushort.MaxValue - 1u) : (users.Value.First / Length, users.Value.Count / Length);
        if (users is { } given && (given.First % Length != 0 || given.First == 0 || _count == 0))
        {
            throw new ConfigurationException($"subuid in {etc} gives the user {Owner} {given.First}:{given.Count}: both must be multiples of {Length}, and the first ID at least {Length}");
        }

        foreach (var directory in Directory.Exists(paths.Pods) ? Directory.EnumerateDirectories(paths.Pods) : [])
        {
            if (Read(Path.Combine(directory, FileName)) is { } range)
            {
                _ranges[Path.GetFileName(directory)] = range;
            }
        }
    }

    /// <summary>The pod's ids as the runtime wants them; null when it has none of its own.</summary>
    public Cri.V1.UserNamespace? Find(string podUid)
    {
        lock (_lock)
        {
            return _ranges.TryGetValue(podUid, out var range) ? Describe(range) : null;
        }
    }

    /// <summary>The pod's ids; it gets some if it has none.</summary>
    /// <exception cref="ContainerConfigException">All are taken.</exception>
    /// <exception cref="IOException">They could not be noted down.</exception>
    public Cri.V1.UserNamespace Allocate(string podUid)
    {
        lock (_lock)
        {
            if (!_ranges.TryGetValue(podUid, out var range))
            {
                var taken = _ranges.Values.ToHashSet();
                range = _first;
                while (taken.Contains(range))
                {
                    range++;
                }

                if (range >= _first + _count)
                {
                    throw new ContainerConfigException("could not find an empty slot to allocate a user namespace");
                }

                Write(Path.Combine(_paths.Pod(podUid), FileName), range * Length);
                _ranges[podUid] = range;
            }

            return Describe(range);
        }
    }

    /// <summary>Takes back the ids of a pod of which nothing runs any more.</summary>
    public void Release(string podUid)
    {
        lock (_lock)
        {
            if (_ranges.ContainsKey(podUid))
            {
                if (File.Exists(Path.Combine(_paths.Pod(podUid), FileName)))
                {
                    File.Delete(Path.Combine(_paths.Pod(podUid), FileName));
                }

                _ranges.Remove(podUid);
            }
        }
    }

    private static Cri.V1.UserNamespace Describe(uint range)
    {
        var ids = new Cri.V1.IDMapping { HostId = range * Length, ContainerId = 0, Length = Length };
        return new Cri.V1.UserNamespace { Mode = Cri.V1.NamespaceMode.Pod, Uids = { ids }, Gids = { ids } };
    }

    private static void Write(string path, uint first)
    {
        var mapping = string.Create(CultureInfo.InvariantCulture, $$"""[{"hostId":{{first}},"containerId":0,"length":{{Length}}}]""");
        AtomicFile.Write(path, System.Text.Encoding.UTF8.GetBytes($$"""{"uidMappings":{{mapping}},"gidMappings":{{mapping}}}"""), durable: true);
    }

    private static uint? Read(string path)
    {
        if (!File.Exists(path))
        {
            return null;
        }

        try
        {
            using var document = JsonDocument.Parse(File.ReadAllBytes(path));
            return document.RootElement.GetProperty("uidMappings")[0].GetProperty("hostId").GetUInt32() / Length;
        }
        catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException or FormatException or IndexOutOfRangeException)
        {
            // It names no range that a container could have got.
            return null;
        }
    }

    private static (uint First, uint Count)? Subordinate(string path)
    {
        foreach (var parts in File.Exists(path) ? File.ReadLines(path).Select(l => l.Split(':')) : [])
        {
            if (parts is [Owner, var first, var count] && uint.TryParse(first, CultureInfo.InvariantCulture, out var from) && uint.TryParse(count, CultureInfo.InvariantCulture, out var number))
            {
                return (from, number);
            }
        }

        return null;
    }
}
