using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Reconciling;
using Trireme.Cluster.Turns;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>Reads and changes the cluster's settings from a server.</summary>
public sealed class SettingsAdmin(MachineDirectory directory, IApiClient admin, TimeProvider time)
{
    // Enough for a failed health check, the local rollback and its health check.
    private const int TurnTimeoutSeconds = 6 * 60;

    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_reportTimeout = TimeSpan.FromSeconds(20);

    private readonly LocalSettings _local = new(directory);
    private readonly SettingsPublisher _publisher = new(directory, admin, time);
    private readonly SettingsSecret _secret = SettingsSecret.OfServers(admin);
    private readonly RolloutStore _rollouts = new(admin);

    public async Task<SettingsRecord> ReadAsync(CancellationToken cancellationToken) =>
        await _secret.ReadAsync(cancellationToken) ?? _publisher.Seed();

    /// <summary>The printable values of the settings that machines share. An empty value is the default.</summary>
    public async Task<SortedDictionary<string, string>> ValuesAsync(CancellationToken cancellationToken)
    {
        var joined = await JoinedAsync(cancellationToken);
        var values = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (
            var setting in ClusterSetting.All.Where(s =>
                s is { Kind: SettingKind.Cluster } or { Kind: not SettingKind.Machine, FixedBecause: null }
            )
        )
        {
            values[setting.Key] = setting.Kind == SettingKind.Cluster ? joined.ValueOf(setting.Key) : "";
        }

        foreach (var (key, value) in (await ReadAsync(cancellationToken)).Current.Values)
        {
            values[key] = ClusterSetting.Printable(key, value);
        }

        return values;
    }

    public async Task<IReadOnlyList<MachineSettings>> MachinesAsync(
        SettingsRevision wanted,
        CancellationToken cancellationToken
    ) =>
        await new SettingsSurvey(directory, await JoinedAsync(cancellationToken), admin, time).ReadAsync(
            wanted,
            cancellationToken
        );

    /// <summary>The rollout of settings that is running; null if there is none.</summary>
    public async Task<Rollout?> ActiveRolloutAsync(CancellationToken cancellationToken) =>
        await _rollouts.ReadAsync(cancellationToken) is { IsActive: true } rollout && rollout.Kind == Rollout.Settings
            ? rollout
            : null;

    /// <exception cref="ConfigurationException">A setting cannot be changed, or names an unknown machine.</exception>
    public async Task<SettingsProposal> ProposeAsync(
        IReadOnlyDictionary<string, string> wanted,
        CancellationToken cancellationToken
    )
    {
        var current = (await ReadAsync(cancellationToken)).Current;
        var named = wanted
            .Where(w => w.Value.Length > 0)
            .Select(w => ClusterSetting.MachineOf(w.Key))
            .OfType<string>()
            .ToList();
        if (
            named.Count > 0
            && named.Except((await MachinesAsync(current, cancellationToken)).Select(m => m.Name)).FirstOrDefault()
                is { } unknown
        )
        {
            throw new ConfigurationException($"The cluster has no machine named \"{unknown}\"");
        }

        return SettingsProposal.Merge(current, wanted, await JoinedAsync(cancellationToken), _local);
    }

    /// <exception cref="PhaseException">There is no earlier revision.</exception>
    public async Task<SettingsProposal> ProposeRollbackAsync(CancellationToken cancellationToken) =>
        SettingsProposal.Rollback(await ReadAsync(cancellationToken));

    /// <summary>Whether a machine failed to catch up. It tries again only for a new revision.</summary>
    /// <exception cref="PhaseException">A change is rolling out, so the current settings are about to end.</exception>
    public async Task<bool> NeedsRetryAsync(CancellationToken cancellationToken)
    {
        var record = await ReadAsync(cancellationToken);
        return record.Pending is null
            ? (await MachinesAsync(record.Current, cancellationToken)).Any(m => m.State == SettingsState.Failed)
            : throw new PhaseException("Another change is rolling out: wait, or run 'trireme config rollback'");
    }

    /// <summary>Cancels the change that is rolling out. Machines that have it return, each in its turn.</summary>
    public async Task CancelAsync(Action<string> progress, CancellationToken cancellationToken)
    {
        if (await ActiveRolloutAsync(cancellationToken) is { } active)
        {
            await _rollouts.CancelAsync(cancellationToken);
            await _rollouts.FollowAsync(active.Id, progress, time, cancellationToken);
        }

        await _publisher.SettleAbandonedAsync(await ReadAsync(cancellationToken), cancellationToken);
    }

    /// <summary>Rolls a change out. The servers finish it even if this process ends.</summary>
    /// <returns>Why it was rolled back; null if it is in effect.</returns>
    /// <exception cref="PhaseException">Another change or rollout is running.</exception>
    public async Task<string?> ApplyAsync(
        SettingsProposal proposal,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var record = await _publisher.EnsureAsync(cancellationToken);
        await _publisher.SettleAbandonedAsync(record, cancellationToken);
        var isRepeated =
            record.Pending is { } pending
            && SettingsRevision.ChangedKeys(pending.Values, proposal.To.Values).Count == 0;
        if (isRepeated && await ActiveRolloutAsync(cancellationToken) is { } active)
        {
            return await FollowAsync(active, progress, cancellationToken);
        }

        if (proposal.Changes.FirstOrDefault(change => change.Key == MachineConfig.DisableKey) is { } switched)
        {
            var enabled = BuiltInNames.Parse(switched.From) & ~BuiltInNames.Parse(switched.To);
            await new BuiltInObjects(admin).CheckEnablingAsync(enabled, cancellationToken);
        }

        var keys = proposal.Changes.Select(change => change.Key).ToList();
        var machines = await MachinesAsync(proposal.From, cancellationToken);
        List<Turn> turns = [.. machines.Where(m => keys.Exists(key => Disrupts(key, m))).Select(m => new Turn(m.Name))];
        if (turns.Count == 0)
        {
            await StoreAsync(proposal, stored => stored.Commit(proposal.To), cancellationToken);
            return null;
        }

        var rollout = new Rollout
        {
            Id = proposal.To.Id,
            Kind = Rollout.Settings,
            Cause = $"settings revision {proposal.To.Number}",
            Argument = proposal.To.Id,
            RevertArgument = proposal.From.Id,
            SkipsUnavailable = true,
            AllowsDowntime = true,
            KeepsEtcdRunning = !proposal.Changes.Any(change => change.Restarts.Contains("etcd")),
            TimeoutSeconds = TurnTimeoutSeconds,
            Turns = turns,
        };

        // The rollout comes first: a pending revision without one counts as abandoned.
        await _rollouts.StartAsync(rollout, cancellationToken);
        try
        {
            await StoreAsync(
                proposal,
                stored => stored with { Pending = proposal.To, Failure = null },
                cancellationToken
            );
        }
        catch (PhaseException)
        {
            await _rollouts.CancelAsync(cancellationToken);
            throw;
        }

        return await FollowAsync(rollout, progress, cancellationToken);
    }

    /// <summary>Gives the machines that needed no turn a moment to report the current revision.</summary>
    public async Task<IReadOnlyList<MachineSettings>> AwaitReportsAsync(CancellationToken cancellationToken)
    {
        var current = (await ApiRetry.RunAsync(ReadAsync, time, cancellationToken)).Current;
        var started = time.GetTimestamp();
        while (true)
        {
            var machines = await ApiRetry.RunAsync(stop => MachinesAsync(current, stop), time, cancellationToken);
            if (machines.All(m => m.State != SettingsState.Pending) || time.GetElapsedTime(started) > s_reportTimeout)
            {
                return machines;
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }
    }

    private static bool Disrupts(string key, MachineSettings machine) =>
        ClusterSetting.Concerns(key, machine.Name, machine.Role) && ClusterSetting.Find(key)!.NeedsTurnOn(machine.Role);

    private async Task<string?> FollowAsync(
        Rollout rollout,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var ended = await _rollouts.FollowAsync(rollout.Id, progress, time, cancellationToken);
        await ApiRetry.RunAsync(
            stop => SettingsPublisher.SettleAsync(admin, rollout.Argument, ended, stop),
            time,
            cancellationToken
        );
        var record = await ApiRetry.RunAsync(ReadAsync, time, cancellationToken);

        // The servers do this too, but the operator's next command may install a replacement of the same name.
        await ApiRetry.RunAsync(
            stop => _publisher.UpdateObjectsAsync(record.Current, _local.Config, stop),
            time,
            cancellationToken
        );
        var isCommitted = record.Current.Id == rollout.Argument || record.Previous?.Id == rollout.Argument;
        return isCommitted ? null : record.Failure ?? "the rollout was cancelled";
    }

    private Task<SettingsRecord> StoreAsync(
        SettingsProposal proposal,
        Func<SettingsRecord, SettingsRecord> change,
        CancellationToken cancellationToken
    ) =>
        _secret.UpdateAsync(
            stored =>
                Task.FromResult(
                    stored switch
                    {
                        not null when stored.Find(proposal.To.Id) is not null => stored, // only the response was lost
                        { Pending: null } when stored.Current.Id == proposal.From.Id => change(stored),
                        _ => throw new PhaseException(
                            "Another settings change came first: see 'trireme config status', and try again"
                        ),
                    }
                ),
            cancellationToken
        );

    private async Task<MachineConfig> JoinedAsync(CancellationToken cancellationToken) =>
        JoinMaterial.Merge(
            await admin.GetAsync<ConfigMap>(JoinMaterial.System, JoinMaterial.ConfigName, cancellationToken),
            new MachineConfig { Name = "server", AdvertiseAddress = _local.Config.AdvertiseAddress }
        );
}
