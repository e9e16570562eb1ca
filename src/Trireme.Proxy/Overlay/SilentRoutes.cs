using System.Net;
using Trireme.Proxy.Detection;

namespace Trireme.Proxy.Overlay;

/// <summary>What probes between pods say about the pod CIDRs of nodes that answer.</summary>
internal sealed class SilentRoutes(IReadOnlyList<(IPNetwork Range, PathHealth Health)> paths)
{
    private readonly IReadOnlyList<(IPNetwork Range, PathHealth Health)> _paths = paths;

    public bool IsSame(SilentRoutes other) => _paths.SequenceEqual(other._paths);

    public bool Works(IPNetwork range) => _paths.Contains((range, PathHealth.Healthy));

    /// <summary>Whether a direct route has never worked. One that broke later is a fault, and no property of the link.</summary>
    public bool HasNeverWorked(IPNetwork range, bool wasJustTunnelled) =>
        _paths.Contains((range, PathHealth.NeverAnswered))
        || (wasJustTunnelled && _paths.Contains((range, PathHealth.Broken)));
}
