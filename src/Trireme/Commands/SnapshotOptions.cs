using System.CommandLine;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;

namespace Trireme.Commands;

/// <summary>Options that the commands for snapshots share.</summary>
internal static class SnapshotOptions
{
    public const string Newest = "latest";

    public static Argument<string> Name() => new("SNAPSHOT")
    {
        Description = "A name from 'trireme snapshot list', a file, or 'latest'",
        DefaultValueFactory = _ => Newest,
    };

    public static Option<string?> Target() => new("--from")
    {
        Description = "Snapshot directory or s3://BUCKET/PREFIX; the configured location by default",
        HelpName = "PLACE",
    };

    public static Option<RecoveryKey?> Key() => new("--recovery-key")
    {
        Description = "Key from 'trireme snapshot key', to decrypt snapshots on a new machine",
        HelpName = "KEY",
        CustomParser = result =>
        {
            if (!RecoveryKey.TryParse(result.Tokens[0].Value, out var key))
            {
                result.AddError("--recovery-key must be 64 hexadecimal digits, with or without dashes");
            }

            return key;
        },
    };

    /// <summary>The target of a command line.</summary>
    public static SnapshotLocations Open(MachineDirectory directory, string? given)
    {
        if (given is null)
        {
            return SnapshotLocations.Configured(directory, MachineConfig.TryLoad(directory)?.SnapshotTarget, TimeProvider.System);
        }

        return SnapshotLocations.Only(directory, Absolute(given), TimeProvider.System);
    }

    public static string Absolute(string place) => SnapshotTargets.IsRemote(place) ? place : Path.GetFullPath(place);

    /// <summary>Whether a place on the command line is missing, or names snapshotTarget.</summary>
    public static bool IsConfigured(MachineConfig config, string? given) => given is null || Absolute(given).TrimEnd('/') == config.SnapshotTarget?.TrimEnd('/');

    /// <summary>What the names of this machine's snapshots begin with; null when it belongs to no cluster.</summary>
    public static string? SiteOf(MachineDirectory directory) => ClusterOf(directory) is { } pin ? BackupSite.Of(directory).NameOf(pin) : null;

    /// <summary>The machine's own key, unless another one is given.</summary>
    public static RecoveryKey KeyOf(MachineDirectory directory, RecoveryKey? given) => given ?? RecoveryKey.Of(new PkiDirectory(directory.Pki, TimeProvider.System, NullLogger.Instance));

    /// <summary>Pin of the cluster that a machine belongs to; null when it belongs to none.</summary>
    public static string? ClusterOf(MachineDirectory directory) =>
        Path.Combine(directory.Pki, PkiDirectory.ClusterCa + ".crt") is var path && File.Exists(path) ? CertificateInspection.PublicKeyHash(path) : null;

    /// <summary>Finds a snapshot by what the user calls it.</summary>
    /// <returns>Where it is, and its name there.</returns>
    /// <exception cref="SnapshotException">There is none.</exception>
    public static async Task<(ISnapshotTarget Target, string Name)> FindAsync(MachineDirectory directory, string name, SnapshotLocations locations, CancellationToken cancellationToken)
    {
        if (name != Newest && File.Exists(name))
        {
            return (new DirectoryTarget(Path.GetDirectoryName(Path.GetFullPath(name))!, TimeProvider.System), Path.GetFileName(name));
        }

        // A local snapshot within the schedule's interval loses no more than the operator has accepted.
        var interval = locations.Fallback is null ? null : MachineConfig.TryLoad(directory)?.SnapshotRetention.Interval;
        var recent = TimeProvider.System.GetUtcNow() - (interval > TimeSpan.Zero ? interval.Value : TimeSpan.FromHours(1));
        var found = name == Newest
            ? await locations.FindLatestAsync(SiteOf(directory), recent, Console.Error.WriteLine, cancellationToken)
            : await locations.FindAsync(name, cancellationToken);
        return found is null
            ? throw new SnapshotException(
                $"There is no snapshot {(name == Newest ? "" : name + " ")}in {locations.Primary.Place}: list snapshots with 'trireme snapshot list', or use --from for another location")
            : (found.Target, found.Name);
    }
}
