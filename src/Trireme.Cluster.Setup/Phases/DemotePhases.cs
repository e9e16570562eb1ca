using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Certificates;

namespace Trireme.Cluster.Phases;

/// <summary>A server becomes a worker: it stays the same node, and its pods go on.</summary>
internal static class DemotePhases
{
    private static readonly string[] s_workerFiles =
        ["ca.crt", TokenKeyPair.PublicFile, PkiDirectory.PodSecretsKey, .. new[] { ServerCertificates.Kubelet, ServerCertificates.KubeletClient }.SelectMany(c => new[] { c + ".crt", c + ".key" })];

    public static Phase Leave() => new(
        "leave-control-plane",
        "this server is removed from the control plane",
        _ => ["check that the cluster stays available without this server", "take a snapshot, remove this server's etcd member, and remove the control plane label and taint from its Node"],
        async (context, cancellationToken) =>
        {
            var config = context.Config;
            var own = MachineConfig.ApiServerUrl(config.AdvertiseAddress).Authority;
            var others = await context.Readiness.ReadAsync(
                async stop => (await ComponentPhases.BeforeRoleChangeAsync(context, stop)).Backends.Where(b => b.Key != own).ToList(),
                backends => backends.Count > 0 && !backends.Exists(b => b.Value) ? "no other API server is ready" : null,
                cancellationToken);
            if (!others.Exists(b => b.Value))
            {
                throw new PhaseException("Cannot demote this server because no other API server is ready: join or start another server first");
            }

            if (config.HoldsStore)
            {
                using var leaving = await MembershipLock.AcquireForLeaveAsync(context.Directory, context.Time, cancellationToken)
                    ?? throw new PhaseException("Cannot demote this server while it is joining etcd: check 'trireme status' and try again");
                await SnapshotBefore.TakeAsync(context, $"{config.Name} becomes a worker", cancellationToken);
                using var members = EtcdMembers.Connect(context.Directory, config.AdvertiseAddress, context.Time);
                var machine = MachineRecord.Of(context.Directory, config);
                var removal = new MemberRemoval(context.Gate().Guard(members, "trireme demote"), context.Time, context.Logger);
                if ((await removal.RunAsync(machine, context.Say, cancellationToken)).Any(machine.Owns))
                {
                    throw new PhaseException("Cannot demote the last etcd member: join another server first");
                }

                // Or the supervisor would find it a new place.
                context.Update(c => c with { EtcdMember = "", StandsBy = false });
                await ComponentPhases.EndAsync(context, [MachineComponents.Etcd], cancellationToken);
            }

            await ApiRetry.RunAsync(stop => UnmarkAsync(context, stop), context.Time, cancellationToken);
        });

    public static Phase Stop() => new(
        "stop-control-plane",
        "the machine runs only worker components",
        context => [$"stop {string.Join(", ", OfServers(context.Config))}"],
        async (context, cancellationToken) =>
        {
            await ComponentPhases.EndAsync(context, OfServers(context.Config), cancellationToken);

            // Until the API server was ended, the supervisor could have restored the label.
            await ApiRetry.RunAsync(stop => UnmarkAsync(context, stop), context.Time, cancellationToken);
            context.Update(c => c with { Role = MachineRole.Worker, EtcdInitialCluster = "", EtcdJoinsExisting = false, CreatedCluster = false, FormerAddress = null });
        });

    public static Phase Forget() => new(
        "forget-keys",
        "the control plane's keys are removed from the machine",
        context => [$"remove the etcd data, admin.conf and the CA keys from {context.Directory.Root}, keeping snapshots"],
        async (context, cancellationToken) =>
        {
            var directory = context.Directory;
            await ComponentPhases.EnsureSupervisorAsync(context, cancellationToken); // that of a server would write it all again
            ComponentKubeconfigs.Write(directory, context.Config);
            await ComponentPhases.TellAsync(context, "restart", [MachineComponents.Proxy], cancellationToken);
            MemberData.Forget(directory);
            new LocalSettings(directory).ForgetServerSettings();
            string[] files =
            [
                .. Directory.GetFiles(directory.Pki, "*", SearchOption.AllDirectories).Except(s_workerFiles.Select(context.Pki.PathOf)),
                directory.EncryptionConfig, Path.Combine(directory.Root, S3Target.CredentialsFile), .. directory.WebhookFiles(),
                directory.AdminKubeconfig, directory.SuperAdminKubeconfig, directory.ControllerManagerKubeconfig, directory.SchedulerKubeconfig, directory.IngressKubeconfig,
            ];
            Array.ForEach(files, File.Delete);
            if (Directory.Exists(directory.Former))
            {
                Directory.Delete(directory.Former, recursive: true);
            }
        });

    private static List<string> OfServers(MachineConfig config) => [.. config.Components.Except(MachineComponents.Of(config with { Role = MachineRole.Worker }))];

    private static async Task UnmarkAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var unlabel = Patch.Merge(Encoding.UTF8.GetBytes($$$"""{"metadata":{"labels":{"{{{WellKnownLabels.ControlPlane}}}":null} } }"""));
        var node = await context.Admin().PatchAsync<Node>(null, context.Config.Name, unlabel, null, cancellationToken);
        if (node.Spec?.Taints?.RemoveAll(t => t.Key == WellKnownLabels.ControlPlane) > 0)
        {
            await context.Admin().UpdateAsync(node, cancellationToken);
        }
    }
}
