using Microsoft.Extensions.Logging;
using Trireme.Audit.Machines;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Reconciling;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Supervision.Monitoring;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops that keep API objects up to date.</content>
public sealed partial class SupervisorHost
{
    private static readonly TimeSpan s_catchUpRetry = TimeSpan.FromSeconds(2);

    private async Task ReportAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var reporter = new MachineReporter(_directory, () => _config, _members, client, _time, _logger);
        await Loops.RunTogetherAsync(cancellationToken, reporter.RunAsync, ReconcileNodeAsync);
    }

    private async Task ReconcileNodeAsync(CancellationToken cancellationToken)
    {
        // A node's own identity may not set a role or a taint.
        using var client = CreateClient(_config.IsServer ? ServerCertificates.Admin : ServerCertificates.KubeletClient);
        var node = new OwnNode(
            () => _config,
            MachineIdentity.ReadId(_directory),
            () => _config.Components.Contains(MachineComponents.ApiServer),
            [
                MachineFacts.Annotation,
                ProgramReport.Annotation,
                SettingsReport.Annotation,
                RolloutTopic.RotationAnnotation,
                .. new CertificateFacts(null, null).ToAnnotations().Keys,
            ]
        );
        await new ObjectWatcher(client, _time, _logger).RunAsync(
            () => _config,
            _ => [NoticingStorage(node.Required())],
            cancellationToken
        );
    }

    /// <summary>Brings a cluster of an earlier version up to date, and reconciles its objects from then on.</summary>
    private async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        var objects = new ClusterObjects(client, Path.Combine(_directory.Pki, "ca.crt"));
        await RetryUntilDoneAsync(token => objects.AdoptAsync(_config, isInit: false, token), cancellationToken);
        await Loops.RunTogetherAsync(
            cancellationToken,
            stop => new ObjectWatcher(client, _time, _logger).RunAsync(() => _config, objects.All, stop),
            stop => RetryUntilDoneAsync(token => MigrateObjectsAsync(client, token), stop)
        );
    }

    private async Task<bool> MigrateObjectsAsync(IApiClient client, CancellationToken cancellationToken)
    {
        if (await AuthorityUpload.WithdrawEndlessAsync(client, cancellationToken))
        {
            _logger.LogWarning(
                "Removed the CAs that an earlier version uploaded to the cluster: run 'trireme certs "
                    + "upload' to upload them for two hours"
            );
        }

        await DefaultStorage.EnsureAsync(client, JoinMaterial.Settings, cancellationToken);
        if (_config.Runs(BuiltIn.Ingress))
        {
            await DefaultIngress.EnsureAsync(client, JoinMaterial.Settings, cancellationToken);
        }

        return true;
    }

    private async Task RetryUntilDoneAsync(
        Func<CancellationToken, Task<bool>> attempt,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            try
            {
                if (await attempt(cancellationToken))
                {
                    return;
                }
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _logger.LogDebug("The cluster is still starting: {Error}", e.Message);
            }

            await Task.Delay(s_catchUpRetry, _time, cancellationToken);
        }
    }
}
