using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Registries;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Supervision.Certificates;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Applies the cluster's settings to the running components.</content>
public sealed partial class SupervisorHost : ISettingsTarget
{
    private readonly TaskCompletionSource _unitsStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly SettingsFollower _settings;
    private readonly SettingsHealth _settingsHealth;

    async Task ISettingsTarget.CheckAsync(SettingsPlan plan, CancellationToken cancellationToken)
    {
        await _settingsHealth.CheckBeforeAsync(plan, cancellationToken);
        if (plan.ChangesVirtualIP)
        {
            await CheckVirtualIpAsync(plan.Config, cancellationToken);
        }
    }

    async Task ISettingsTarget.ActivateAsync(
        IReadOnlyList<ClusterSetting> changed,
        bool isUndo,
        CancellationToken cancellationToken
    )
    {
        // A running API server ignores an invalid file, and would fail only at its next start. The parsers are in
        // the components, which the supervisor does not reference.
        var changesApiFiles = _config.IsServer && changed.Any(setting => setting.IsApiServerFile);
        var names = changed
            .Where(setting => setting.Key != ClusterSetting.ContainerdKey) // its trial restarts containerd
            .SelectMany(setting => setting.Restarts)
            .ToHashSet();
        var touchesApiServer = changesApiFiles || (_config.IsServer && names.Contains(MachineComponents.ApiServer));
        if (touchesApiServer && !isUndo)
        {
            await OwnCommand.RunAsync(
                _programs.Trireme,
                _directory,
                ["config", "check"],
                cancellationToken,
                TimeSpan.FromMinutes(2),
                _time
            );
        }

        var hadPodNetwork = _config.Runs(BuiltIn.PodNetwork);
        var movesAddress = changed.Any(setting => setting.Key == MachineConfig.VirtualIPKey);
        if (movesAddress && _config.IsServer)
        {
            await MoveVirtualIpAsync(isUndo, cancellationToken);
            names.Remove(MachineComponents.Keepalived);
        }
        else
        {
            Reload();
        }

        // The virtual IP is among the addresses that they reach without the proxy.
        if (movesAddress && _config.OutboundProxy().IsSet)
        {
            names.UnionWith(MachineConfig.ProxyUsers);
        }

        if (_config.IsNode && changed.Any(setting => setting.Key == ClusterSetting.ContainerdKey))
        {
            await ApplyDropInSettingAsync(isUndo, cancellationToken);
        }

        var units = Units().Where(unit => names.Contains(unit.Name)).ToList();
        foreach (var unit in units)
        {
            await RestartForSettingsAsync(unit, isUndo, cancellationToken);

            // An undo must reach every component, even if one of them stays unhealthy.
            if (!isUndo && unit != units[^1])
            {
                await _settingsHealth.WaitAsync(_config, [unit], checksAccess: false, cancellationToken);
            }
        }

        // This may need the API, so an undo must have restarted it first.
        foreach (var setting in changed)
        {
            await RefreshAsync(setting.Key, cancellationToken);
        }

        if (units.Count > 0 || changesApiFiles)
        {
            await _settingsHealth.WaitAsync(_config, units, changesApiFiles, cancellationToken);
        }

        if (_config.IsNode && changed.Any(setting => setting.Key == MachineConfig.DisableKey))
        {
            await MovePodsAsync(hadPodNetwork != _config.Runs(BuiltIn.PodNetwork), cancellationToken);
        }
    }

    private async Task FollowSettingsAsync(CancellationToken cancellationToken)
    {
        await _unitsStarted.Task.WaitAsync(cancellationToken);
        if (_config.IsNode)
        {
            using var client = CreateClient(
                _config.IsServer ? ServerCertificates.Admin : ServerCertificates.KubeletClient
            );
            var secret = _config.IsServer ? SettingsSecret.OfServers(client) : SettingsSecret.OfNodes(client);
            await _settings.FollowAsync(
                new NodeSettingsChannel(_config.Name, client, secret),
                _config.Role,
                cancellationToken
            );
            return;
        }

        // A joining witness has no member name yet.
        while (!_config.Components.Contains(MachineComponents.Etcd))
        {
            await Task.Delay(TimeSpan.FromSeconds(1), _time, cancellationToken);
        }

        await using var store = EtcdMembers.OpenStore(_directory, _config.AdvertiseAddress, _time);
        await _settings.FollowAsync(
            new WitnessSettingsChannel(_config.EtcdMember, store, _time),
            _config.Role,
            cancellationToken
        );
    }

    private async Task PublishSettingsAsync(CancellationToken cancellationToken)
    {
        using var admin = CreateClient(ServerCertificates.Admin);
        await new SettingsPublisher(_directory, admin, _time).RunAsync(_logger, cancellationToken);
    }

    private async Task RestartForSettingsAsync(ComponentUnit unit, bool isUndo, CancellationToken cancellationToken)
    {
        // A component that was stopped on purpose, as in a shutdown, takes the settings at its next start.
        var status = unit.Status();
        if (status.State == ComponentStatus.Stopped || _shutdown.Task.IsCompleted)
        {
            return;
        }

        if (unit.Name == MachineComponents.Etcd && status.Pid is not null)
        {
            await RestartMemberForSettingsAsync(unit, isUndo, cancellationToken);
            return;
        }

        await unit.RestartAsync(cancellationToken);
    }

    private async Task RestartMemberForSettingsAsync(
        ComponentUnit unit,
        bool isUndo,
        CancellationToken cancellationToken
    )
    {
        var request = new DisruptionRequest(
            DisruptionKind.Restart,
            MachineRecord.Of(_directory, _config),
            "its settings changed"
        );
        var gate = DisruptionGate.Of(_directory, _config, _time, _logger, isAutomatic: false);
        try
        {
            var verdict = await gate.RunAsync(
                request,
                async stop =>
                {
                    await unit.RestartAsync(stop);

                    // The gate would wait two minutes for a member that exits at once.
                    await _settingsHealth.WaitAsync(_config, [unit], checksAccess: false, stop);
                },
                cancellationToken
            );
            if (!verdict.IsAllowed)
            {
                throw new PhaseException($"etcd cannot be restarted: {verdict.Message}");
            }
        }
        catch (Exception e) when (isUndo && ExpectedFailure.Is(e))
        {
            _logger.LogWarning("etcd may keep the rejected settings until its next start: {Reason}", e.Message);
        }
    }

    /// <summary>Updates what is derived from a setting, other than command lines.</summary>
    private async Task RefreshAsync(string key, CancellationToken cancellationToken)
    {
        if (key == ClusterSetting.RegistriesKey && _config.IsNode)
        {
            RegistryFiles.Write(_directory);
        }
        else if (key is "controlPlaneEndpoint" or MachineConfig.VirtualIPKey && _config.IsServer)
        {
            await new CertificateRenewal(_directory, _config, _time, _logger).RunAsync(cancellationToken);
        }
        else if (key is "zone" or "schedulable" && _config.IsNode)
        {
            await ApiRetry.RunAsync(stop => UpdateNodeSettingAsync(key, stop), _time, cancellationToken);
        }
    }

    // The Node's reconciler only adds a missing label or taint.
    private async Task UpdateNodeSettingAsync(string key, CancellationToken cancellationToken)
    {
        using var client = CreateClient(_config.IsServer ? ServerCertificates.Admin : ServerCertificates.KubeletClient);
        var node = await client.GetAsync<Node>(null, _config.Name, cancellationToken);
        if (key == "zone")
        {
            var labels = node.Metadata.Labels ??= [];
            labels.Remove(WellKnownLabels.Zone);
            if (_config.Zone is { } zone)
            {
                labels[WellKnownLabels.Zone] = zone;
            }
        }
        else if (_config is { IsServer: true, Schedulable: true })
        {
            node.Spec?.Taints?.RemoveAll(taint => taint.Key == WellKnownLabels.ControlPlane);
        }

        await client.UpdateAsync(node, cancellationToken);
    }
}
