using Trireme.Cluster;
using Trireme.Lab.Machines;

namespace Trireme.Lab.Damage;

/// <summary>Losses that need an operator, and the recovery steps from the manual.</summary>
/// <param name="lab">The lab.</param>
/// <param name="time">Of the pauses between attempts.</param>
public sealed class Runbook(LabHost lab, TimeProvider time)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(3);

    /// <summary>Removes the data of a store member whose machine is off.</summary>
    public void WipeStore(string machine) => Directory.Delete(StoreDamage.MemberOf(DirectoryOf(machine)), recursive: true);

    /// <summary>Removes everything from a machine that is off. <see cref="LabBringUp"/> gives it up and lets it join as a new one.</summary>
    public void WipeDisk(string machine)
    {
        File.Move(lab.Store.SetUpMarkOf(lab.Spec.Name, machine), WipedMarkOf(machine));
        Empty(DirectoryOf(machine));
    }

    /// <summary>Lets a machine join the store anew if its member's data are gone.</summary>
    /// <exception cref="LabException">It was refused for minutes.</exception>
    public Task RejoinAsync(string machine, CancellationToken cancellationToken) =>
        File.Exists(DirectoryOf(machine).EtcdVotes) && !Directory.Exists(StoreDamage.MemberOf(DirectoryOf(machine)))
            ? InsistAsync(machine, [lab.Program, "phase", "etcd-join"], cancellationToken)
            : Task.CompletedTask;

    /// <summary>Runs a command of Trireme on a machine, and again while it fails: each says that it may be, and refuses until its time has come.</summary>
    /// <param name="machine">Where.</param>
    /// <param name="command">Program and arguments, without the data directory.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <exception cref="LabException">It failed for minutes; the message holds its last words.</exception>
    public async Task InsistAsync(string machine, IReadOnlyList<string> command, CancellationToken cancellationToken)
    {
        for (var start = time.GetTimestamp(); ;)
        {
            try
            {
                await RunAsync(machine, command, cancellationToken);
                return;
            }
            catch (LabException) when (time.GetElapsedTime(start) < s_patience)
            {
                await Task.Delay(s_pause, time, cancellationToken);
            }
        }
    }

    /// <summary>As <see cref="InsistAsync"/>, once.</summary>
    public Task RunAsync(string machine, IReadOnlyList<string> command, CancellationToken cancellationToken) =>
        lab.Machine(machine).RunAsync([.. command, "--data-dir", DirectoryOf(machine).Root], cancellationToken);

    /// <summary>Mends what <see cref="WipeStore"/> has done, and takes out of the cluster who has met <see cref="WipeDisk"/>.</summary>
    /// <param name="server">One that is set up, if any is.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    internal async Task RepairAsync(LabMachine server, CancellationToken cancellationToken)
    {
        foreach (var machine in lab.Spec.Machines.Select(m => m.Name))
        {
            if (File.Exists(WipedMarkOf(machine)))
            {
                Empty(DirectoryOf(machine)); // who wiped it may have been killed half way
                await InsistAsync(server.Name, [lab.Program, "replace", machine], cancellationToken);
                File.Delete(WipedMarkOf(machine));
            }

            await RejoinAsync(machine, cancellationToken);
        }
    }

    // The folder itself may be where a disk is mounted.
    private static void Empty(MachineDirectory directory)
    {
        RunDirectory.Remove(directory);
        foreach (var entry in new DirectoryInfo(directory.Root).GetFileSystemInfos().Where(e => e.Name != MachineDisk.Reserved))
        {
            if (entry is DirectoryInfo folder)
            {
                folder.Delete(recursive: true);
            }
            else
            {
                entry.Delete();
            }
        }
    }

    private MachineDirectory DirectoryOf(string machine) => new(lab.Machine(machine).DataDirectory);

    private string WipedMarkOf(string machine) => Path.Combine(lab.Store.HostSideOf(lab.Spec.Name, machine), "wiped");
}
