using System.CommandLine;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme storage backup</c>: older names for what <c>trireme backup</c> does with single volumes.</summary>
internal static class StorageBackupCommand
{
    private const string BackupHelp =
        "A name from 'trireme storage backup list', or NAMESPACE/CLAIM for its newest backup";

    public static Command Create() =>
        new("backup", "Back up and restore single volumes; run on a server")
        {
            Take(),
            List(),
            Verify(),
            Restore(),
            Delete(),
        };

    private static Command Take()
    {
        var claims = new Argument<string[]>("CLAIM")
        {
            Description = "Claims as NAMESPACE/NAME; all replicated ones by default",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var full = new Option<bool>("--full") { Description = "Export and verify all data, not only the changes" };
        var flags = new BackupFlags(isWriting: true);
        return flags.AddTo(new("create", "Back up volumes now") { claims, full }).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var names = (parsed.GetValue(claims) ?? [])
                .Select(text => VolumeCopyCommands.ParseClaim(text))
                .Distinct()
                .ToList();
            await using var server = new BackupServer(flags.Machine(parsed));
            using var repository = flags.Open(parsed);
            var all = await server.Backups.ListAsync(cancellationToken);
            var chosen =
                names.Count == 0
                    ? all.FindAll(claimed => claimed.Source.Node is null)
                    : VolumeCopyCommands.Choose(all, names);
            if (chosen.Count == 0)
            {
                Console.WriteLine("No claim has a replicated volume");
            }

            return BackupCreateCommand.ExitCodeOf(
                await server.Scheduler.TakeAsync(
                    repository,
                    chosen,
                    parsed.GetValue(full),
                    flags.PolicyOf(parsed, server),
                    cancellationToken
                )
            );
        }
    }

    private static Command List()
    {
        var claim = new Argument<string?>("CLAIM")
        {
            Description = "Only the backups of this claim, as NAMESPACE/NAME",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var (output, flags) = (ScriptOutput.Flag(), new BackupFlags(isWriting: false));
        return flags
            .AddTo(new("list", "List volume backups") { claim, output })
            .Runs(
                (parsed, stop) =>
                    VolumeCopyCommands.ListAsync(
                        flags,
                        parsed,
                        parsed.GetValue(claim),
                        parsed.GetRequiredValue(output),
                        stop
                    )
            );
    }

    private static Command Verify()
    {
        var (name, flags) = (
            new Argument<string>("BACKUP") { Description = BackupHelp },
            new BackupFlags(isWriting: false)
        );
        return flags
            .AddTo(new("verify", "Read and check all data of a volume backup") { name })
            .Runs((parsed, stop) => VolumeCopyCommands.VerifyAsync(flags, parsed, parsed.GetRequiredValue(name), stop));
    }

    private static Command Restore()
    {
        var name = new Argument<string?>("BACKUP") { Description = BackupHelp, Arity = ArgumentArity.ZeroOrOne };
        var into = new Option<string?>("--into")
        {
            Description = "New claim, as NAME or NAMESPACE/NAME; the original one by default",
            HelpName = "CLAIM",
        };
        var missing = new Option<bool>("--missing")
        {
            Description = "Restore every claim whose volume does not exist in Ceph",
        };
        var flags = new BackupFlags(isWriting: false);
        return flags
            .AddTo(new("restore", "Restore a volume backup, without overwriting any data") { name, into, missing })
            .Runs(
                (parsed, stop) =>
                    VolumeCopyCommands.RestoreAsync(
                        flags,
                        parsed,
                        parsed.GetValue(name),
                        parsed.GetValue(into),
                        parsed.GetValue(missing),
                        stop
                    )
            );
    }

    private static Command Delete()
    {
        var names = new Argument<string[]>("BACKUP")
        {
            Description = "Names from 'trireme storage backup list'",
            Arity = ArgumentArity.OneOrMore,
        };
        var flags = new BackupFlags(isWriting: false);
        return flags
            .AddTo(new("delete", "Delete volume backups; the volume's others stay restorable") { names })
            .Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            if (
                parsed.GetRequiredValue(names).FirstOrDefault(name => Cluster.Backups.BackupName.Parse(name) is null) is
                { } other
            )
            {
                throw new Cluster.Backups.BackupException(
                    $"No backup is named {other}: see 'trireme storage backup list'"
                );
            }

            await VolumeCopyCommands.DeleteAsync(flags, parsed, parsed.GetRequiredValue(names), cancellationToken);
            return ExitCode.Done;
        }
    }
}
