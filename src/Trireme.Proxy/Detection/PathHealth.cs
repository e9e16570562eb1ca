namespace Trireme.Proxy.Detection;

/// <summary>What the probes of a path show.</summary>
internal enum PathHealth
{
    /// <summary>The peer has no probe pod. It may have no bridge either, so silence is not worth a report.</summary>
    Unknown,

    Healthy,
    Slow,
    Lossy,
    Flapping,

    /// <summary>Small probes pass and full-sized ones do not.</summary>
    LargePacketsDropped,

    /// <summary>This node reaches the peer's probe pod, but its own probe pod does not.</summary>
    NotForwardedHere,

    /// <summary>The peer's bridge answers, but its probe pod does not.</summary>
    NotForwardedByPeer,

    /// <summary>No probe passes any more.</summary>
    Broken,

    /// <summary>No probe ever passed. A firewall may drop only the probes, so the path stays in use.</summary>
    NeverAnswered,
}
