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
        Description = "Its name as 'trireme snapshot ls' shows it, a file, or 'latest'",
        DefaultValueFactory = _ => Newest,
    };

    public static Option<string?> Target() => new("--from")
    {
        Description = "Where snapshots are: a directory or s3://BUCKET/PREFIX; the cluster's setting when not given",
        HelpName = "PLACE",
    };

    public static Option<RecoveryKey?> Key() => new("--recovery-key")
    {
        Description = "Opens snapshots where no server's files are; 'trireme snapshot key' on a server shows it",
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
    public static ISnapshotTarget Open(MachineDirectory directory, string? given) =>
        SnapshotTargets.Open(directory, given is null ? MachineConfig.TryLoad(directory)?.SnapshotTarget : SnapshotTargets.IsRemote(given) ? given : Path.GetFullPath(given), TimeProvider.System);

    /// <summary>The machine's own key, unless another one is given.</summary>
    public static RecoveryKey KeyOf(MachineDirectory directory, RecoveryKey? given) => given ?? RecoveryKey.Of(new PkiDirectory(directory.Pki, TimeProvider.System, NullLogger.Instance));

    /// <summary>Pin of the cluster that a machine belongs to; null when it belongs to none.</summary>
    public static string? ClusterOf(MachineDirectory directory) =>
        Path.Combine(directory.Pki, PkiDirectory.ClusterCa + ".crt") is var path && File.Exists(path) ? CertificateInspection.PublicKeyHash(path) : null;

    /// <summary>Finds a snapshot by what the user calls it.</summary>
    /// <returns>Where it is, and its name there.</returns>
    /// <exception cref="SnapshotException">There is none.</exception>
    public static async Task<(ISnapshotTarget Target, string Name)> FindAsync(MachineDirectory directory, string name, string? from, CancellationToken cancellationToken)
    {
        if (name != Newest && File.Exists(name))
        {
            return (new DirectoryTarget(Path.GetDirectoryName(Path.GetFullPath(name))!), Path.GetFileName(name));
        }

        var target = Open(directory, from);
        var cluster = ClusterOf(directory);
        var all = (await target.ListAsync(cancellationToken)).Select(s => s.Name).ToList();
        var found = name == Newest
            ? await LatestAsync(target, all.Where(n => cluster is null ? SnapshotName.TimeOf(n) is not null : SnapshotName.IsOf(n, cluster)), cancellationToken)
            : all.FirstOrDefault(n => n == name || n == name + SnapshotName.Ending);
        return found is null
            ? throw new SnapshotException($"There is no snapshot {(name == Newest ? "" : name + " ")}in {target.Place}: 'trireme snapshot ls' shows those there are, --from names another place")
            : (target, found);
    }

    private static async Task<string?> LatestAsync(ISnapshotTarget target, IEnumerable<string> names, CancellationToken cancellationToken)
    {
        foreach (var name in names.OrderByDescending(SnapshotName.TimeOf))
        {
            await using var stream = await target.OpenAsync(name, cancellationToken);
            if ((await SnapshotArchive.ReadHeaderAsync(stream, cancellationToken)).Reason != SnapshotHeader.BeforeRestore)
            {
                return name;
            }
        }

        return null;
    }
}
