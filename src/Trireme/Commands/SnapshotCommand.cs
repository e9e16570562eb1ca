using System.CommandLine;
using System.Globalization;
using Spectre.Console;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands;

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
            await SaveAsync(context, parsed.GetValue(to), parsed.GetRequiredValue(reason), parsed.GetValue(prove), parsed.GetValue(prune), cancellationToken);
            return ExitCode.Done;
        });
    }

    /// <summary>Takes a snapshot, reads it back, and records it. Returns its name.</summary>
    /// <exception cref="SnapshotException">It is not where it was meant to be, which scripts take success to mean.</exception>
    public static async Task<string> SaveAsync(PhaseContext context, string? to, string reason, bool prove, bool prune, CancellationToken cancellationToken)
    {
        var (directory, config) = (context.Directory, context.Config);
        using var locations = SnapshotOptions.Open(directory, to);
        var taken = await new SnapshotTaker(directory, config, MachineClock.Time, context.Logger, Console.WriteLine).TakeAsync(locations, reason, cancellationToken);
        var (target, key) = (taken.Target, SnapshotOptions.KeyOf(directory, null));
        Console.WriteLine($"Saved {taken.Header.Objects} objects in {taken.Name} ({Size(taken.Bytes)}) in {target.Place}");

        // A copy elsewhere must not delay the next snapshot to the target.
        var isScheduled = config.SnapshotTarget is null || SnapshotOptions.IsConfigured(config, to);

        // Before the proof: one that cannot be proved counts as taken, else its successors would come every few minutes and push out all good ones.
        await (isScheduled ? NoteAsync(context, taken, null, null, cancellationToken) : Task.CompletedTask);
        if (prune)
        {
            await PruneAsync(directory, config, locations.Fallback, dryRun: false, cancellationToken);
            if (target != locations.Fallback)
            {
                await PruneAsync(directory, config, target, dryRun: false, cancellationToken);
            }
        }

        var proof = prove ? await ProveAsync(directory, target, taken.Name, key, cancellationToken) : null;
        TargetSnapshot? atTarget = null;
        if (isScheduled && taken.Warning is null && config.SnapshotTarget is { } setting)
        {
            await (prove ? Task.CompletedTask : ReadBackAsync(target, taken.Name, key, cancellationToken));
            atTarget = new(setting, taken.Header.Created, SnapshotTargets.IsOnOwnDisk(directory, setting));
        }

        await (isScheduled && (prove || atTarget is not null) ? NoteAsync(context, taken, proof, atTarget, cancellationToken) : Task.CompletedTask);
        return taken.Warning is { } warning ? throw new SnapshotException(warning) : taken.Name;
    }

    private static async Task<SnapshotHeader> ReadBackAsync(ISnapshotTarget target, string name, RecoveryKey key, CancellationToken cancellationToken)
    {
        await using var stream = await target.OpenAsync(name, cancellationToken);
        return (await SnapshotArchive.OpenAsync(stream, key, null, cancellationToken)).Header;
    }

    // The snapshot is there whether the cluster can note it or not.
    private static async Task NoteAsync(PhaseContext context, TakenSnapshot taken, DrillResult? proof, TargetSnapshot? atTarget, CancellationToken cancellationToken)
    {
        try
        {
            var before = await SnapshotRecord.ReadAsync(context.Admin(), cancellationToken);
            await new SnapshotRecord
            {
                Name = taken.Name,
                Taken = taken.Header.Created,
                Machine = taken.Header.Machine,
                Place = taken.Target.Place,
                Target = context.Config.SnapshotTarget ?? "",
                AtTarget = atTarget ?? (before?.AtTarget?.Target == context.Config.SnapshotTarget ? before?.AtTarget : null),
                Warning = taken.Warning,
                DatabaseBytes = taken.Header.DatabaseBytes,
                Proved = proof?.Finished ?? before?.Proved,
                ProofSeconds = proof?.Duration.TotalSeconds ?? before?.ProofSeconds,
            }.WriteAsync(context.Admin(), cancellationToken);
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            Console.WriteLine($"The snapshot could not be recorded in the API, so 'trireme status' will not show it: {e.Message}");
        }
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
            using var locations = SnapshotOptions.Open(directory, parsed.GetValue(from));
            await PruneAsync(directory, config, locations.Fallback, parsed.GetValue(dryRun), cancellationToken);
            await PruneAsync(directory, config, locations.Primary, parsed.GetValue(dryRun), cancellationToken);
            return ExitCode.Done;
        });
    }

    // Each place counts by itself: local snapshots must not push out those that would survive this machine.
    private static async Task PruneAsync(MachineDirectory directory, MachineConfig config, ISnapshotTarget? target, bool dryRun, CancellationToken cancellationToken)
    {
        if (target is null)
        {
            return;
        }

        var own = (await target.ListAsync(cancellationToken)).Select(s => s.Name).Where(n => SnapshotName.IsOf(n, SnapshotOptions.SiteOf(directory)!));
        foreach (var name in config.SnapshotRetention.Expired(own, MachineClock.Time.GetUtcNow()))
        {
            if (!dryRun)
            {
                await target.DeleteAsync(name, cancellationToken);
            }

            Console.WriteLine($"{(dryRun ? "Would remove" : "Removed")} {name}");
        }
    }

    private static Command Key()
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

    private static string Size(long bytes) => string.Create(CultureInfo.InvariantCulture, $"{bytes / 1048576.0:0.0} MiB");

    private static string Spoken(TimeSpan time) => time.TotalMinutes < 2
        ? string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0} s")
        : time.TotalHours < 2 ? string.Create(CultureInfo.InvariantCulture, $"{time.TotalMinutes:0} min") : string.Create(CultureInfo.InvariantCulture, $"{time.TotalHours:0} h");
}
