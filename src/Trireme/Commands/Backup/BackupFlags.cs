using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Commands.Backup;

/// <summary>The flags that say where backups are and what opens them.</summary>
internal sealed class BackupFlags(bool isWriting)
{
    private readonly Option<string> _dataDirectory = MachineOptions.DataDirectory();
    private readonly Option<RecoveryKey?> _key = SnapshotOptions.Key();

    public Option<string?> Place { get; } =
        new(isWriting ? "--to" : "--from")
        {
            Description = "Directory or s3://BUCKET/PREFIX; snapshotTarget by default",
            HelpName = "PLACE",
        };

    public Command AddTo(Command command)
    {
        command.Add(Place);
        if (!isWriting)
        {
            command.Add(_key);
        }

        command.Add(_dataDirectory);
        return command;
    }

    public MachineDirectory Machine(ParseResult parsed) => MachineOptions.Directory(parsed, _dataDirectory);

    public RecoveryKey Key(ParseResult parsed) =>
        SnapshotOptions.KeyOf(Machine(parsed), isWriting ? null : parsed.GetValue(_key));

    /// <summary>Null for another cluster's key, whose backups have other names.</summary>
    public string? Site(ParseResult parsed) =>
        parsed.GetValue(_key) is null ? SnapshotOptions.SiteOf(Machine(parsed)) : null;

    /// <summary>Null for a place other than the cluster's target, whose backups are neither recorded nor pruned.</summary>
    public BackupPolicy? PolicyOf(ParseResult parsed, BackupServer server) =>
        SnapshotOptions.IsConfigured(server.Config, parsed.GetValue(Place)) ? server.Policy : null;

    public BackupRepository Open(ParseResult parsed) =>
        new(SnapshotTargets.Open(Machine(parsed), PlaceOf(parsed), TimeProvider.System), Key(parsed));

    /// <summary>Also shows what was deleted from a locked bucket.</summary>
    /// <param name="parsed">The command line.</param>
    /// <param name="isRestore">Whether an outage of the target is waited out.</param>
    /// <param name="cancellationToken">Stops asking.</param>
    public async Task<BackupRepository> OpenForReadingAsync(
        ParseResult parsed,
        bool isRestore,
        CancellationToken cancellationToken
    )
    {
        var key = Key(parsed);
        var target = await SnapshotTargets.OpenForRecoveryAsync(
            Machine(parsed),
            PlaceOf(parsed),
            null,
            Warn,
            TimeProvider.System,
            cancellationToken
        );
        return new(target, key, isRestore ? new(TimeProvider.System, Warn) : null);
    }

    public static void Warn(string text) => Console.Error.WriteLine(TerminalText.Escape(text));

    private string PlaceOf(ParseResult parsed)
    {
        var place = parsed.GetValue(Place) ?? MachineConfig.TryLoad(Machine(parsed))?.SnapshotTarget;
        return string.IsNullOrWhiteSpace(place)
            ? throw new BackupException($"Volume backups need a target: set snapshotTarget, or pass {Place.Name}")
            : SnapshotOptions.Absolute(place);
    }
}
