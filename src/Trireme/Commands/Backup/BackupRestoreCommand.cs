using System.CommandLine;
using System.CommandLine.Parsing;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Import.Restoring;
using Trireme.Output;

namespace Trireme.Commands.Backup;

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

    private static readonly Option<bool> s_missing = new("--missing")
    {
        Description = "Fill every replicated claim whose volume does not exist in Ceph, and change nothing else",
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
                        s_missing,
                    }
                )
            )
            .Runs(RunAsync);

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var (given, name) = (parsed.GetValue(s_namespace), parsed.GetRequiredValue(s_name));
        var copy = BackupName.Parse(name);
        var hasScope = given is not null || parsed.GetValue(s_claim) is not null;
        if (parsed.GetValue(s_missing) || (copy is not null && !hasScope))
        {
            // These only add volumes, so they have no plan to show or to confirm.
            var stray = parsed
                .CommandResult.Children.OfType<OptionResult>()
                .FirstOrDefault(flag =>
                    !flag.Implicit
                    && flag.Option.Name
                        is not ("--missing" or "--into" or "--from" or "--recovery-key" or "--data-dir" or "--yes")
                );
            return stray is null
                ? await VolumeCopyCommands.RestoreAsync(
                    s_source,
                    parsed,
                    name == SavedCluster.Latest ? null : name,
                    parsed.GetValue(s_restore.Into),
                    parsed.GetValue(s_missing),
                    cancellationToken
                )
                : throw new UsageException(
                    $"{stray.Option.Name} cannot be used with --missing, or with a volume's copy without --claim"
                );
        }

        NamespacedName? claim = parsed.GetValue(s_claim) is { } text
            ? VolumeCopyCommands.ParseClaim(text, given ?? "default")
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
                ? VolumeCopyCommands.ParseClaim(into, space)
                : null;
        var options = s_restore.Options(parsed, space, newClaim?.Namespace ?? parsed.GetValue(s_restore.Into)) with
        {
            ClaimName = newClaim?.Name,
        };

        await using var server = new BackupServer(s_source.Machine(parsed));
        using var repository = await s_source.OpenForReadingAsync(parsed, isRestore: true, cancellationToken);
        var (policy, catalog) = (
            s_source.PolicyOf(parsed, server),
            await BackupCatalog.ReadAsync(repository, cancellationToken)
        );
        var chosen = copy is null ? null : await repository.ReadAsync(copy, cancellationToken);
        if (
            chosen?.RequireManifest().Source is { } source
            && new NamespacedName(source.Namespace, source.Claim) != claim
        )
        {
            throw new UsageException($"{copy} is a copy of one claim: pass --claim {source.Namespace}/{source.Claim}");
        }

        var damage = new DamageReporter(server.Context, repository, server.LedgerOf(repository, policy));
        var search = new BackupSearch(repository, catalog, server.Context.Machine, MachineClock.Time)
        {
            Site = s_source.Site(parsed),
            Warn = BackupFlags.Warn,
            FoundDamage = (snapshot, reason) => damage.RecordSnapshotAsync(snapshot, reason, cancellationToken),
        };
        var saved = await search.OpenAsync(
            copy is null ? name : SavedCluster.Latest,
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

        var volumes = new BackedVolumes(
            server.Client,
            server.Context,
            repository,
            CopyFinder.Of(repository, catalog, saved),
            damage
        )
        {
            Placement = new(parsed.GetValue(s_class), parsed.GetValue(s_node)),
            Chosen = chosen,
        };
        options = options with
        {
            SavedAt = chosen is null ? saved.Taken : null,
            Placement = $"{parsed.GetValue(s_class)}/{parsed.GetValue(s_node)}",
        };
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
        var hostPaths =
            from entry in (await catalog.FindAsync(saved.Name, cancellationToken)).Set?.Volumes ?? []
            where claim is null && entry.Volume is null && entry.Name.StartsWith($"{space}/", StringComparison.Ordinal)
            select $"Not in the backup: {entry.Name}: {entry.Omission}";
        var outcome = await server.CountingDownloadsAsync(repository, policy, () =>
            s_restore.ApplyAsync(parsed, plan, [heading, .. hostPaths], cancellationToken)
        );
        return outcome.ExitCode;

        bool IsWanted(ApiDocument document) =>
            !document.Metadata.IsTerminating
            && (document.ApiVersion, document.Kind, document.Metadata.Name)
                == ("v1", claim is null ? nameof(Namespace) : nameof(PersistentVolumeClaim), claim?.Name ?? space);
    }
}
