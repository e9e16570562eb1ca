using System.CommandLine;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Import.Restoring;
using Trireme.Output;

namespace Trireme.Commands;

/// <summary><c>trireme backup restore</c>: one namespace or claim, as of a backup.</summary>
internal static class BackupRestoreCommand
{
    private static readonly Argument<string> s_name = BackupCommand.Name();
    private static readonly BackupFlags s_source = new(isWriting: false);
    private static readonly RestoreFlags s_restore = new(
        "Another namespace; with --claim, another claim as NAME or NAMESPACE/NAME"
    );
    private static readonly Option<string?> s_namespace = new("--namespace", "-n")
    {
        Description = "Restore this namespace with its volumes",
        HelpName = "NAME",
    };
    private static readonly Option<string?> s_claim = new("--claim")
    {
        Description = "Restore only this claim",
        HelpName = "NAMESPACE/NAME",
    };
    private static readonly Option<string?> s_class = new("--storage-class")
    {
        Description = "Give the restored volumes this class",
        HelpName = "NAME",
    };
    private static readonly Option<string?> s_node = new("--node")
    {
        Description = "Put local volumes on this node; by default their own, if it is Ready",
        HelpName = "NAME",
    };

    public static Command Create() =>
        s_source
            .AddTo(
                s_restore.AddTo(
                    new("restore", "Restore one namespace or claim, in place or under another name or class")
                    {
                        s_name,
                        s_namespace,
                        s_claim,
                        s_class,
                        s_node,
                    }
                )
            )
            .Runs(RunAsync);

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var given = parsed.GetValue(s_namespace);
        NamespacedName? claim = parsed.GetValue(s_claim) is { } text
            ? StorageBackupCommand.ParseClaim(text, given ?? "default")
            : null;
        var space = RestoreFlags.CheckNamespace(
            claim?.Namespace
                ?? given
                ?? throw new UsageException(
                    "Pass --namespace or --claim. For the whole cluster, see 'trireme restore' and 'trireme cluster apply --restore-from'"
                )
        );
        NamespacedName? newClaim =
            claim is not null && parsed.GetValue(s_restore.Into) is { } into
                ? StorageBackupCommand.ParseClaim(into, space)
                : null;
        var options = s_restore.Options(parsed, space, newClaim?.Namespace ?? parsed.GetValue(s_restore.Into)) with
        {
            ClaimName = newClaim?.Name,
        };

        await using var server = new BackupServer(s_source.Machine(parsed));
        var target = await s_source.OpenForRecoveryAsync(parsed, cancellationToken);
        using var repository = s_source.RepositoryOf(parsed, target);
        var search = new BackupSearch(target, s_source.Key(parsed), server.Context.Machine, MachineClock.Time)
        {
            Site = s_source.Site(parsed),
        };
        var saved = await search.OpenAsync(
            parsed.GetRequiredValue(s_name),
            space,
            found => found.Objects.Any(one => IsWanted(one.Document)),
            cancellationToken
        );
        var objects = saved.Objects.Select(one => new SavedObject(one.Resource, one.Document)).ToList();
        if (!objects.Exists(one => IsWanted(one.Document)))
        {
            throw new BackupException(
                $"{saved.Name} has no {(claim is null ? $"namespace {space}" : $"claim {claim}")}: see 'trireme backup list'"
            );
        }

        var placement = new VolumePlacement(parsed.GetValue(s_class), parsed.GetValue(s_node));
        var volumes = new BackedVolumes(
            server,
            repository,
            saved,
            await BackupIndex.ReadAsync(repository, cancellationToken),
            placement
        );
        var plan = await new RestorePlanner(server.Client, volumes, options).PlanAsync(
            claim is null ? RestorePlanner.OfNamespace(objects, space) : objects.Where(one => IsWanted(one.Document)),
            cancellationToken
        );
        if (
            claim is not null
            && plan is { Volumes.Count: 0, Problems.Count: 0 }
            && plan.Report.Objects.All(item => item.Action != Import.Reading.ImportAction.Create)
        )
        {
            throw new BackupException(
                $"The claim {newClaim ?? claim} exists: pass --replace to give it the saved data, or choose another with --into"
            );
        }

        var heading =
            $"Restoring {(claim is null ? $"namespace {space}" : $"claim {claim}")} from {saved.Name}, as of {MachineOptions.Format(saved.Taken)}";
        return (await s_restore.ApplyAsync(parsed, plan, [heading], cancellationToken)).ExitCode;

        bool IsWanted(ApiDocument document) =>
            !document.Metadata.IsTerminating
            && (document.ApiVersion, document.Kind, document.Metadata.Name)
                == ("v1", claim is null ? nameof(Namespace) : nameof(PersistentVolumeClaim), claim?.Name ?? space);
    }

    private sealed class BackedVolumes(
        BackupServer server,
        BackupRepository repository,
        SavedCluster cluster,
        BackupIndex index,
        VolumePlacement placement
    ) : IVolumeSource
    {
        public async Task<VolumeRecovery> FindAsync(
            PersistentVolumeClaim saved,
            NamespacedName target,
            CancellationToken cancellationToken
        )
        {
            if (await cluster.FindVolumeAsync(index, saved.Spec!.VolumeName!, cancellationToken) is not { } backup)
            {
                // A copy must not take the original's volume.
                var kept =
                    target == NamespacedName.Of(saved)
                        ? await new KeptVolumes(server.Client, MachineClock.Time).FindAsync(
                            saved,
                            target,
                            cancellationToken
                        )
                        : null;
                return kept?.Provide is null
                    ? new("it has no backup", null)
                    : kept with
                    {
                        Description = $"it has no backup, and gets {kept.Description} as that is now",
                    };
            }

            var (manifest, factory) = (
                backup.RequireManifest(),
                new VolumeFactory(server.Client, server.Context, repository)
            );
            await factory.CheckAsync(manifest.Source, placement.StorageClass, cancellationToken);
            var doubt = cluster.DoubtAbout(backup) is { } warning ? $". {warning}" : "";
            return new($"its backup of {MachineOptions.Format(backup.Name.Taken)}{doubt}", stop =>
                factory.CreateAsync(backup, target, placement, stop)
            );
        }
    }
}
