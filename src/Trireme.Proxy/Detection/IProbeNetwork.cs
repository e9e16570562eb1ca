using System.Net;

namespace Trireme.Proxy.Detection;

/// <summary>Evidence about a peer that does not come from its proxy.</summary>
internal enum Opinion
{
    /// <summary>The kubelet's process closed the connection or wrote to it.</summary>
    KubeletAnswered,

    /// <summary>The machine is up and its kubelet is stopped.</summary>
    KubeletRefused,

    /// <summary>The kernel accepted the connection, which it also does on a hung machine.</summary>
    KernelAccepted,

    /// <summary>ICMP port unreachable: the proxy is restarting, or is an older version.</summary>
    ProbePortClosed,

    /// <summary>This node could not ask, for example for lack of file descriptors.</summary>
    LocalError,
}

/// <summary>The detector's outputs and randomness. No method blocks or calls back into the detector.</summary>
internal interface IProbeNetwork
{
    /// <summary>The MTU of this node's probe pod; 0 while it has none.</summary>
    int PodMtu { get; }

    void Send(Peer peer, ProbePacket packet);

    /// <summary>Sends in a recent flow. A null source is the probe pod, or the node if it has none.</summary>
    void SendToPod(IPAddress? source, IPAddress target, ProbePacket packet);

    /// <summary>False if the source is not local or there is no route. A null source is left to the kernel.</summary>
    bool TrySend(IPAddress? source, IPAddress target, ProbePacket packet);

    /// <summary>Starts a check that later yields any number of <see cref="Opinion"/> values.</summary>
    void AskSecondOpinion(Peer peer);

    ulong NewNonce();
}
