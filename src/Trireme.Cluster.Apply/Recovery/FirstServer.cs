using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Recovery;

/// <summary>Finds a backup, and makes a bare machine the first server of the new site.</summary>
/// <param name="source">The backups.</param>
/// <param name="chosen">The snapshot, once one is chosen.</param>
/// <param name="say">Receives warnings.</param>
/// <param name="time">The clock.</param>
internal sealed class FirstServer(RecoverySource source, string? chosen, Action<string> say, TimeProvider time)
{
    private bool IsLatest => source.Backup == SavedCluster.Latest;

    /// <summary>The snapshot's settings, with the addresses of the new site. The cluster file's others are rolled out later.</summary>
    public static MachineConfig ConfigOf(MachineConfig wanted, string saved) =>
        wanted.WithClusterYaml(saved) with
        {
            CreatedCluster = true,
            VirtualIP = wanted.VirtualIP,
            ControlPlaneEndpoint = wanted.ControlPlaneEndpoint,
        };

    /// <summary>Reads the whole snapshot and each volume's manifest.</summary>
    /// <param name="directory">The machine, which does not change.</param>
    /// <param name="scratch">Holds the decrypted snapshot for a moment.</param>
    /// <param name="stop">Stops reading.</param>
    public async Task<BackupFacts> FindAsync(
        MachineDirectory directory,
        MachineDirectory scratch,
        CancellationToken stop
    )
    {
        var (_, repository) = await source.OpenAsync(directory, say, time, stop);
        using (repository)
        {
            var catalog = await BackupCatalog.ReadAsync(repository, stop);
            var saved = await new BackupSearch(repository, catalog, scratch, time) { Warn = say }.OpenAsync(
                chosen ?? source.Backup,
                null,
                _ => true,
                stop
            );
            saved = saved with { AsOf = IsLatest ? null : saved.Taken };
            var (copies, volumes) = (CopyFinder.Of(repository, catalog, saved), new List<VolumeFacts>());
            foreach (var (claim, volume) in saved.Claims.Where(bound => BackupCoverage.IsBuiltIn(bound.Volume)))
            {
                var found = await copies.FindAsync(volume.Metadata.Name!, stop);
                volumes.Add(
                    new(
                        $"{NamespacedName.Of(claim)}",
                        volume.Spec?.Csi is not null,
                        BackupCoverage.IsWanted(claim),
                        found.Backup?.Name.Taken,
                        found.Note
                    )
                );
            }

            var elsewhere = (await catalog.FindAsync(saved.Name, stop)).Set?.Volumes.Where(entry =>
                entry.Omission is not null && !volumes.Exists(volume => volume.Claim == entry.Name)
            );
            foreach (var entry in elsewhere ?? [])
            {
                say($"{entry.Name} is not in the backup: {entry.Omission}");
            }

            var id = saved
                .All<Namespace>()
                .FirstOrDefault(space => space.Metadata.Name == JoinMaterial.System)
                ?.Metadata.Uid;
            return new(saved.Name, saved.Taken, id, volumes, saved.Manifest.Settings);
        }
    }

    /// <summary>Downloads the chosen snapshot.</summary>
    public async Task<OpenedSnapshot> OpenAsync(MachineDirectory directory, CancellationToken stop)
    {
        var (target, repository) = await source.OpenAsync(directory, say, time, stop);
        using (repository)
        {
            return await repository.RetryAsync(DownloadAsync, stop);
        }

        async Task<OpenedSnapshot> DownloadAsync()
        {
            await using var stream = await target.OpenAsync(chosen!, stop);
            return await OpenedSnapshot.OpenAsync(chosen!, stream, source.ParseKey(), directory, time, stop);
        }
    }

    public IReadOnlyList<IReadOnlyList<Phase>> Stages(OpenedSnapshot snapshot, MachineDirectory directory)
    {
        var site = new Phase(
            "new-site",
            "this site has its own name for backups",
            _ => [],
            (context, _) =>
            {
                var former = BackupSite.Parse(snapshot.Manifest.Files.GetValueOrDefault(BackupSite.FileName));
                if (!BackupSite.Files(context.Directory).Any())
                {
                    former.CreateSuccessor(context.Directory);
                }

                // The snapshot's may have been revoked after the disaster.
                if (source.Credentials is { } credentials)
                {
                    PrivateFile.Write(context.Directory.Within(S3Target.CredentialsFile), credentials, durable: true);
                }

                return Task.CompletedTask;
            }
        );
        var clean = new Phase(
            "remove-former-site",
            "the lost machines and their pods are removed",
            _ => [],
            (context, stop) =>
                ApiRetry.RunAsync(
                    token =>
                        new FormerSite(context.Admin().Confirmed(), context.Directory).RemoveAsync(
                            snapshot.Name,
                            IsLatest ? null : snapshot.Header.Created,
                            say,
                            token
                        ),
                    time,
                    stop
                )
        );

        // Once components have run, they must not meet the snapshot's pods again.
        MemberData.TakeBack(directory);
        return RestorePhases.NewSite(snapshot, site, clean, hasStore: MemberData.IsPresent(directory));
    }
}
