using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Reconciling;
using Trireme.Cluster.Turns;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>Runs on every server. It keeps the settings record, and the copies that other machines read.</summary>
internal sealed class SettingsPublisher(MachineDirectory directory, IApiClient admin, TimeProvider time)
{
    private const string SnapshotAddressFile = "snapshot-virtual-ip";

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(2);

    private readonly LocalSettings _local = new(directory);

    /// <summary>Commits a pending revision if its rollout succeeded, and drops it otherwise.</summary>
    public static async Task SettleAsync(
        IApiClient admin,
        string id,
        Rollout? ended,
        CancellationToken cancellationToken
    )
    {
        var secret = SettingsSecret.OfServers(admin);
        if (await secret.ReadAsync(cancellationToken) is { } known)
        {
            await secret.UpdateAsync(record => Task.FromResult(Settle(record ?? known)), cancellationToken);
        }

        SettingsRecord Settle(SettingsRecord record) =>
            ended?.State switch
            {
                _ when record.Pending?.Id != id => record,
                RolloutState.Done => record.Commit(record.Pending!),
                RolloutState.Failed => record with { Pending = null, Failure = ended!.Message ?? "the rollout failed" },
                _ => record with { Pending = null },
            };
    }

    /// <summary>Reads the record. A missing one is created from this server's settings.</summary>
    public Task<SettingsRecord> EnsureAsync(CancellationToken cancellationToken) =>
        SettingsSecret.OfServers(admin).UpdateAsync(record => Task.FromResult(record ?? Seed()), cancellationToken);

    /// <summary>Updates the nodes' copy, and returns the record.</summary>
    public async Task<SettingsRecord> PublishAsync(CancellationToken cancellationToken)
    {
        await ReplaceSnapshotAddressAsync(cancellationToken);

        // The record is read after the copy, so that a slow server cannot overwrite a newer copy.
        SettingsRecord? record = null;
        await SettingsSecret
            .OfNodes(admin)
            .UpdateAsync(
                async _ =>
                {
                    record = await EnsureAsync(cancellationToken);
                    return record.For(MachineRole.Worker);
                },
                cancellationToken
            );
        return record!;
    }

    public async Task RunAsync(ILogger logger, CancellationToken cancellationToken)
    {
        var retries = new RetryLog("publish the cluster's settings", time, logger);
        while (true)
        {
            var pause = s_pause;
            try
            {
                await RoundAsync(cancellationToken);
                retries.Succeeded();
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                retries.Failed(e);
                pause = s_retry;
            }

            await Task.Delay(pause, time, cancellationToken);
        }
    }

    /// <summary>Settles a pending revision whose rollout has ended or was deleted.</summary>
    public async Task SettleAbandonedAsync(SettingsRecord record, CancellationToken cancellationToken)
    {
        if (record.Pending is not { } pending)
        {
            return;
        }

        var last = await new RolloutStore(admin.Confirmed()).ReadAsync(cancellationToken);
        var own = last?.Argument == pending.Id ? last : null;
        if (own is not { IsActive: true })
        {
            await SettleAsync(admin, pending.Id, own, cancellationToken);
        }
    }

    /// <summary>Makes this server's virtual IP the restored cluster's. The snapshot's may have been given up since.</summary>
    /// <remarks>It leaves a note for the supervisor, because the restore may be killed once etcd is replaced.</remarks>
    /// <param name="directory">The restoring server, while its API server is stopped.</param>
    /// <param name="inSnapshot">The address that the cluster had at the time of the snapshot.</param>
    public static void KeepVirtualIP(MachineDirectory directory, string inSnapshot) =>
        PrivateFile.Write(directory.Within(SnapshotAddressFile), inSnapshot, durable: true);

    public SettingsRecord Seed()
    {
        var (revision, config) = (_local.Load().Revision, _local.Config);

        // Joining machines get the other settings of 'trireme init' from a ConfigMap, which must hold no secret.
        var secrets = ClusterSetting.All.Where(s => s is { Kind: SettingKind.Cluster, IsSecret: true });
        foreach (
            var key in secrets.Select(s => s.Key).Where(key => config.CreatedCluster && config.ValueOf(key).Length > 0)
        )
        {
            revision.Values.TryAdd(key, config.ValueOf(key));
        }

        return new(revision);
    }

    private async Task ReplaceSnapshotAddressAsync(CancellationToken cancellationToken)
    {
        const string Key = MachineConfig.VirtualIPKey;
        var note = directory.Within(SnapshotAddressFile);
        if (await ReadNoteAsync() is not { } inSnapshot)
        {
            return;
        }

        var own = _local.Config.ValueOf(Key);
        await SettingsSecret
            .OfServers(admin)
            .UpdateAsync(record => Task.FromResult(Keep(record ?? Seed())), cancellationToken);
        File.Delete(note);

        async Task<string?> ReadNoteAsync()
        {
            try
            {
                return File.Exists(note) ? await File.ReadAllTextAsync(note, cancellationToken) : null;
            }
            catch (FileNotFoundException)
            {
                return null; // The supervisor and the restore both publish, and the other was faster.
            }
        }

        SettingsRecord Keep(SettingsRecord record) =>
            own != (record.Current.Values.GetValueOrDefault(Key) ?? inSnapshot)
                ? record with
                {
                    Current = record.Current.With(Key, own),
                    Previous = record.Previous?.With(Key, own),
                }
                : record;
    }

    private async Task RoundAsync(CancellationToken cancellationToken)
    {
        var record = await PublishAsync(cancellationToken);
        var config = _local.Config;
        if (config.HoldsStore)
        {
            await using var store = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
            await store.WriteNoteAsync(
                WitnessSettingsChannel.RecordKey,
                record.For(MachineRole.Witness).ToJson(),
                cancellationToken
            );
        }

        await SettleAbandonedAsync(record, cancellationToken);

        // A rollout that has just ended makes the record outdated.
        var latest = record.Pending is null ? record : await EnsureAsync(cancellationToken);
        await UpdateObjectsAsync(latest.Current, config, cancellationToken);

        using var changed = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] watches =
        [
            SettingsSecret.OfServers(admin).WaitForChangeAsync(record, changed.Token),
            SettingsSecret.OfNodes(admin).WaitForChangeAsync(record.For(MachineRole.Worker), changed.Token),
        ];
        var first = await Task.WhenAny(watches);
        await changed.CancelAsync();
        await Task.WhenAll(watches).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first;
    }

    /// <summary>Updates the API objects that follow from the committed settings.</summary>
    public async Task UpdateObjectsAsync(
        SettingsRevision current,
        MachineConfig config,
        CancellationToken cancellationToken
    )
    {
        var values = current
            .Baseline.Concat(current.Values)
            .Where(entry => ClusterSetting.Find(entry.Key) is { Kind: SettingKind.Cluster, IsSecret: false })
            .ToList();
        if (values.Count == 0)
        {
            return;
        }

        // Join reads this ConfigMap first, and older versions read nothing else.
        var map = await admin.GetAsync<ConfigMap>(JoinMaterial.System, JoinMaterial.ConfigName, cancellationToken);
        var before = JoinMaterial.Merge(
            map,
            new MachineConfig { Name = config.Name, AdvertiseAddress = config.AdvertiseAddress }
        );
        var after = before.WithValues(values);

        // This comes first, because the ConfigMap is what shows the difference after a crash.
        if (after.PublicServer != before.PublicServer)
        {
            var authority = await File.ReadAllTextAsync(Path.Combine(directory.Pki, "ca.crt"), cancellationToken);
            await Manifest.Of(JoinMaterial.ClusterInfo(after, authority)).ApplyAsync(admin, cancellationToken);
        }

        if (after.ToClusterYaml() != before.ToClusterYaml())
        {
            map.Data = JoinMaterial.Config(after).Data;
            await admin.UpdateAsync(map, cancellationToken);
        }

        if (values.Exists(entry => entry.Key == MachineConfig.DisableKey))
        {
            await new BuiltInObjects(admin).SyncAsync(after, cancellationToken);
        }
    }
}
