using System.CommandLine;
using Trireme.Api.Volumes;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme backup create</c>.</summary>
internal static class BackupCreateCommand
{
    private static readonly BackupFlags s_target = new(isWriting: true);
    private static readonly Option<bool> s_full = new("--full")
    {
        Description = "Read and verify all data, not only the changes",
    };
    private static readonly Option<bool> s_due = new("--due")
    {
        Description = "Only the volumes that are due",
        Hidden = true,
    };
    private static readonly Option<bool> s_round = new("--round")
    {
        Description = "With --due, also those that follow snapshotInterval",
        Hidden = true,
    };
    private static readonly Option<string[]> s_claims = new("--claim")
    {
        Description = "Copy only this claim, also if its backups are turned off; can be repeated",
        HelpName = "NAMESPACE/NAME",
    };
    private static readonly Option<bool> s_newTarget = new("--new-target")
    {
        Description = "Accept a snapshotTarget that does not have this cluster's earlier backups",
    };

    public static Command Create() =>
        s_target
            .AddTo(
                new("create", "Back up all volumes, and then etcd") { s_full, s_claims, s_newTarget, s_due, s_round }
            )
            .Runs(RunAsync);

    /// <exception cref="BackupException">One has failed.</exception>
    public static ExitCode ExitCodeOf(IReadOnlyList<CopyResult> results) =>
        results.Count(result => result.Error is not null) is > 0 and var failed
            ? throw new BackupException($"{failed} of {results.Count} claims failed")
            : ExitCode.Done;

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var names = (parsed.GetValue(s_claims) ?? [])
            .Select(text => VolumeCopyCommands.ParseClaim(text))
            .Distinct()
            .ToList();
        await using var server = new BackupServer(s_target.Machine(parsed));
        using var repository = s_target.Open(parsed);
        var (policy, started) = (s_target.PolicyOf(parsed, server), MachineClock.Time.GetUtcNow());
        if (parsed.GetValue(s_due) && !parsed.GetValue(s_round))
        {
            var machine = server.Context.Machine;
            return ExitCodeOf(
                await server.Scheduler.TakeDueAsync(
                    repository,
                    () => BackupPolicy.Of(MachineConfig.TryLoad(machine) ?? server.Config, machine),
                    cancellationToken
                )
            );
        }

        await (
            server.LedgerOf(repository, policy)?.CheckTargetAsync(cancellationToken, parsed.GetValue(s_newTarget))
            ?? Task.CompletedTask
        );
        var all = await server.Backups.ListAsync(cancellationToken);
        var claims =
            names.Count > 0
                ? VolumeCopyCommands.Choose(all, names)
                : all.FindAll(claimed => BackupCoverage.IsWanted(claimed.Claim));
        var results = await server.Scheduler.TakeAsync(
            repository,
            claims,
            parsed.GetValue(s_full),
            policy,
            cancellationToken,
            completesWorkloads: true
        );

        // A supervisor of an earlier release takes the snapshot of its round itself.
        if (names.Count > 0 || parsed.GetValue(s_round))
        {
            return ExitCodeOf(results);
        }

        if (server.Config.HoldsStore)
        {
            var writer = new SetWriter(server.Client, server.Context, repository, policy)
            {
                Results = results,
                Started = started,
            };
            var request = new SnapshotRequest(parsed.GetValue(s_target.Place), "trireme backup create")
            {
                Prunes = policy is not null,
                Writer = writer,
            };
            await SnapshotSaver.SaveAsync(server.Phases, request, cancellationToken);
        }

        if (policy is not null)
        {
            await new BackupPruner(server.Client, server.Context, repository, policy).TryPruneAllAsync(
                cancellationToken
            );
        }

        return ExitCodeOf(results);
    }
}
