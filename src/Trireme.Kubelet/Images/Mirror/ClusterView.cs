using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>What the mirror reads from the API. It reads on demand and watches nothing.</summary>
internal sealed class ClusterView(IApiClient client, string self, TimeSpan timeout, TimeProvider time)
{
    private volatile IReadOnlyList<Peer>? _peers;

    /// <summary>One of the peers that were last read.</summary>
    public Peer? KnownPeer(string name) => _peers?.FirstOrDefault(p => p.Name == name);

    /// <summary>The current peers, or the last known ones without an API server; null if none were ever read.</summary>
    public async Task<IReadOnlyList<Peer>?> PeersAsync(CancellationToken cancellationToken)
    {
        var options = new ListOptions { ResourceVersion = "0", LabelSelector = "!" + WellKnownLabels.Simulated };
        if (await TryReadAsync(stop => client.ListAsync<Node>(null, options, stop), cancellationToken) is { } nodes)
        {
            _peers = Peer.Among([.. nodes.Items], self);
        }

        return _peers;
    }

    /// <summary>The record's pod, if the API confirms that it is bound to the record's node with that image.</summary>
    public async Task<Pod?> ConfirmAsync(ImageRecord record, CancellationToken cancellationToken)
    {
        if (!IsName(record.Pod.Namespace) || !IsName(record.Pod.Name))
        {
            return null;
        }

        // A node may list the pods of other nodes, but not get them.
        var options = new ListOptions { FieldSelector = $"metadata.name={record.Pod.Name}" };
        var pods = await TryReadAsync(
            stop => client.ListAsync<Pod>(record.Pod.Namespace, options, stop),
            cancellationToken
        ) ?? throw new IOException("the API did not answer");

        // A node can create mirror pods in any namespace, so they prove nothing.
        return pods.Items.FirstOrDefault(p =>
            p.Spec?.NodeName == record.Node
            && !p.IsMirror()
            && PodIdentity.Of(p) == record.Pod
            && PodIdentity.Uses(p, record.Image)
            && (record.Revision is null || record.Revision == PodRevision.Of(p, record.Image))
        );
    }

    private static bool IsName(string text) =>
        text.Length > 0 && text[0] != '.' && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '.');

    private async Task<T?> TryReadAsync<T>(Func<CancellationToken, Task<T>> read, CancellationToken cancellationToken)
        where T : class
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        try
        {
            return await read(stop.Token);
        }
        catch (Exception e) when (ExpectedFailure.Is(e) || e is OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }
}
