namespace Trireme.Bench.Storage;

internal enum SideFault
{
    PowerCut,

    /// <summary>A side loses the other, the witness and the clients.</summary>
    Isolation,
    LinkBreak,
    OneWayBreak,

    /// <summary>The link breaks, and then returns and breaks three more times.</summary>
    FlappingLink,
    WitnessLoss,

    /// <summary>A side dies, the other writes and dies, and the first returns.</summary>
    StaleReturn,

    /// <summary>One side loses only the witness.</summary>
    WitnessLinkBreak,

    /// <summary>A firewall between the sides drops what is sent to Ceph's ports.</summary>
    CephBlocked,
    CephBlockedOneWay,

    /// <summary>It passes only Ceph's ports.</summary>
    OnlyCephPasses,

    /// <summary>It rejects what is sent to them, with an ICMP error.</summary>
    CephRejected,

    /// <summary>It answers it with TCP resets, as if the daemons had stopped.</summary>
    CephReset,

    /// <summary>It answers all TCP with resets, and all UDP with ICMP errors.</summary>
    AllReset,
}
