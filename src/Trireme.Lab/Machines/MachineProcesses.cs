using System.Globalization;
using System.Runtime.InteropServices;
using Trireme.Cluster;
using Trireme.Cluster.Fencing;
using Trireme.Primitives;

namespace Trireme.Lab.Machines;

/// <summary>Makes life hard for the processes that a machine runs itself; those of pods are left alone.</summary>
/// <remarks>All that lasts is known to the kernel or on disk, so that <see cref="RelieveAsync"/> also takes back what another program has done.</remarks>
/// <param name="lab">The lab.</param>
/// <param name="machine">Name of one of its machines.</param>
public sealed class MachineProcesses(LabHost lab, string machine)
{
    private const int OpenFiles = 7; // RLIMIT_NOFILE

    // The kernel's default. No program of a machine has less by itself, so that less tells who was limited here, or has inherited it.
    private const int UsualDescriptors = 1024;

    private readonly MachineControl _control = lab.Machine(machine);
    private readonly string _group = ControlGroups.NameOf(lab.Spec.Name, machine);
    private readonly string _formerDescriptors = Path.Combine(lab.Store.HostSideOf(lab.Spec.Name, machine), "descriptors");

    /// <summary>All of them, by their numbers on the host.</summary>
    public IReadOnlyList<int> All => _control.Groups.ProcessesOf(_group);

    /// <summary>The processes of the machine's pods, by their IDs on the host.</summary>
    public IReadOnlyList<int> OfPods => [.. _control.Groups.ProcessesBelow(_group).Except(All)];

    /// <summary>The process that holds the watchdog; null while the machine has no fenced pods.</summary>
    public int? FencingGuard =>
        ComponentProcesses.Read(new MachineDirectory(_control.DataDirectory), All, [GuardHost.Name]) is [var guard] ? guard.ProcessId : null;

    /// <summary>Those of a component: its own first, then its children that are no components, as the one that does keepalived's work. None when it does not run.</summary>
    public IReadOnlyList<int> Of(string component)
    {
        var components = _control.Components();
        var guard = FencingGuard;
        return components.FirstOrDefault(c => c.Name == component)?.ProcessId is { } first
            ? [first, .. ChildrenOf(first).Where(child => child != guard && components.All(c => c.ProcessId != child))]
            : [];
    }

    /// <summary>Kills processes where they stand: none of them learns of another's end.</summary>
    public static Task KillAsync(IReadOnlyList<int> processes, CancellationToken cancellationToken) =>
        HostCommand.TryShellAsync($"set -- {string.Join(' ', processes)}; kill -STOP $@; kill -KILL $@", cancellationToken);

    /// <summary>Halts processes.</summary>
    public static Task HaltAsync(IReadOnlyList<int> processes, CancellationToken cancellationToken) =>
        HostCommand.TryShellAsync($"kill -STOP {string.Join(' ', processes)}", cancellationToken);

    /// <summary>Lets processes, and those that they start, share a part of one processor.</summary>
    /// <param name="processes">Of this machine.</param>
    /// <param name="percent">Of one processor; at least 1.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="LabException">The kernel cannot limit processors.</exception>
    public Task SlowAsync(IReadOnlyList<int> processes, int percent, CancellationToken cancellationToken) =>
        _control.Groups.ThrottleAsync(_group, processes, percent, cancellationToken);

    /// <summary>Lets processes run out of memory. The limit is gone when this returns.</summary>
    /// <returns>Whether the kernel has ended one for it.</returns>
    /// <exception cref="LabException">The kernel cannot limit memory.</exception>
    public async Task<bool> ExhaustMemoryAsync(IReadOnlyList<int> processes, CancellationToken cancellationToken)
    {
        try
        {
            return await _control.Groups.StarveAsync(_group, processes, cancellationToken);
        }
        finally
        {
            await _control.Groups.LiftAsync(_group, CancellationToken.None);
        }
    }

    /// <summary>Leaves processes the descriptors that they have, and no number for another until they close one.</summary>
    /// <returns>Whether the first was still there.</returns>
    public bool ExhaustDescriptors(IReadOnlyList<int> processes)
    {
        if (Libc.ReadLimit(processes[0], OpenFiles, 0, out var former) != 0)
        {
            return false;
        }

        if (former.Soft >= UsualDescriptors)
        {
            File.WriteAllText(_formerDescriptors, former.Soft.ToString(CultureInfo.InvariantCulture));
        }

        foreach (var process in processes)
        {
            SetDescriptors(process, _ => (ulong)Enumerable.Range(0, UsualDescriptors - 1).TakeWhile(number => Path.Exists($"/proc/{process}/fd/{number}")).Count());
        }

        return true;
    }

    /// <summary>Takes back every halt and limit, and boots a machine that its watchdog reset. Does nothing where nothing is.</summary>
    public async Task RelieveAsync(CancellationToken cancellationToken)
    {
        if (File.Exists(_formerDescriptors))
        {
            var former = ulong.TryParse(await File.ReadAllTextAsync(_formerDescriptors, cancellationToken), CultureInfo.InvariantCulture, out var number) ? number : ulong.MaxValue;

            // Twice: one may start another just before its turn.
            foreach (var process in Enumerable.Range(0, 2).SelectMany(_ => All))
            {
                SetDescriptors(process, soft => soft < UsualDescriptors ? former : soft);
            }

            File.Delete(_formerDescriptors);
        }

        await HostCommand.TryShellAsync($"kill -CONT {string.Join(' ', All)}", cancellationToken);
        await _control.Groups.LiftAsync(_group, cancellationToken);
        if (_control.WasReset)
        {
            await _control.PowerOnAsync(cancellationToken);
        }
    }

    private static List<int> ChildrenOf(int process)
    {
        try
        {
            return [.. File.ReadAllText($"/proc/{process}/task/{process}/children").Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(c => int.Parse(c, CultureInfo.InvariantCulture))];
        }
        catch (IOException)
        {
            return []; // it has ended meanwhile
        }
    }

    private static void SetDescriptors(int process, Func<ulong, ulong> soft)
    {
        const int NoSuchProcess = 3;
        if ((Libc.ReadLimit(process, OpenFiles, 0, out var limit) != 0 || Libc.WriteLimit(process, OpenFiles, limit with { Soft = Math.Min(soft(limit.Soft), limit.Hard) }, 0) != 0)
            && Marshal.GetLastPInvokeError() != NoSuchProcess)
        {
            throw new LabException($"cannot limit the file descriptors of process {process}: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }
}
