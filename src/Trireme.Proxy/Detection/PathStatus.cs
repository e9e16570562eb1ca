using System.Net;
using Trireme.Component.Reachability;

namespace Trireme.Proxy.Detection;

/// <summary>What the detector knows about a path, and keeps across restarts.</summary>
/// <param name="Network">A peer's pod CIDR or second address.</param>
/// <param name="Verdict">The verdict. It affects only the traffic to that network.</param>
/// <param name="Source">The address that the probes came from; null if the kernel chose it.</param>
internal sealed record PathStatus(IPNetwork Network, Verdict Verdict, IPAddress? Source)
{
    /// <summary>Not saved: the next process finds it again.</summary>
    public PathHealth Health { get; init; }
}
