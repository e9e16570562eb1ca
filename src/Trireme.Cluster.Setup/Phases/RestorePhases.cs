using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision;

namespace Trireme.Cluster.Phases;

/// <summary>What the user says when a store is replaced.</summary>
/// <param name="OthersAreGone">Members that do not answer are off, and stay so until they join anew.</param>
/// <param name="Replace">What a store that lives holds is given up.</param>
public sealed record ReplacementConsent(bool OthersAreGone, bool Replace);

/// <summary>A cluster comes back: from a snapshot, or from the one server that is left. Its other servers join it anew.</summary>
public static class RestorePhases
{
    private const string RecoverCommand = "trireme recover --from-survivor";

    /// <summary>From a snapshot, on a server of the cluster or on a bare machine.</summary>
    /// <param name="snapshot">The snapshot.</param>
    /// <param name="consent">What the user has said.</param>
    /// <param name="isBare">Whether the machine was none of a cluster. Then this is init with a past.</param>
    public static IReadOnlyList<IReadOnlyList<Phase>> Restore(OpenedSnapshot snapshot, ReplacementConsent consent, bool isBare) =>
    [
        [PreflightPhase.Create()],
        [EnginesPhase.Create()],
        [Files(snapshot)],
        [CertificatePhases.Certificates()],
        [Look(snapshot.Manifest.Members, consent, snapshot.Work)],
        [CertificatePhases.Kubeconfigs(), ContainerdPhase.Configuration(), .. isBare ? [ServicePhase.Create()] : Array.Empty<Phase>()],
        [Store(snapshot)],
        [ComponentPhases.Start("start-api", MachineComponents.Containerd, MachineComponents.Etcd, MachineComponents.ApiServer)],
        [ComponentPhases.WaitApi(), EtcdPhases.Confirm()],
        [ComponentPhases.Start("start-components", [.. MachineComponents.Order.Except([MachineComponents.Containerd, MachineComponents.Etcd, MachineComponents.ApiServer])])],
        [ClusterPhases.UploadConfig(), ClusterPhases.UploadCertificates(), ClusterPhases.Token(), ClusterPhases.ClusterInfo(), ContainerdPhase.Images(), NodeNamePhases.MarkControlPlane()],
    ];

    /// <summary>From the data of this server's member.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> Recover(ReplacementConsent consent) =>
    [
        [Look([], consent, null)],
        [Survivor()],
        [ComponentPhases.WaitApi(), EtcdPhases.Confirm()],
    ];

    private static Phase Files(OpenedSnapshot snapshot) => new(
        "restore-files",
        "the cluster's CAs and keys are restored",
        context => [$"restore any of {string.Join(", ", snapshot.Manifest.Files.Keys)} that are missing from {context.Directory.Root}"],
        (context, _) =>
        {
            foreach (var (path, content) in snapshot.Manifest.Files)
            {
                var target = context.Directory.Within(path);
                if (target == context.Pki.PathOf(PkiDirectory.EncryptionKey))
                {
                    AddKeys(new EncryptionKeyFile(target), content);
                }
                else if (!File.Exists(target))
                {
                    PrivateFile.Write(target, content, durable: true);
                }
            }

            context.Update(config => config);
            return Task.CompletedTask;
        });

    // The machine may have newer ones, and an older snapshot needs older ones.
    private static void AddKeys(EncryptionKeyFile file, byte[] content)
    {
        foreach (var line in System.Text.Encoding.ASCII.GetString(content).Split('\n', StringSplitOptions.RemoveEmptyEntries).Reverse())
        {
            file.Add(Primitives.ConfigurationException.Reading("The encryption key of the snapshot", () => Convert.FromHexString(line.Trim())));
        }
    }

    private static Phase Look(IReadOnlyList<string> members, ReplacementConsent consent, SnapshotWork? work) => new(
        "look-for-quorum",
        "no other etcd members of this cluster have a quorum",
        context => [$"contact {string.Join(", ", Members(context, members).Select(u => u.Authority))}, and stop if they have or may have a quorum"],
        (context, cancellationToken) => StoreReplacement.EnsureLostAsync(context, Members(context, members), consent, work, cancellationToken));

    private static IEnumerable<Uri> Members(PhaseContext context, IReadOnlyList<string> members)
    {
        // What this machine knows is newer than what was saved.
        var known = KnownEndpoints.Load(context.Directory).EtcdServers;
        return (known.Count > 0 ? known : members).Select(m => new Uri(m)).Append(EtcdAddresses.ClientUrl(context.Config.AdvertiseAddress)).Distinct();
    }

    private static Phase Store(OpenedSnapshot snapshot) => new(
        "restore-store",
        "etcd is restored from the snapshot",
        context => [$"restore {snapshot.Header.Objects} objects to {context.Directory.Etcd}, and move the existing data aside"],
        async (context, cancellationToken) =>
        {
            var contents = await StoreReplacement.RunAsync(context, $"trireme restore {snapshot.Name}", snapshot.Work, ProvideAsync, cancellationToken);
            context.Say($"[restore-store] restored {contents.Count} objects as of {snapshot.Header.Created:yyyy-MM-dd HH:mm:ss'Z'}");

            Task<string> ProvideAsync(CancellationToken stop)
            {
                SettingsPublisher.KeepVirtualIP(context.Directory, context.Config.WithClusterYaml(snapshot.Manifest.Settings).ValueOf(MachineConfig.VirtualIPKey));
                return Task.FromResult(snapshot.Database);
            }
        });

    private static Phase Survivor() => new(
        "recover-store",
        "etcd is recovered from this machine's member",
        context => ["stop the etcd member, create a single-member cluster from its data, and move the old data aside"],
        async (context, cancellationToken) =>
        {
            using var work = await SnapshotWork.BeginAsync(context.Directory, context.Time, cancellationToken);
            var contents = await StoreReplacement.RunAsync(context, RecoverCommand, work, stop => StoreReplacement.ExtractAsync(context, work, stop), cancellationToken);
            context.Say($"[recover-store] recovered {contents.Count} objects from this machine's etcd data");
        });
}
