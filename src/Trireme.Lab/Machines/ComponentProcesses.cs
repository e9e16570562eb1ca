using Trireme.Cluster;
using Trireme.Cluster.Supervision;
using Trireme.Component.Resources;

namespace Trireme.Lab.Machines;

/// <summary>What to do to a component.</summary>
public enum ComponentSignal
{
    Kill,
    Stop,
    Continue,
    Start,
}

/// <summary>A component of a machine as the kernel sees it.</summary>
/// <param name="Name">For example <c>apiserver</c>.</param>
/// <param name="State"><c>running</c>, <c>stopped</c> (halted by a signal) or <c>dead</c>.</param>
/// <param name="ProcessId">Its process on the host; null when it is dead.</param>
public sealed record ComponentState(string Name, string State, int? ProcessId);

/// <summary>Finds the processes of a machine's components.</summary>
public static class ComponentProcesses
{
    /// <summary>Every component a machine may have, the supervisor first.</summary>
    public static IReadOnlyList<string> Names { get; } = ["supervisor", .. MachineComponents.Order];

    /// <summary><see cref="Names"/>, and the components of replicated storage that a machine has.</summary>
    internal static IReadOnlyList<string> NamesOn(MachineDirectory directory) =>
        File.Exists(directory.PidFileOf(CephComponents.Agent))
            ? [.. Names, .. CephComponents.Names(directory)]
            : [.. Names, .. CephComponents.Names(directory).Where(name => File.Exists(directory.PidFileOf(name)))];

    /// <summary>Name of a signal as <c>kill</c> takes it.</summary>
    internal static string NameOf(ComponentSignal signal) => signal switch
    {
        ComponentSignal.Kill => "KILL",
        ComponentSignal.Stop => "STOP",
        _ => "CONT",
    };

    /// <summary>The components that a machine has had a process of.</summary>
    /// <param name="directory">Data directory of the machine, in which its pid files are.</param>
    /// <param name="processes">The machine's processes by their number on the host.</param>
    /// <param name="names">Of the PID files; by default <see cref="NamesOn"/>.</param>
    internal static IReadOnlyList<ComponentState> Read(MachineDirectory directory, IReadOnlyList<int> processes, IEnumerable<string>? names = null)
    {
        // A PID file holds the process's ID inside the machine, and its start time. The ID alone is ambiguous: it can be reused, and
        // the list includes processes of the host's namespace, such as the one whose end powers the machine off.
        var byIdentity = new Dictionary<string, (int Process, char State)>();
        foreach (var process in processes)
        {
            if (ReadStatus(process) is { } status)
            {
                byIdentity[status.Identity] = (process, status.State);
            }
        }

        var components = new List<ComponentState>();
        foreach (var name in names ?? NamesOn(directory))
        {
            var file = directory.PidFileOf(name);
            if (!File.Exists(file))
            {
                continue;
            }

            // Starts are appended until the file is written anew: the last line counts.
            var identity = File.ReadLines(file).LastOrDefault(l => l.Length > 0) ?? "";
            var alive = byIdentity.TryGetValue(identity, out var found) && found.State != 'Z';
            components.Add(alive
                ? new ComponentState(name, found.State is 'T' or 't' ? "stopped" : "running", found.Process)
                : new ComponentState(name, "dead", null));
        }

        return components;
    }

    /// <summary>The line that a PID file of the machine would have for this process, and the process's state.</summary>
    private static (string Identity, char State)? ReadStatus(int process)
    {
        var ids = KernelFile.Text($"/proc/{process}/status").Split('\n').FirstOrDefault(l => l.StartsWith("NSpid:", StringComparison.Ordinal));
        return ids is not null && ProcessStat.Read(process) is { } stat ? ($"{ids.Split('\t')[^1]} {stat.StartTime}", stat.State) : null;
    }
}
