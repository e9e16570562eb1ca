using Trireme.Chaos.Evidence;
using Trireme.Cluster;
using Trireme.Lab;
using Trireme.Lab.Damage;

namespace Trireme.Chaos.Faults;

/// <summary>Data that are lost or wrong. Undoing does what the manual asks of a person; what a machine promises to heal is left to it.</summary>
public sealed class DataFaults
{
    private readonly LabHost _lab;
    private readonly TimeProvider _time;
    private readonly Runbook _runbook;

    private DataFaults(LabHost lab, TimeProvider time) => (_lab, _time, _runbook) = (lab, time, new Runbook(lab, time));

    /// <summary>The table.</summary>
    public static IEnumerable<Fault> Of(LabHost lab, TimeProvider time)
    {
        const Harm Restart = Harm.Containers | Harm.Reach;
        var faults = new DataFaults(lab, time);
        var spare = LabLooks.LacksSpareMember(lab);
        return
        [
            new("store-wiped", "a machine restarts without its etcd data", faults.WipeStoreAsync) { Harm = Restart, Lasts = true, Lacks = spare },
            new("disk-wiped", "a machine loses all its data, and is replaced", faults.WipeDiskAsync) { Harm = Restart, Lasts = true, Lacks = spare },

            // Its supervisor looks every 45 seconds, and has to see it fail from one look to the next.
            new("store-file-corrupted", "a machine restarts with a corrupt etcd log or database", faults.DamageStoreAsync)
            {
                Harm = Restart,
                Lasts = true,
                Bound = TimeSpan.FromMinutes(4),
                Lacks = spare,
            },
            new("file-corrupted", "a machine restarts with corrupt files that it can regenerate", faults.DamageFilesAsync) { Aim = Aim.AnyNode, Harm = Restart },
            new("store-field-corrupted", "an object in etcd has an invalid field, or cannot be decoded", (strike, stop) => StoredObjectDamage.InjectAsync(lab, strike, time, stop)) { Lasts = true },
            new("certificate-expired", "all certificates of a running server expire", faults.ExpireAsync) { Widest = Spread.All, Harm = Harm.Reach, Lasts = true },
        ];
    }

    private async Task WipeStoreAsync(Strike strike, CancellationToken cancellationToken)
    {
        var machine = LabLooks.Members(strike)[0].Machine;
        strike.OnUndo(() => _runbook.RejoinAsync(machine, CancellationToken.None));
        await SwitchOffAsync(machine, strike, cancellationToken);
        _runbook.WipeStore(machine);
        await _lab.Machine(machine).PowerOnAsync(cancellationToken);
    }

    private async Task WipeDiskAsync(Strike strike, CancellationToken cancellationToken)
    {
        var machine = strike.Machines[0];
        strike.OnUndo(() => new LabBringUp(_lab, _time, _ => { }).RunAsync(CancellationToken.None));
        await _lab.Machine(machine).PowerOffAsync(cancellationToken);
        _runbook.WipeDisk(machine);
        await _lab.Machine(machine).PowerOnAsync(cancellationToken);
    }

    // It stays off until the undoing. Back before the others have a leader, a member that has lost the end of its log could vote for one that lacks it too.
    private async Task DamageStoreAsync(Strike strike, CancellationToken cancellationToken)
    {
        var machine = LabLooks.Members(strike)[0].Machine;
        await SwitchOffAsync(machine, strike, cancellationToken);
        strike.Note(StoreDamage.Kinds[strike.Random.Next(StoreDamage.Kinds.Count)](DirectoryOf(machine), strike.Random));
    }

    private async Task DamageFilesAsync(Strike strike, CancellationToken cancellationToken)
    {
        var directory = DirectoryOf(strike.Machines[0]);
        await SwitchOffAsync(strike.Machines[0], strike, cancellationToken);
        foreach (var files in FileDamage.Remakeable(directory))
        {
            var file = files[(int)(files.Length * strike.Random.NextDouble())];
            strike.Note($"{Path.GetRelativePath(directory.Root, file)} {FileDamage.Spoil(file, strike.Random)}");
        }

        await _lab.Machine(strike.Machines[0]).PowerOnAsync(cancellationToken);
    }

    private Task ExpireAsync(Strike strike, CancellationToken cancellationToken)
    {
        // Connections that are open outlive a certificate: the cluster may look whole before they are renewed.
        var directories = strike.Machines.Select(DirectoryOf).ToList();
        strike.OnUndo(() => LabLooks.AwaitAsync(
            "the machines have renewed their certificates",
            () => Task.FromResult(!directories.Exists(d => FileDamage.HasExpiredCertificate(d, _time.GetUtcNow()))),
            _time,
            CancellationToken.None));
        var expired = directories.Sum(directory => FileDamage.ExpireCertificates(directory, _time.GetUtcNow()));
        strike.Note(expired > 0 ? $"{expired} certificates have expired" : throw new FaultMissedException("none of the machines signs its own certificates"));
        return Task.CompletedTask;
    }

    private Task SwitchOffAsync(string machine, Strike strike, CancellationToken cancellationToken)
    {
        strike.OnUndo(() => _lab.Machine(machine).PowerOnAsync(CancellationToken.None));
        return _lab.Machine(machine).PowerOffAsync(cancellationToken);
    }

    private MachineDirectory DirectoryOf(string machine) => new(_lab.Machine(machine).DataDirectory);
}
