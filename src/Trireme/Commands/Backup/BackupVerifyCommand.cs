using System.CommandLine;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme backup verify</c>.</summary>
internal static class BackupVerifyCommand
{
    private static readonly Argument<string> s_name = BackupCommand.Name();
    private static readonly BackupFlags s_source = new(isWriting: false);
    private static readonly Option<bool> s_drill = new("--restore")
    {
        Description = "Run a drill: restore everything into scratch space, and time it",
    };
    private static readonly Option<bool> s_due = new("--due")
    {
        Description = "Only the drills of volumes that are due",
        Hidden = true,
    };

    public static Command Create() =>
        s_source
            .AddTo(
                new("verify", "Read and check a backup's snapshot and all of its volumes") { s_name, s_drill, s_due }
            )
            .Runs(RunAsync);

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        if (BackupName.Parse(parsed.GetRequiredValue(s_name)) is { } copy)
        {
            return await VolumeCopyCommands.VerifyAsync(s_source, parsed, copy.ToString(), cancellationToken);
        }

        await using var server = new BackupServer(s_source.Machine(parsed));
        var policy = s_source.PolicyOf(parsed, server);

        // What the schedule counts on must be there without a search for deleted files.
        using var repository = parsed.GetValue(s_due)
            ? server.OpenTarget()
            : await s_source.OpenForReadingAsync(parsed, isRestore: false, cancellationToken);
        var failed = await server.CountingDownloadsAsync(repository, policy, () =>
            parsed.GetValue(s_due)
                ? new VolumeDrill(server.Client, server.Context, repository, server.Policy).RunDueAsync(
                    cancellationToken
                )
                : CheckAllAsync(parsed, server, repository, policy, cancellationToken)
        );
        return failed == 0
            ? ExitCode.Done
            : throw new BackupException(
                $"{failed} of the volumes cannot be restored. 'trireme backup create' takes a good backup of those that exist"
            );
    }

    private static async Task<int> CheckAllAsync(
        ParseResult parsed,
        BackupServer server,
        BackupRepository repository,
        BackupPolicy? policy,
        CancellationToken cancellationToken
    )
    {
        var (context, catalog) = (server.Context, await BackupCatalog.ReadAsync(repository, cancellationToken));
        var damage = new DamageReporter(context, repository, server.LedgerOf(repository, policy));
        var search = new BackupSearch(repository, catalog, context.Machine, MachineClock.Time)
        {
            Site = s_source.Site(parsed),
            FoundDamage = (name, reason) => damage.RecordSnapshotAsync(name, reason, cancellationToken),
        };
        var saved = await search.OpenAsync(parsed.GetRequiredValue(s_name), null, _ => true, cancellationToken);
        Console.WriteLine($"{saved.Name} is intact");
        await (
            catalog.DamageOfSnapshot(saved.Name) is null
                ? Task.CompletedTask
                : damage.RecordSnapshotAsync(saved.Name, null, cancellationToken)
        );
        if (parsed.GetValue(s_drill))
        {
            await SnapshotCommand.ProveAsync(
                context.Machine,
                repository.Target,
                saved.Name,
                s_source.Key(parsed),
                cancellationToken
            );
        }

        var listed = await catalog.FindAsync(saved.Name, cancellationToken);
        var entries = listed.Set?.Volumes
            ??
            [
                .. saved.Claims.Select(bound => new SetVolume(
                    $"{NamespacedName.Of(bound.Claim)}",
                    bound.Volume.Metadata.Name,
                    null
                )
                {
                    Omission = BackupCoverage.OmissionOf(bound.Claim, bound.Volume),
                }),
            ];
        var volumes = entries
            .Where(entry => entry.Copy is not null || entry.Omission is null)
            .Select(entry => (entry.Name, entry.Volume!));
        var leftOut = entries
            .Where(entry => entry.Omission is not null)
            .Select(entry => $"{entry.Name}: {entry.Omission}");
        leftOut.ToList().ForEach(omission => context.Report($"Not backed up: {omission}"));
        var verifier = new BackupVerifier(server.Client, context, repository, policy)
        {
            IsDrill = parsed.GetValue(s_drill),
        };
        var failed = await verifier.VerifyAsync(
            catalog,
            CopyFinder.Of(repository, catalog, saved),
            volumes,
            saved.AsOf is null,
            cancellationToken
        );
        return listed.Set is null && catalog.HasSet(listed.Name)
            ? throw new BackupException($"The list of this backup's volumes cannot be read: {listed.Problems[0]}")
            : failed;
    }
}
