namespace Trireme.Lab.Machines;

/// <summary>What is done to machines while they are off, or by switching them off.</summary>
public static class MachinePower
{
    /// <summary>Gives a machine a <see cref="MachineDisk"/> with all that it has, and restarts it for that. Does nothing if it has one.</summary>
    /// <exception cref="LabException">A tool failed; the machine is on again, without one.</exception>
    public static async Task GiveDiskAsync(this MachineControl machine, CancellationToken cancellationToken)
    {
        if (machine.Disk.Exists)
        {
            return;
        }

        try
        {
            await machine.PowerOffAsync(cancellationToken);
            await machine.Disk.CreateAsync(cancellationToken);
        }
        finally
        {
            await machine.PowerOnAsync(CancellationToken.None);
        }
    }

    /// <summary>Cuts the power of machines at the same moment, and that of their disks: what they have not synced is lost. They stay off.</summary>
    /// <exception cref="LabException">One is off, or has no disk of its own.</exception>
    public static async Task CutWithDisksAsync(IReadOnlyList<MachineControl> machines, CancellationToken cancellationToken)
    {
        // The disk goes before the processes, whose end would sync it; halted, they can tell nobody of that.
        await Task.WhenAll(machines.Select(m => m.FreezeAsync(cancellationToken)));
        foreach (var machine in machines)
        {
            machine.Disk.LosePower();
        }

        await Task.WhenAll(machines.Select(m => m.PowerOffAsync(cancellationToken)));

        // The host reads the files of machines that are off too.
        await Task.WhenAll(machines.Select(m => m.Disk.ConnectAsync(cancellationToken)));
    }
}
