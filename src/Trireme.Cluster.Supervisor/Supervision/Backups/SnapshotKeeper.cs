using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Primitives;
using Trireme.Storage;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Cluster.Supervision.Backups;

/// <summary>Takes snapshots and volume backups when they are due. Each server looks, and the one whose etcd member leads does it for all.</summary>
/// <remarks>The work itself is another process's, whose memory goes with it.</remarks>
internal sealed class SnapshotKeeper(
    MachineDirectory directory, Func<MachineConfig> config, Func<IReadOnlyList<string>> program, IApiClient client, IEventRecorder events, TimeProvider time, ILogger logger)
{
    /// <summary>A restore of at most so much is cheap enough to be tried with each snapshot; a larger one is once a day.</summary>
    internal const long CheapProof = 256 << 20;

    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_retry = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_proofInterval = TimeSpan.FromDays(1);

    private readonly VolumeBackupKeeper _volumes = new(directory, program, client, events, time, logger);
    private long _databaseBytes;
    private long? _failedAt;

    /// <summary>Called with the reason when a scheduled snapshot fails.</summary>
    public Action<string>? Failed { get; init; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var hasLed = false;
        while (true)
        {
            // The last leader's machine may still be at it: a new one waits for a round.
            await Polling.NextAsync(s_interval, time, cancellationToken);
            var leads = await LeadsAsync(cancellationToken);
            if (leads && hasLed && !await TendAsync(cancellationToken))
            {
                _failedAt = time.GetTimestamp();
            }

            hasLed = leads;
        }
    }

    /// <summary>Whether a snapshot is also to be proved by restoring it.</summary>
    internal static bool IsProofDue(SnapshotRecord? last, DateTimeOffset now) =>
        last is not { Proved: { } proved } || last.DatabaseBytes <= CheapProof || now - proved >= s_proofInterval;

    // A snapshot without the volumes would become the latest, from which a second attempt would start.
    private async Task<bool> IsBeingRestoredAsync(CancellationToken cancellationToken) =>
        BackupSite.Of(directory).Id is [_, ..] site
        && (await client.FindAsync<ConfigMap>("kube-system", BackupSite.RestoreRecord, cancellationToken))?.Data?.GetValueOrDefault(BackupSite.UnfinishedKey) == site;

    private async Task<bool> LeadsAsync(CancellationToken cancellationToken)
    {
        var current = config();
        if (current.EtcdMember.Length == 0)
        {
            // With an external etcd every server tries, and a Lease keeps their volume backups apart.
            return current.ExternalEtcd.IsUsed;
        }

        try
        {
            var own = EtcdAddresses.ClientUrl(current.AdvertiseAddress);
            using var store = EtcdMembers.CreateClient(directory, [own], time);
            var status = await store.StatusAsync(own, cancellationToken);
            _databaseBytes = status.DbSizeBytes;
            return status.IsLeader;
        }
        catch (Exception e) when (e is StoreUnavailableException or EtcdRefusedException or IOException)
        {
            return false;
        }
    }

    /// <summary>Takes a snapshot if one is due; false when that failed.</summary>
    internal async Task<bool> TendAsync(CancellationToken cancellationToken)
    {
        try
        {
            // While the cluster stops or starts, pods cannot run their hooks and some volumes are away.
            if (PauseMarker.ShutdownIn(directory) is not null || await IsBeingRestoredAsync(cancellationToken))
            {
                return true;
            }

            var last = await SnapshotRecord.ReadAsync(client, cancellationToken);
            var (current, policy) = (config(), BackupPolicy.Of(config(), directory));
            var mayTry = current.HoldsStore && policy.Retention.Interval > TimeSpan.Zero && !(_failedAt is { } failed && time.GetElapsedTime(failed) < s_retry);

            // A snapshot that went to an earlier target does not count.
            var isOfOtherTarget = last?.Target is { } target && target != (policy.Target ?? "");
            var plan = await _volumes.TendAsync(policy, isOfOtherTarget ? null : last?.Taken, cancellationToken);
            var isDue = plan?.IsSetDue ?? (policy.Retention.IsDue(last?.Taken, time.GetUtcNow()) || isOfOtherTarget);
            var hasFallenBack = last?.Warning is not null && !isOfOtherTarget && (!isDue || last.Taken >= plan?.RoundStarted);
            if (mayTry && (isDue || hasFallenBack))
            {
                // Naming the target turns the fallback off, so that retries do not pile up local snapshots.
                string[] options = hasFallenBack ? ["--to", current.SnapshotTarget ?? directory.Snapshots] : [];
                await SaveAsync(IsProofDue(last, time.GetUtcNow()) && plan?.MayProveSnapshot != false, options, cancellationToken);
            }
            else if (plan is not null)
            {
                _volumes.TendHistory(plan, cancellationToken);
            }

            return true;
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            return true; // the cluster is coming up, or has other worries: the next round asks again
        }
        catch (PhaseException e)
        {
            logger.LogError("The scheduled snapshot failed, retrying in {Retry} minutes: {Reason}", s_retry.TotalMinutes, e.Message);
            events.OfNode(config().Name, "Warning", "SnapshotFailed", e.Message);
            Failed?.Invoke(e.Message);
            return false;
        }
    }

    private async Task SaveAsync(bool prove, string[] options, CancellationToken cancellationToken)
    {
        List<string> arguments = ["snapshot", "save", "--for", "schedule", "--prune", .. options];
        if (prove)
        {
            arguments.Add("--prove");
        }

        var timeout = SnapshotTimeouts.Scheduled(_databaseBytes);
        var output = await OwnCommand.RunAsync(
            program(), directory, arguments, cancellationToken, timeout, time, isBackground: true);
        logger.LogInformation("{Output}", output.ReplaceLineEndings("; "));
    }
}
