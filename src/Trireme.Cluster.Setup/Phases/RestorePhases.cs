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
        Stages([Files(snapshot, isBare)], [Look(snapshot.Manifest.Members, consent, snapshot.Work)], [Store(snapshot)], [], isBare);

    /// <summary>From a snapshot, on the first of the bare machines that take the place of a lost site.</summary>
    /// <param name="snapshot">The snapshot.</param>
    /// <param name="first">Runs before the snapshot's files are restored.</param>
    /// <param name="beforeComponents">Runs when only etcd and the API server do.</param>
    /// <param name="hasStore">Whether an interrupted run has restored etcd.</param>
    internal static IReadOnlyList<IReadOnlyList<Phase>> NewSite(OpenedSnapshot snapshot, Phase first, Phase beforeComponents, bool hasStore) =>
        Stages([first, Files(snapshot, isBare: true)], hasStore ? [] : [LookForFormerSite(snapshot.Manifest.Members)], hasStore ? [] : [Store(snapshot)], [beforeComponents], isBare: true);

    /// <summary>From the data of this server's member.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> Recover(ReplacementConsent consent) =>
    [
        [Look([], consent, null)],
        [Survivor()],
        [ComponentPhases.WaitApi(), EtcdPhases.Confirm()],
    ];

    private static IReadOnlyList<IReadOnlyList<Phase>> Stages(Phase[] files, Phase[] look, Phase[] store, Phase[] beforeComponents, bool isBare) =>
    [
        [PreflightPhase.Create()],
        [EnginesPhase.Create()],
        .. files.Select(phase => new[] { phase }),
        [CertificatePhases.Certificates()],
        look,
        [CertificatePhases.Kubeconfigs(), ContainerdPhase.Configuration(), .. isBare ? [ServicePhase.Create()] : Array.Empty<Phase>()],
        store,
        [ComponentPhases.Start("start-api", MachineComponents.Containerd, MachineComponents.Etcd, MachineComponents.ApiServer)],
        [ComponentPhases.WaitApi(), EtcdPhases.Confirm()],
        beforeComponents,
        [ComponentPhases.Start("start-components", [.. MachineComponents.Order.Except([MachineComponents.Containerd, MachineComponents.Etcd, MachineComponents.ApiServer])])],
        [ClusterPhases.UploadConfig(), ClusterPhases.UploadCertificates(), ClusterPhases.Token(), ClusterPhases.ClusterInfo(), ContainerdPhase.Images(), NodeNamePhases.MarkControlPlane()],
    ];

    // Silent servers count as lost: the new site has its own etcd, virtual IP and backups.
    private static Phase LookForFormerSite(IReadOnlyList<string> members) => new(
        "look-for-quorum",
        "the former servers have no quorum",
        _ => [],
        async (context, cancellationToken) =>
        {
            List<Uri> urls = [.. Members(context, members)];
            using var client = EtcdMembers.CreateClient(context.Directory, urls, context.Time);
            if ((await StoreSurvey.AskAsync(client, urls, context.Time, cancellationToken)).IsAlive)
            {
                throw new PhaseException("The original cluster still runs, so its applications would run twice: power it off, or use a network that cannot reach it");
            }
        });

    private static Phase Files(OpenedSnapshot snapshot, bool isBare) => new(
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
                else if (!File.Exists(target) && (isBare || path != BackupSite.FileName))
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
