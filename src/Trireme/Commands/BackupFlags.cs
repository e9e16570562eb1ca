using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;

namespace Trireme.Commands;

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
    public BackupPolicy? PolicyOf(ParseResult parsed, MachineConfig config) =>
        SnapshotOptions.IsConfigured(config, parsed.GetValue(Place)) ? BackupPolicy.Of(config) : null;

    public BackupRepository Open(ParseResult parsed) =>
        RepositoryOf(parsed, SnapshotTargets.Open(Machine(parsed), PlaceOf(parsed), TimeProvider.System));

    public BackupRepository RepositoryOf(ParseResult parsed, ISnapshotTarget target) => new(target, Key(parsed));

    public Task<ISnapshotTarget> OpenForRecoveryAsync(ParseResult parsed, CancellationToken cancellationToken) =>
        SnapshotTargets.OpenForRecoveryAsync(
            Machine(parsed),
            PlaceOf(parsed),
            null,
            Console.Error.WriteLine,
            TimeProvider.System,
            cancellationToken
        );

    private string PlaceOf(ParseResult parsed)
    {
        var place = parsed.GetValue(Place) ?? MachineConfig.TryLoad(Machine(parsed))?.SnapshotTarget;
        return string.IsNullOrWhiteSpace(place)
            ? throw new BackupException($"Volume backups need a target: set snapshotTarget, or pass {Place.Name}")
            : SnapshotOptions.Absolute(place);
    }
}
