namespace Trireme.Cluster.Phases;

/// <summary>
/// Decides what init and join start from: a machine that was never set up, one on which they were interrupted (and go on), or one that must not be touched.
/// </summary>
public static class MachineSetup
{
    /// <summary>The configuration that init works on.</summary>
    /// <exception cref="PhaseException">The machine belongs to a cluster that another machine made, bears another name, or has begun with another virtual address.</exception>
    public static MachineConfig ForInit(MachineDirectory directory, MachineConfig wanted)
    {
        if (MachineConfig.TryLoad(directory) is { } present)
        {
            EnsureSameName(directory, present, wanted);
            if (!present.CreatedCluster)
            {
                throw new PhaseException($"This machine has already joined a cluster ({directory.Root}): run 'trireme reset' before creating a new one");
            }

            // A supervisor that runs, and every other machine, would go on with the former one.
            if (wanted.VirtualIP is { } other && !other.Equals(present.VirtualIP))
            {
                throw new PhaseException(
                    $"This cluster already exists, with {(present.VirtualIP is { } former ? $"the virtual IP {former}" : "no virtual IP")}: "
                        + $"run 'trireme config set virtualIP={other}'");
            }

            if (wanted.Disabled != BuiltIn.None && wanted.Disabled != present.Disabled)
            {
                throw new PhaseException(
                    $"This cluster already exists: run 'trireme config set disable={BuiltInNames.Format(wanted.Disabled)}'");
            }

            // What is not said again stays: the other machines know the cluster by it.
            return Continue(present, wanted) with { ControlPlaneEndpoint = wanted.ControlPlaneEndpoint ?? present.ControlPlaneEndpoint };
        }

        // Data without a configuration: somebody removed the file, and the store behind it may be the only one there is.
        return Directory.Exists(Path.Combine(directory.Etcd, "member"))
            ? throw new PhaseException($"{directory.Etcd} holds etcd data but {directory.Config} is missing: restore the file, or run 'trireme reset' to delete the data")
            : wanted;
    }

    /// <summary>The configuration that join works on.</summary>
    /// <exception cref="PhaseException">The machine made a cluster of its own, has another name, or a role from which no join leads to the wanted one.</exception>
    public static MachineConfig ForJoin(MachineDirectory directory, MachineConfig wanted)
    {
        if (MachineConfig.TryLoad(directory) is not { } present)
        {
            return wanted;
        }

        EnsureSameName(directory, present, wanted);
        if (present.CreatedCluster)
        {
            throw new PhaseException($"This machine has already created its own cluster ({directory.Root}): run 'trireme reset' before joining another");
        }

        var remedy = present.IsServer && wanted.IsNode ? "run 'trireme demote' to make it a worker" : "run 'trireme reset' before joining in another role";
        return present.Role == wanted.Role || (present.Role == MachineRole.Worker && wanted.IsServer)
            ? Continue(present, wanted) with { Role = wanted.Role }
            : throw new PhaseException($"This machine is already a {present.RoleName}: {remedy}");
    }

    /// <summary>Checks that a snapshot may be restored in a directory, and makes it this machine's.</summary>
    /// <exception cref="PhaseException">It holds another machine than a server, or something else than a machine.</exception>
    public static void EnsureRestorable(MachineDirectory directory, MachineConfig? present)
    {
        if (present is { IsServer: false })
        {
            throw new PhaseException($"{directory.Root} belongs to a {present.RoleName}: restore the cluster on a server or on a clean machine");
        }

        if (present is null && !File.Exists(directory.MachineId) && !IsBlank(directory))
        {
            throw new PhaseException($"{directory.Root} is not empty and is not a Trireme data directory: empty it or use another --data-dir");
        }

        MachineIdentity.EnsureId(directory);
    }

    /// <summary>Whether nothing at all is in the directory; certificates that somebody put there beforehand are something.</summary>
    public static bool IsBlank(MachineDirectory directory) => !Directory.Exists(directory.Root) || !Directory.EnumerateFileSystemEntries(directory.Root).Any();

    /// <summary>Empties a directory that was blank, after a join that came to nothing.</summary>
    public static void Forget(MachineDirectory directory)
    {
        if (!Directory.Exists(directory.Root))
        {
            return;
        }

        RunDirectory.Remove(directory);
        foreach (var file in Directory.EnumerateFiles(directory.Root))
        {
            File.Delete(file);
        }

        foreach (var folder in Directory.EnumerateDirectories(directory.Root))
        {
            Directory.Delete(folder, recursive: true);
        }

        try
        {
            Directory.Delete(directory.Root);
        }
        catch (IOException)
        {
            // A file system is mounted there.
        }
    }

    // What may change from one run to the next; everything else was settled by the first.
    private static MachineConfig Continue(MachineConfig present, MachineConfig wanted) =>
        present with
        {
            AdvertiseAddress = wanted.AdvertiseAddress, SecondAddress = wanted.SecondAddress ?? present.SecondAddress,
            Zone = wanted.Zone ?? present.Zone, Schedulable = wanted.Schedulable,
            Engines = wanted.Engines ?? present.Engines, EngineFolder = wanted.EngineFolder ?? present.EngineFolder,
        };

    private static void EnsureSameName(MachineDirectory directory, MachineConfig present, MachineConfig wanted)
    {
        if (present.Name != wanted.Name)
        {
            throw new PhaseException($"{directory.Root} belongs to machine {present.Name}: use another --data-dir, or pass --name {present.Name}");
        }
    }
}
