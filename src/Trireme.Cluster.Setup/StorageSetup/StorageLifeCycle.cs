using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Health;
using Trireme.Cluster.Members;
using Trireme.Primitives;

namespace Trireme.Cluster.StorageSetup;

/// <summary>The storage steps of reset, replace and restore. Only reset can fail because of Ceph.</summary>
public sealed class StorageLifeCycle(IApiClient client, TimeProvider time, Action<string> say)
{
    /// <summary>How long to wait for a current health report.</summary>
    internal TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(45);

    /// <summary>Whether the machine belongs to a Ceph cluster, if only as a client.</summary>
    public static bool IsUsed(MachineDirectory directory) => File.Exists(new CephDirectory(directory).Cluster);

    /// <summary>Whether the machine has a monitor or a disk.</summary>
    public static bool HoldsData(MachineDirectory directory)
    {
        var ceph = new CephDirectory(directory);
        return Has(ceph.DataOf("mon", "")) || Has(ceph.DataOf("osd", ""));

        static bool Has(string folder) => Directory.Exists(folder) && Directory.EnumerateDirectories(folder).Any();
    }

    /// <summary>Moves a machine's copies and monitor elsewhere, or gives them up if two others remain.</summary>
    /// <exception cref="PhaseException">Storage needs the machine, or its health is unknown.</exception>
    public async Task LeaveAsync(string node, CancellationToken cancellationToken)
    {
        var admin = new StorageAdmin(client, time, say);
        if ((await admin.ReportAsync(cancellationToken)).ImpactOfLosing([node]) is { } impact)
        {
            throw new PhaseException($"It must not stop now: {impact}. See 'trireme storage status'");
        }

        if (!await admin.RemoveAsync(node, null, force: true, cancellationToken))
        {
            throw new PhaseException("Ceph has not confirmed its removal");
        }

        say("left replicated storage");
    }

    /// <summary>Has a lost machine's disks and monitor removed as soon as that is safe.</summary>
    public async Task GiveUpAsync(string name, Node? node, CancellationToken cancellationToken)
    {
        try
        {
            if (await StorageHealth.ReadAsync(client, time, cancellationToken) is not null)
            {
                var removal = StorageAdmin.RemovalOf(name, node) with { Force = true };
                await StorageRecords.UpdateAsync(client, settings => settings.With(removal), cancellationToken);
                say($"{name} will be removed from Ceph: give its replacement a disk with 'trireme storage add'");
            }
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            say($"Ceph still lists {name} ({error.Message}): run 'trireme storage remove {name} --force'");
        }
    }

    /// <summary>After a restore, names the volumes that the snapshot does not know.</summary>
    public async Task ListOrphansAsync(CancellationToken cancellationToken)
    {
        var restoredAt = time.GetUtcNow();
        StorageReport? report = null;
        var pending = await new StorageWait(time, say, Timeout).TryUntilAsync(
            async () =>
            {
                // The snapshot holds an old report.
                report = await StorageHealth.ReadAsync(client, time, cancellationToken);
                var isCurrent =
                    report is { State: StorageState.Healthy or StorageState.Degraded } && report.Time >= restoredAt;
                return isCurrent ? null : "Ceph has not reported its volumes yet";
            },
            cancellationToken
        );
        foreach (var orphan in pending is null ? report!.Orphans : [])
        {
            say($"{orphan.Handle} ({orphan.Claim ?? "unknown claim"}) is not in the snapshot, and is kept");
        }

        say("replicated volumes keep their current data. 'trireme storage orphans list' lists those without a claim");
    }
}
