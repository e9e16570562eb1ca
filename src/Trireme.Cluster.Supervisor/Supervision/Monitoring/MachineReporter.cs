using Microsoft.Extensions.Logging;
using Trireme.Audit.Machines;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Monitoring;

/// <summary>Keeps <see cref="MachineFacts"/> at this machine's Node, so that a kubeconfig is all that an audit needs.</summary>
internal sealed class MachineReporter(MachineDirectory directory, Func<MachineConfig> config, EtcdMemberWatch watch, IApiClient client, TimeProvider time, ILogger logger)
{
    private const int LooksPerSurvey = 20;
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(3);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var addresses = new AddressView(InterfaceAddress.All);
        MachineFacts? said = null;
        while (true)
        {
            // Anew, for the Node may have been deleted and made again.
            var node = new NodeFacts(client, config().Name);
            var surveyed = await SurveyAsync(config(), cancellationToken);
            for (var look = 0; look < LooksPerSurvey; look++)
            {
                await Polling.NextAsync(s_interval, time, cancellationToken);
                var facts = surveyed with
                {
                    Since = said?.Since,
                    Members = watch.Confirmed?.OrderBy(m => m.Id).Select(m => m.ToFacts()).ToList(),
                    VirtualAddresses = config() is { IsServer: true, VirtualIP: { } address }
                        ? [new($"{address}", FollowsHealth: true, addresses.All().Any(own => own.Address.Equals(address)))]
                        : null,
                };
                said = facts.ToJson() == said?.ToJson() ? facts : facts with { Since = time.GetUtcNow() };
                try
                {
                    await node.SayAsync(new Dictionary<string, string?> { [MachineFacts.Annotation] = said.ToJson() }, cancellationToken);
                }
                catch (Exception e) when (e is ApiException or ApiUnavailableException)
                {
                    logger.LogDebug("Failed to report this machine's status to the cluster: {Reason}", e.Message);
                }
            }
        }
    }

    private async Task<MachineFacts> SurveyAsync(MachineConfig current, CancellationToken cancellationToken)
    {
        var survey = new MachineSurvey(time);
        var certificates = CertificateFacts.Of(CertificateInventory.Read(directory, current, time.GetUtcNow()));
        var place = current.SnapshotTarget ?? directory.Snapshots;
        return await survey.ReadAsync(directory.Etcd, cancellationToken) with
        {
            Name = current.Name,
            KubeletServer = null,

            // The others renew themselves, unless that has failed.
            CertificatesEnd = certificates.LeafWarning(time.GetUtcNow()) is null ? certificates.AuthoritiesEnd : certificates.CertificatesEnd,
            Fences = current is { IsServer: true, FenceProgram: not null },
            SupportsFailover = true,
            MirrorsImages = current.ImageMirror,
            Snapshots = current is { IsServer: true, HoldsStore: true }
                ? new(current.SnapshotRetention.Interval.TotalHours, !SnapshotTargets.IsRemote(place) && survey.AreOnOneDevice(place, directory.Etcd))
                : null,
        };
    }
}
