using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Commands.Backup;

/// <summary>How a snapshot is taken.</summary>
/// <param name="To">Null for the configured location.</param>
/// <param name="Reason">Stored with it.</param>
internal sealed record SnapshotRequest(string? To, string Reason)
{
    public bool Proves { get; init; }

    /// <summary>At the cluster's target, this also makes it a backup with the volumes' last copies.</summary>
    public bool Prunes { get; init; }

    /// <summary>Writes its set, wherever it goes.</summary>
    public SetWriter? Writer { get; init; }
}

/// <summary>Takes a snapshot, checks it, and records it in the cluster and in a set.</summary>
internal static class SnapshotSaver
{
    // A snapshot must be possible without the API.
    private static readonly TimeSpan s_apiTimeout = TimeSpan.FromSeconds(10);

    /// <exception cref="SnapshotException">It is not where it was meant to be, which scripts take success to mean.</exception>
    public static async Task SaveAsync(
        PhaseContext context,
        SnapshotRequest request,
        CancellationToken cancellationToken
    )
    {
        var (directory, config) = (context.Directory, context.Config);
        var setting = SnapshotOptions.IsConfigured(config, request.To) ? config.SnapshotTarget : null;
        await using var server = setting is null ? null : new BackupServer(directory);
        using var locations = SnapshotOptions.Open(directory, request.To);
        locations.CheckPrimary = (target, stop) =>
            server is null
                ? TargetIdentity.InspectAsync(directory, target.Place, MachineClock.Time, stop)
                : CheckTargetAsync(server, stop);
        var taken = await new SnapshotTaker(
            directory,
            config,
            MachineClock.Time,
            context.Logger,
            Console.WriteLine
        ).TakeAsync(locations, request.Reason, cancellationToken);
        Console.WriteLine(
            $"Saved {taken.Header.Objects} objects in {taken.Name} ({SnapshotCommand.Size(taken.Bytes)}) in {taken.Target.Place}"
        );

        var isLocal = taken.Target.Place.TrimEnd('/') == directory.Snapshots;
        using var local = LocalPruner.Open(directory, config);
        var marks = isLocal && (request.Proves || request.Prunes) ? local?.Snapshots : null;
        await (marks?.MarkUnverifiedAsync(taken.Name, cancellationToken) ?? Task.CompletedTask);

        // A copy elsewhere must not delay the next snapshot to the target.
        var isScheduled = config.SnapshotTarget is null || setting is not null;
        var isAtTarget = setting is not null && taken.Warning is null;

        // Before the proof: one that cannot be proved counts as taken, or its successors would come every few minutes.
        await (isScheduled ? NoteAsync(context, taken, null, null, cancellationToken) : Task.CompletedTask);

        // Also before the test, which may need the space, or be killed.
        var pruner = request.Prunes && (isLocal || request.To is null) ? local : null;
        await (pruner?.MakeRoomAsync(isLocal ? taken.Name : null, cancellationToken) ?? Task.CompletedTask);
        var (proof, failure) = await TryProveAsync(
            directory,
            taken,
            request,
            isAtTarget,
            restores: request.Proves,
            cancellationToken
        );
        string? skippedProof = null;
        if (failure is SnapshotException { IsDiskFull: true })
        {
            // The snapshot is still a backup, although the command fails.
            skippedProof = $"{taken.Name} is saved, but got no test restore. {failure.Message}";
            (proof, failure) = await TryProveAsync(
                directory,
                taken,
                request,
                isAtTarget,
                restores: false,
                cancellationToken
            );
        }

        if (marks is not null && failure is null)
        {
            await marks.MarkGoodAsync(taken.Name, cancellationToken);
            await (pruner?.MakeRoomAsync(taken.Name, cancellationToken) ?? Task.CompletedTask);
        }

        if (isScheduled && failure is null && (proof is not null || isAtTarget))
        {
            TargetSnapshot? atTarget = isAtTarget
                ? new(setting!, taken.Header.Created, SnapshotTargets.IsOnOwnDisk(directory, setting!))
                : null;
            await NoteAsync(context, taken, proof, atTarget, cancellationToken);
        }

        if (taken.Warning is null && (request.Writer is not null || (isAtTarget && request.Prunes)))
        {
            await WriteSetAsync(server, taken, request.Writer, failure, cancellationToken);
        }
        else if (failure is null && !isLocal && request is { Prunes: true, To: { } place })
        {
            await PruneAsync(directory, config, SnapshotOptions.Absolute(place), dryRun: false, cancellationToken);
        }

        if ((failure?.Message ?? taken.Warning ?? skippedProof) is { } problem)
        {
            throw new SnapshotException(problem, failure);
        }
    }

    /// <summary>Deletes the expired snapshots of a place, with their sets.</summary>
    public static async Task PruneAsync(
        MachineDirectory directory,
        MachineConfig config,
        string place,
        bool dryRun,
        CancellationToken cancellationToken
    )
    {
        if (place.TrimEnd('/') == directory.Snapshots && !SnapshotOptions.IsConfigured(config, place))
        {
            await LocalPruner.PruneAsync(directory, config, dryRun, cancellationToken);
            return;
        }

        await using var server = new BackupServer(directory);
        using var repository = server.Open(place);
        await new BackupPruner(server.Client, server.Context, repository, server.Policy)
        {
            IsDryRun = dryRun,
        }.PruneSetsAsync(cancellationToken);
    }

    private static async Task CheckTargetAsync(BackupServer server, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(s_apiTimeout, MachineClock.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        using var repository = server.OpenTarget();
        try
        {
            await BackupRecord.ReadAsync(server.Client, stop.Token);
            await server.LedgerOf(repository, server.Policy)!.CheckTargetAsync(cancellationToken);
        }
        catch (Exception error)
            when (error is ApiException or ApiUnavailableException or OperationCanceledException
                && !cancellationToken.IsCancellationRequested
            )
        {
            Console.WriteLine("The API does not answer, so it is not checked whether the target is the usual one");
        }
    }

    private static async Task<(DrillResult? Proof, Exception? Failure)> TryProveAsync(
        MachineDirectory directory,
        TakenSnapshot taken,
        SnapshotRequest request,
        bool isAtTarget,
        bool restores,
        CancellationToken cancellationToken
    )
    {
        var key = SnapshotOptions.KeyOf(directory, null);
        try
        {
            if (restores)
            {
                return (
                    await SnapshotCommand.ProveAsync(directory, taken.Target, taken.Name, key, cancellationToken),
                    null
                );
            }

            // The schedule downloads only within its allowance. A bucket checks each upload against its checksum.
            var isCheckedUpload =
                request.Reason == "schedule" && SnapshotTargets.IsRemote(taken.Target.Place) && taken.Bytes > 0;
            var isWorthReading = isAtTarget ? !isCheckedUpload : request.Prunes || request.Proves;
            await (
                isWorthReading
                    ? SnapshotCommand.ReadBackAsync(taken.Target, taken.Name, key, cancellationToken)
                    : Task.CompletedTask
            );
            return (null, null);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return (null, error);
        }
    }

    private static async Task WriteSetAsync(
        BackupServer? server,
        TakenSnapshot taken,
        SetWriter? writer,
        Exception? failure,
        CancellationToken cancellationToken
    )
    {
        using var repository = server?.OpenTarget();
        if (server?.LedgerOf(repository!, server.Policy) is { } ledger)
        {
            await ledger.UpdateAsync(
                record => record.WithDownload(taken.Target.DownloadedBytes, MachineClock.Time.GetUtcNow()),
                cancellationToken
            );
        }

        writer ??= new(server!.Client, server.Context, repository!, server.Policy);
        var set = await writer.WriteAsync(
            taken.Name,
            failure is null ? null : $"its snapshot has failed its test: {failure.Message}",
            cancellationToken
        );
        foreach (
            var line in set.LeftOut()
                .Select(omission => $"Not backed up: {omission}")
                .Concat(set.Problems().Select(problem => $"Incomplete: {problem}"))
        )
        {
            Console.WriteLine(TerminalText.Escape(line));
        }
    }

    // The snapshot is there whether the cluster can note it or not.
    private static async Task NoteAsync(
        PhaseContext context,
        TakenSnapshot taken,
        DrillResult? proof,
        TargetSnapshot? atTarget,
        CancellationToken cancellationToken
    )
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
                AtTarget = atTarget
                    ?? (before?.AtTarget?.Target == context.Config.SnapshotTarget ? before?.AtTarget : null),
                Warning = taken.Warning,
                DatabaseBytes = taken.Header.DatabaseBytes,
                Proved = proof?.Finished ?? before?.Proved,
                ProofSeconds = proof?.Duration.TotalSeconds ?? before?.ProofSeconds,
            }.WriteAsync(context.Admin(), cancellationToken);
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            Console.WriteLine(
                $"The snapshot could not be recorded in the API, so 'trireme status' will not show it: {e.Message}"
            );
        }
    }
}
