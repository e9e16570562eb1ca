using Grpc.Core;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>A CSI driver that has registered on this node.</summary>
/// <param name="Name">Checked to be a driver's name, so that it may be part of a path.</param>
/// <param name="Socket">Where it listens.</param>
/// <param name="Root">The name under which it knows the kubelet's folder.</param>
internal sealed record Driver(string Name, PluginSocket Socket, string Root)
{
    // As Kubernetes waits; a driver goes on formatting a large disk all the same, and is asked again.
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(2);

    /// <summary>What it says of the node.</summary>
    public NodeGetInfoResponse Info { get; init; } = new();

    public IReadOnlySet<Ability> Abilities { get; init; } = new HashSet<Ability>();

    /// <summary>A path below the kubelet's folder as the driver sees it; empty for none.</summary>
    public string PathOf(string? relative) => relative is null ? "" : Path.Combine(Root, relative);

    /// <exception cref="DriverException">It failed.</exception>
    public Task<T> CallAsync<T>(Func<Node.NodeClient, CallOptions, AsyncUnaryCall<T>> call, CancellationToken cancellationToken, TimeSpan? timeout = null) =>
        Socket.CallAsync((channel, options) => call(new Node.NodeClient(channel), options), timeout ?? s_timeout, cancellationToken);
}
