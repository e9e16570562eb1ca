using System.CommandLine;
using System.Globalization;
using Spectre.Console;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme snapshot</c>: the cluster's whole state in a file, and back.</summary>
internal static class SnapshotCommand
{
    public static Command Create() =>
        new("snapshot", "Take, list and verify snapshots of etcd") { Save(), List(), Verify(), RestoreCommand.Create().Hide(), Prune(), Key(), Extract() };

    private static Command Save()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var to = new Option<string?>("--to") { Description = "Destination directory or s3://BUCKET/PREFIX; the configured location by default", HelpName = "PLACE" };
        var reason = new Option<string>("--for") { Description = "Description to store with the snapshot", DefaultValueFactory = _ => "by hand", HelpName = "TEXT" };
        var prove = new Option<bool>("--prove") { Description = "Verify it with a test restore, like 'trireme snapshot verify --restore'" };
        var prune = new Option<bool>("--prune") { Description = "Delete snapshots that are past their retention" };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("save", "Take a snapshot now") { to, reason, prove, prune, dataDirectory, verbosity }.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var config = MachineOptions.LoadServer(directory);
            using var loggers = MachineOptions.Loggers(parsed, verbosity, MachineClock.Time);
            using var context = new PhaseContext(directory, config, loggers, MachineClock.Time);
            await SnapshotSaver.SaveAsync(context, new(parsed.GetValue(to), parsed.GetRequiredValue(reason)) { Proves = parsed.GetValue(prove), Prunes = parsed.GetValue(prune) }, cancellationToken);
            return ExitCode.Done;
        });
    }

    public static async Task<SnapshotHeader> ReadBackAsync(ISnapshotTarget target, string name, RecoveryKey key, CancellationToken cancellationToken)
    {
        await using var stream = await target.OpenAsync(name, cancellationToken);
        return (await SnapshotArchive.OpenAsync(stream, key, null, cancellationToken)).Header;
    }

    public static async Task<DrillResult> ProveAsync(MachineDirectory directory, ISnapshotTarget target, string name, RecoveryKey key, CancellationToken cancellationToken)
    {
        var config = MachineConfig.TryLoad(directory);
        await using var stream = await target.OpenAsync(name, cancellationToken);
        var result = await new RestoreDrill(directory, new EngineChoice(config?.Engines, EngineFolder.Of(config)), MachineClock.Time).RunAsync(stream, key, cancellationToken);
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{name} passed a test restore: {result.Objects} objects, served after {result.Duration.TotalSeconds:0.0} s (etcd RTO). It lacks the writes of the last {Spoken(result.Age)} (RPO)"));
        return result;
    }

    private static Command List()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var from = SnapshotOptions.Target();
        return new Command("list", "List snapshots") { from, dataDirectory }.Runs(async (parsed, cancellationToken) =>
        {
            using var locations = SnapshotOptions.Open(MachineOptions.Directory(parsed, dataDirectory), parsed.GetValue(from));
            var table = Tables.Create("SNAPSHOT", "TAKEN", "OBJECTS", "SIZE", "MACHINE", "FOR");
            var (snapshots, error) = await locations.ListAsync(cancellationToken);
            ISnapshotTarget? failed = null;
            foreach (var snapshot in snapshots)
            {
                var target = snapshot.Target;
                var note = target == locations.Fallback ? " (local)" : "";
                void AddUnread(string reason) =>
                    table.AddRow(Markup.Escape(snapshot.Name), "", "", Size(snapshot.Bytes), "", $"[red]{Tables.Plain(reason)}[/]");
                if (target == failed)
                {
                    AddUnread("not read");
                    continue;
                }

                try
                {
                    await using var stream = await target.OpenAsync(snapshot.Name, cancellationToken);
                    var header = await SnapshotArchive.ReadHeaderAsync(stream, cancellationToken);
                    table.AddRow(
                        Markup.Escape(snapshot.Name), MachineOptions.Format(header.Created), header.Objects.ToString(CultureInfo.InvariantCulture),
                        Size(snapshot.Bytes), Markup.Escape(header.Machine + note), Markup.Escape(header.Reason));
                }
                catch (Exception e) when (e is IOException or SnapshotException { InnerException: IOException })
                {
                    // The target itself fails: each further snapshot would cost another timeout.
                    (failed, error) = (target, e.Message);
                    AddUnread(e.Message);
                }
                catch (SnapshotException e)
                {
                    AddUnread(e.Message);
                }
            }

            AnsiConsole.Write(table);
            return error is null ? ExitCode.Done : throw new SnapshotException($"The list is incomplete: {error}");
        });
    }

    private static Command Verify()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var name = SnapshotOptions.Name();
        var from = SnapshotOptions.Target();
        var key = SnapshotOptions.Key();
        var drill = new Option<bool>("--restore") { Description = "Restore it into a temporary etcd, and compare the result with what was saved" };
        return new Command("verify", "Verify the integrity of a snapshot") { name, drill, from, key, dataDirectory }.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            using var locations = SnapshotOptions.Open(directory, parsed.GetValue(from));
            var (target, found) = await SnapshotOptions.FindAsync(directory, parsed.GetRequiredValue(name), locations, cancellationToken);
            var secret = SnapshotOptions.KeyOf(directory, parsed.GetValue(key));
            if (!parsed.GetValue(drill))
            {
                var header = await ReadBackAsync(target, found, secret, cancellationToken);
                Console.WriteLine($"{found} is intact: {header.Objects} objects as of {MachineOptions.Format(header.Created)}. Add --restore to test a restore");
                return ExitCode.Done;
            }

            await ProveAsync(directory, target, found, secret, cancellationToken);
            return ExitCode.Done;
        });
    }

    private static Command Prune()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var from = SnapshotOptions.Target();
        var dryRun = MachineOptions.DryRun();
        return new Command("prune", "Delete snapshots that are past their retention (snapshotKeep and snapshotKeepFor)") { from, dryRun, dataDirectory }.Runs(
            async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var config = MachineOptions.LoadServer(directory);
            var place = parsed.GetValue(from) is { } given ? SnapshotOptions.Absolute(given) : config.SnapshotTarget;
            await (parsed.GetValue(from) is null ? LocalPruner.PruneAsync(directory, config, parsed.GetValue(dryRun), cancellationToken) : Task.CompletedTask);
            await (place is null ? Task.CompletedTask : SnapshotSaver.PruneAsync(directory, config, place, parsed.GetValue(dryRun), cancellationToken));
            return ExitCode.Done;
        });
    }

    public static Command Key()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        return new Command("key", "Show the recovery key that decrypts snapshots; store it away from them and the servers") { dataDirectory }.Runs((parsed, _) =>
        {
            Console.WriteLine(SnapshotOptions.KeyOf(MachineOptions.Directory(parsed, dataDirectory), null));
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Extract()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var name = SnapshotOptions.Name();
        name.DefaultValueFactory = null;
        var file = new Argument<string>("FILE") { Description = "Output file" };
        var from = SnapshotOptions.Target();
        var key = SnapshotOptions.Key();
        return new Command("extract", "Decrypt a snapshot into a database file for etcdutl") { name, file, from, key, dataDirectory }.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            using var locations = SnapshotOptions.Open(directory, parsed.GetValue(from));
            var (target, found) = await SnapshotOptions.FindAsync(directory, parsed.GetRequiredValue(name), locations, cancellationToken);
            await using var stream = await target.OpenAsync(found, cancellationToken);
            await SnapshotArchive.OpenAsync(stream, SnapshotOptions.KeyOf(directory, parsed.GetValue(key)), Path.GetFullPath(parsed.GetRequiredValue(file)), cancellationToken);
            return ExitCode.Done;
        });
    }

    public static string Size(long bytes) => string.Create(CultureInfo.InvariantCulture, $"{bytes / 1048576.0:0.0} MiB");

    private static string Spoken(TimeSpan time) => time.TotalMinutes < 2
        ? string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0} s")
        : time.TotalHours < 2 ? string.Create(CultureInfo.InvariantCulture, $"{time.TotalMinutes:0} min") : string.Create(CultureInfo.InvariantCulture, $"{time.TotalHours:0} h");
}
