using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Recovery;

/// <summary>Fills the volumes of a restored site whose machines have joined, and waits for its applications.</summary>
internal sealed class SiteRefill(PhaseContext context, RecoverySource source)
{
    private static readonly TimeSpan s_startTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(1);

    private readonly IApiClient _client = context.Admin().Confirmed();

    public async Task RunAsync(CancellationToken stop)
    {
        var record = await RecoveryRecord.ReadAsync(_client, context.Directory, stop)
            ?? throw new PhaseException("this cluster is not being restored");
        if (record.Successors is null)
        {
            var successors = await NodeMap.ChooseAsync(_client, record.Nodes.Select(node => node.Name), stop);
            await LabelNodesAsync(record.Nodes, successors, stop);
            record = await (record with { Successors = successors }).WriteAsync(_client, stop);
        }

        await FillAsync(record, stop);
        var late = await WaitAsync(record.Workloads, stop);
        await (record with { Stage = RecoveryStage.Finished }).WriteAsync(_client, stop);
        if (late.Count > 0)
        {
            throw new PhaseException(
                $"all data is restored, but these are not ready: {string.Join(", ", late)}. See 'trireme why'"
            );
        }
    }

    // Only a node of the same name gets the taints: another may have to take all pods.
    private async Task LabelNodesAsync(
        List<FormerNode> former,
        Dictionary<string, string> successors,
        CancellationToken stop
    )
    {
        foreach (var old in former)
        {
            var name = successors[old.Name];
            context.Say($"{name} gets the labels and local volumes of the former {old.Name}");
            await ApiRetry.RunAsync(token => UpdateAsync(old, name, token), context.Time, stop);
        }

        async Task UpdateAsync(FormerNode old, string name, CancellationToken token)
        {
            var node = await _client.GetAsync<Node>(null, name, token);
            var taints = (node.Spec?.Taints ?? [])
                .Select(taint => new[] { taint.Key!, taint.Value ?? "", taint.Effect! })
                .ToList();
            var labels = old
                .Labels.Where(label => node.Metadata.Labels?.ContainsKey(label.Key) != true)
                .Select(label => KeyValuePair.Create(label.Key, (JsonNode?)label.Value));
            var patch = new JsonObject { ["metadata"] = new JsonObject { ["labels"] = new JsonObject(labels) } };
            if (name == old.Name && old.Taints.Count > 0)
            {
                var all = taints.Concat(old.Taints).DistinctBy(taint => (taint[0], taint[2]));
                patch["spec"] = new JsonObject
                {
                    ["taints"] = new JsonArray([
                        .. all.Select(taint => new JsonObject
                        {
                            ["key"] = taint[0],
                            ["value"] = taint[1],
                            ["effect"] = taint[2],
                        }),
                    ]),
                };
            }

            await _client.PatchAsync<Node>(
                null,
                name,
                Patch.Merge(Encoding.UTF8.GetBytes(patch.ToJsonString())),
                null,
                token
            );
        }
    }

    private async Task FillAsync(RecoveryRecord record, CancellationToken stop)
    {
        using var ceph = CephVolumes.TryConnect(context.Directory);
        using var nodes = new NodeClient(_client, context.Directory, context.Time);
        using var repository = (await source.OpenAsync(context.Directory, context.Say, context.Time, stop)).Repository;
        var restorer = new ClaimRestorer(
            _client,
            new(context.Directory, ceph, context.Time, context.Logger)
            {
                Nodes = nodes,
                Report = context.Say,
                Warn = context.Say,
            },
            repository
        );
        var former = new BackupSite([.. BackupSite.Of(context.Directory).Lineage.Skip(1)]);
        var copies = new CopyFinder(
            repository,
            await BackupCatalog.ReadAsync(repository, stop),
            record.Snapshot,
            former,
            isLatest: record.AsOf is null
        );
        var present = (await _client.ListAsync<PersistentVolume>(null, null, stop))
            .Items.Select(volume => volume.Metadata.Name)
            .ToHashSet();
        var claims = (await _client.ListAsync<PersistentVolumeClaim>(null, null, stop)).Items.FindAll(claim =>
            claim is { Metadata.DeletionTimestamp: null, Spec.VolumeName: [_, ..] volume } && !present.Contains(volume)
        );
        var backups = new List<(PersistentVolumeClaim Claim, FoundCopy Copy)>();
        foreach (var claim in claims)
        {
            backups.Add((claim, await copies.FindAsync(claim.Spec!.VolumeName!, stop)));
        }

        // Smallest first, so that most applications serve while the largest volumes are copied.
        var ordered = backups.OrderBy(pair =>
            pair.Copy.Backup?.Manifest is { } manifest ? manifest.ContentBytes ?? manifest.Source.Capacity : 0
        );
        var failed = 0;
        foreach (var (number, (claim, copy)) in ordered.Index())
        {
            try
            {
                await FillAsync(claim, copy, $"volume {number + 1} of {claims.Count}, {NamespacedName.Of(claim)}");
            }
            catch (Exception error) when (!stop.IsCancellationRequested && ExpectedFailure.Is(error))
            {
                // The other applications need not wait for this one.
                context.Say($"{NamespacedName.Of(claim)} failed: {error.Message}");
                failed++;
            }
        }

        if (failed > 0)
        {
            throw new PhaseException(
                $"{failed} of {claims.Count} volumes are not restored. To give one up, delete its claim"
            );
        }

        async Task FillAsync(PersistentVolumeClaim claim, FoundCopy copy, string label)
        {
            if (copy.Backup is { Manifest: { } manifest } backup)
            {
                var size = manifest.ContentBytes is { } bytes ? $" {StoredBackup.Size(bytes)}" : "";
                context.Say($"{label}: restoring{size} as of {BackupAnnotations.Format(backup.Name.Taken)}");
                await restorer.RestoreAsync(
                    backup,
                    NamespacedName.Of(claim),
                    stop,
                    record.Successors!.GetValueOrDefault(manifest.Source.Node ?? "")
                );
            }
            else if (source.AllowEmptyVolumes || !BackupCoverage.IsWanted(claim))
            {
                context.Say($"{label}: {copy.Note}, and gets an empty volume");
                await restorer.EmptyAsync(claim, stop);
            }
            else
            {
                throw new PhaseException($"{copy.Note}. With --allow-empty-volumes it gets an empty volume");
            }
        }
    }

    /// <returns>Those that are not ready in time.</returns>
    private async Task<List<string>> WaitAsync(List<FormerWorkload> wanted, CancellationToken stop)
    {
        var (start, previous) = (context.Time.GetTimestamp(), -1);
        while (true)
        {
            var current = await ApiRetry.RunAsync(
                token => FormerSite.ListWorkloadsAsync(_client, token),
                context.Time,
                stop
            );
            List<string> late =
            [
                .. from old in wanted
                join now in current on old with { Ready = 0 } equals now with { Ready = 0 }
                where now.Ready < old.Ready
                select $"{old.Kind.ToLowerInvariant()} {old.Namespace}/{old.Name}",
            ];
            if (late.Count == 0 || context.Time.GetElapsedTime(start) > s_startTimeout)
            {
                return late;
            }

            if (late.Count != previous)
            {
                context.Say(
                    $"waiting for {string.Join(", ", late.Take(5))}{(late.Count > 5 ? $" and {late.Count - 5} more" : "")}"
                );
                previous = late.Count;
            }

            await Task.Delay(s_pollInterval, context.Time, stop);
        }
    }
}
