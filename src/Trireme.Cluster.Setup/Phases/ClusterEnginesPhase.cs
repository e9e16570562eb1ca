using System.Net;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Phases;

/// <summary>Replaces a joining machine's bundled engines with the cluster's, once it has a certificate.</summary>
internal static class ClusterEnginesPhase
{
    private const string Name = "cluster-engines";

    public static Phase Create() =>
        new(
            Name,
            "a joining machine has the servers' versions of etcd and containerd",
            context =>
                [Applies(context) ? "download the servers' engines if they differ" : "keep this machine's engines"],
            RunAsync
        );

    private static bool Applies(PhaseContext context) =>
        context.MayInstall && context.Config.Engines is null && !MemberData.IsPresent(context.Directory);

    private static async Task RunAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        if (!Applies(context))
        {
            return;
        }

        var config = context.Config;
        var certificate = config.IsNode ? ServerCertificates.KubeletClient : ServerCertificates.EtcdHealthcheckClient;
        var fetch = new ProgramFetch(new ProgramShelf(context.Directory), context.Pki, certificate, context.Time);
        var servers = KnownEndpoints
            .Load(context.Directory)
            .ApiServerAddresses()
            .Where(server => !server.Address.Equals(config.AdvertiseAddress))
            .Select(server => new IPEndPoint(server.Address, Ports.Programs));
        var engines = new ClusterEngines(fetch, context.Engines.Folder, context.Time, Say);
        if (await engines.MatchAsync(servers, cancellationToken) is { } reason)
        {
            Say($"warning: this machine keeps its own engines, because {reason}");
        }

        void Say(string text) => context.Say($"[{Name}] {text}");
    }
}
