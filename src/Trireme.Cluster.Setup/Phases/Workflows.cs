using Trireme.Cluster.Supervision;

namespace Trireme.Cluster.Phases;

/// <summary>The phases of init and join, in the order in which they run. Phases of one inner list run side by side.</summary>
public static class Workflows
{
    private static readonly string[] s_controlPlane = [MachineComponents.ControllerManager, MachineComponents.Scheduler, MachineComponents.Keepalived];
    private static readonly string[] s_node = [MachineComponents.Containerd, MachineComponents.Kubelet, MachineComponents.Proxy];

    /// <summary>The first server of a new cluster.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> Init { get; } = First([], [EtcdPhases.Bootstrap()], [EtcdPhases.Confirm()]);

    /// <summary>The first server of a new cluster whose store somebody else runs.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> InitExternal { get; } = First([ExternalEtcdPhase.Create()], [], []);

    /// <summary>One more server, on a new machine or on a worker.</summary>
    /// <remarks>
    /// The node agent starts before the store member does: it works through the servers that are there, and is ready by the time this machine is one.
    /// </remarks>
    public static IReadOnlyList<IReadOnlyList<Phase>> JoinServer { get; } =
    [
        .. Enter(JoinPhases.DownloadCertificates()),
        [CertificatePhases.Certificates()],
        [NodeNamePhases.Claim()],
        [SettingsPhases.Download()],
        [ClusterEnginesPhase.Create()],
        [CertificatePhases.Kubeconfigs(), ContainerdPhase.Configuration(), ServicePhase.Create()],
        [ComponentPhases.Start("start-node", s_node)],
        [EtcdJoinPhase.Create(), ContainerdPhase.Images()],
        [ComponentPhases.Start("start-control-plane", [MachineComponents.ApiServer, .. s_controlPlane])],
        [ComponentPhases.WaitApi(), NodeNamePhases.MarkControlPlane(), ClusterPhases.DnsBudget(), PlacementPhase.Create()],
    ];

    /// <summary>A machine that only holds a store member: the third vote beside two servers.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> JoinWitness { get; } =
    [
        .. Enter(JoinPhases.DownloadCertificates()),
        [CertificatePhases.Certificates(), ServicePhase.Create()],
        [SettingsPhases.Download()],
        [ClusterEnginesPhase.Create()],
        [EtcdJoinPhase.Create()],
    ];

    /// <summary>A machine that only runs pods.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> JoinWorker { get; } =
    [
        .. Enter(),
        [JoinPhases.KubeletBootstrap()],
        [SettingsPhases.Download()],
        [ClusterEnginesPhase.Create()],
        [CertificatePhases.Kubeconfigs(), ContainerdPhase.Configuration(), ServicePhase.Create()],
        [ComponentPhases.Start("start-node", s_node)],
        [ContainerdPhase.Images(), NodeNamePhases.Mark()],
    ];

    /// <summary>Another machine takes the place of one that is lost.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> Replace { get; } = [[ReplacePhases.GiveUp()], [ClusterPhases.UploadCertificates(), ClusterPhases.Token()]];

    /// <summary>Every phase by its name, for running one alone.</summary>
    public static IReadOnlyList<Phase> All { get; } =
        [
            .. Init.Concat(JoinServer).Concat(JoinWorker).SelectMany(stage => stage)
                .Concat([EtcdJoinPhase.Rejoin(), EtcdPhases.Remove(), EtcdPhases.Defragment(), EtcdPhases.Downgrade(), EncryptionPhases.Rotate(), CertificatePhases.SuperAdmin()])
                .DistinctBy(phase => phase.Name),
        ];

    /// <summary>The phases by which a machine joins in a role.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> Join(MachineRole role) => role switch
    {
        MachineRole.Server => JoinServer,
        MachineRole.Witness => JoinWitness,
        _ => JoinWorker,
    };

    /// <summary>The first server of a cluster that goes on from an embedded one.</summary>
    public static IReadOnlyList<IReadOnlyList<Phase>> Migrate(EmbeddedServer source) =>
        First([MigratePhases.Files(source)], [MigratePhases.Store(source)], [EtcdPhases.Confirm()], isNew: false);

    /// <summary>A server becomes a worker. One that was interrupted in it may be a worker already, and still have what servers have.</summary>
    /// <exception cref="PhaseException">It is a witness.</exception>
    public static IReadOnlyList<IReadOnlyList<Phase>> Demote(MachineRole role) => role switch
    {
        MachineRole.Server => [[DemotePhases.Leave()], [PlacementPhase.Create()], [DemotePhases.Stop()], [DemotePhases.Forget()]],
        MachineRole.Worker => [[DemotePhases.Forget()]],
        _ => throw new PhaseException("A witness cannot become a worker: run 'trireme reset' to remove it"),
    };

    /// <summary>A first server, whatever its store comes from.</summary>
    private static IReadOnlyList<IReadOnlyList<Phase>> First(Phase[] beforeCertificates, Phase[] makeStore, Phase[] awaitStore, bool isNew = true) =>
    [
        [PreflightPhase.Create()],
        [SecondClusterPhase.Create()],
        [EnginesPhase.Create()],
        beforeCertificates,
        [CertificatePhases.Certificates()],
        [CertificatePhases.Kubeconfigs(), ContainerdPhase.Configuration(), .. makeStore, ServicePhase.Create()],
        [ComponentPhases.Start("start-api", MachineComponents.Containerd, MachineComponents.Etcd, MachineComponents.ApiServer)],
        [ComponentPhases.WaitApi(), .. awaitStore],
        isNew ? [FailoverDefaultsPhase.Create()] : Array.Empty<Phase>(),
        [ComponentPhases.Start("start-components", [.. s_controlPlane, .. s_node])],
        [
            ClusterPhases.UploadConfig(), ClusterPhases.UploadCertificates(), ClusterPhases.Token(), ClusterPhases.ClusterInfo(),
            ClusterPhases.Addons(), ContainerdPhase.Images(), NodeNamePhases.MarkControlPlane(),
        ],
    ];

    /// <summary>How every machine comes to a cluster: it looks at itself, makes sure whom it talks to, and learns the settings.</summary>
    /// <param name="prove">What shows that it may have its role. Before the settings, with which the role is written down: a worker with a wrong key stays a worker.</param>
    private static IReadOnlyList<IReadOnlyList<Phase>> Enter(params Phase[] prove) =>
        [[PreflightPhase.Create()], [EnginesPhase.Create()], [JoinPhases.Discovery()], [NodeNamePhases.Check()], prove, [JoinPhases.DownloadConfig()]];
}
