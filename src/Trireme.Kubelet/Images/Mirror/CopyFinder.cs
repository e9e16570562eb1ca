using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>A record, and the peer that serves its image; null for this node.</summary>
internal sealed record ImageSource(ImageRecord Record, Peer? Peer);

/// <summary>Collects and verifies the records of an image from this node and its peers.</summary>
internal sealed class CopyFinder(
    string self,
    OwnRecords own,
    CopyStore copies,
    NodeTrust trust,
    ClusterView cluster,
    PeerClient client
)
{
    /// <summary>The sources of the one digest that the pod may run, this node first.</summary>
    /// <exception cref="IOException">The nodes disagree about a tag.</exception>
    public async Task<IReadOnlyList<ImageSource>> FindAsync(
        Pod pod,
        ImageReference name,
        IReadOnlyList<PullCredential> credentials,
        CancellationToken cancellationToken
    )
    {
        var image = name.ToString();
        var peers = Peer.For(image, await cluster.PeersAsync(cancellationToken) ?? []);
        var answers = await Task.WhenAll(peers.Select(peer => AskAsync(peer, pod, image, cancellationToken)));
        var local = own.All.Concat(copies.Find(r => r.Image == image).Select(trust.Verify).OfType<ImageRecord>());
        var sources = PodRevision
            .Filter(local, pod, image)
            .Select(r => new ImageSource(r, null))
            .Concat(answers.SelectMany(a => a))
            .ToList();

        // A former holder may still have a record that its node has replaced.
        var newest = sources.Select(s => s.Record).OrderByDescending(r => r.Renewed).DistinctBy(r => r.Key);
        var usable = RecordPolicy.Usable(newest, name, PodIdentity.Of(pod), [.. credentials.Select(c => c.Secret)]);
        if (usable.Count == 0)
        {
            return [];
        }

        // A container that restarts keeps its version.
        var chosen = usable.FirstOrDefault(r => r.Node == self && r.Pod == PodIdentity.Of(pod))
            ?? await ChooseAsync(usable, cancellationToken);
        return
        [
            .. sources.Where(s => s.Record.Digest == chosen.Digest).Select(s => s with { Record = chosen }).Distinct(),
        ];
    }

    private async Task<ImageRecord> ChooseAsync(IReadOnlyList<ImageRecord> usable, CancellationToken cancellationToken)
    {
        if (usable.All(r => r.Digest == usable[0].Digest))
        {
            return usable[0];
        }

        var pods = await Task.WhenAll(usable.Select(r => cluster.ConfirmAsync(r, cancellationToken)));
        return RecordPolicy.Choose(usable, [.. usable.Where((_, i) => pods[i]?.IsActive() == true)], self)
            ?? throw new IOException("running pods disagree about the digest of this tag");
    }

    private async Task<List<ImageSource>> AskAsync(
        Peer peer,
        Pod pod,
        string image,
        CancellationToken cancellationToken
    )
    {
        var signed = await client.RecordsAsync(peer, image, cancellationToken) ?? [];
        var records = PodRevision.Filter(signed.Select(trust.Verify).OfType<ImageRecord>(), pod, image);
        var confirmed = await Task.WhenAll(records.Select(IsConfirmedAsync));
        return [.. records.Where((_, i) => confirmed[i]).Select(r => new ImageSource(r, peer))];

        // A holder checked the pod when it took the copy. What a node says about itself is checked now.
        async Task<bool> IsConfirmedAsync(ImageRecord record)
        {
            try
            {
                return record.Node != peer.Name || await cluster.ConfirmAsync(record, cancellationToken) is not null;
            }
            catch (IOException)
            {
                return false;
            }
        }
    }
}
