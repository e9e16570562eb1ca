using System.CommandLine;
using Trireme.Cluster.Backups;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme backup</c>: etcd and all volumes. It runs on a server, which has the target and the key.</summary>
internal static class BackupCommand
{
    public static Command Create() =>
        new("backup", "Back up objects and volumes; restore a namespace or claim")
        {
            BackupCreateCommand.Create(),
            BackupListCommand.Create(),
            BackupVerifyCommand.Create(),
            BackupRestoreCommand.Create(),
            BackupExtractCommand.Create(),
            Prune(),
            Delete(),
            SnapshotCommand.Key(),
        };

    public static Argument<string> Name() =>
        new("BACKUP")
        {
            Description = "A name from 'trireme backup list', or 'latest'",
            DefaultValueFactory = _ => SavedCluster.Latest,
        };

    private static Command Prune()
    {
        var (dataDirectory, dryRun) = (MachineOptions.DataDirectory(), MachineOptions.DryRun());
        var deleted = new Option<bool>("--deleted-volumes")
        {
            Description = "Also delete the copies of deleted volumes that no backup names, whatever their age",
        };
        return new Command("prune", "Delete what has expired now; the schedule does so after each backup")
        {
            deleted,
            dryRun,
            dataDirectory,
        }.Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            await using var server = new BackupServer(MachineOptions.Directory(parsed, dataDirectory));
            using var repository = server.OpenTarget();
            var pruner = new BackupPruner(server.Client, server.Context, repository, server.Policy)
            {
                IsDryRun = parsed.GetValue(dryRun),
                DropsDeletedVolumes = parsed.GetValue(deleted),
            };
            if (!await pruner.TryPruneAllAsync(cancellationToken))
            {
                throw new BackupException("Nothing is deleted while a restore or drill is running: try again later");
            }

            return pruner.HasObstacles ? throw new BackupException("Some space was not freed") : ExitCode.Done;
        }
    }

    private static Command Delete()
    {
        var names = new Argument<string[]>("BACKUP")
        {
            Description = "Names from 'trireme backup list', of whole backups or of volumes' copies",
            Arity = ArgumentArity.OneOrMore,
        };
        var flags = new BackupFlags(isWriting: false);
        return flags.AddTo(new("delete", "Delete backups, or single copies of volumes") { names }).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            await VolumeCopyCommands.DeleteAsync(flags, parsed, parsed.GetRequiredValue(names), cancellationToken);
            return ExitCode.Done;
        }
    }
}
