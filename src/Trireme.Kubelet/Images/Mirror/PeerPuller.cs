using System.Text.Encodings.Web;
using System.Text.Json;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>Has containerd pull a digest from a peer.</summary>
/// <remarks>
/// Each pull gets a random registry name with a hosts.toml of its own, which exists only during that pull. Ordinary
/// pulls and the user's hosts.toml files never involve a peer, and a peer's image never gets a tag.
/// </remarks>
internal sealed class PeerPuller(
    ImageMirrorOptions options,
    ICri cri,
    PulledImages pulled,
    PeerClient client,
    Func<Peer> self
)
{
    private const string Domain = ".mirror.trireme.invalid";

    /// <summary>Whether a name would make containerd use the node's certificate. Pods must not use one.</summary>
    public static bool IsReserved(ImageReference name) =>
        name.Registry.Contains(Domain, StringComparison.OrdinalIgnoreCase);

    public async Task<Cri.V1.Image> PullAsync(
        ImageSource source,
        ImageReference name,
        Cri.V1.PodSandboxConfig sandbox,
        CancellationToken cancellationToken
    )
    {
        var (record, peer) = (source.Record, source.Peer ?? self());
        var present = await cri.ImageStatusAsync(record.ImageId, cancellationToken);
        if (
            present is not null
            && present.RepoDigests.Any(d => d.EndsWith("@" + record.Digest, StringComparison.Ordinal))
        )
        {
            return present;
        }

        var alias = new ImageReference($"{Guid.NewGuid():N}{Domain}", name.Repository, "", record.Digest);
        if (record.Secret is not null && present is null)
        {
            pulled.Restrict(record.ImageId);
        }

        // containerd reads NO_PROXY once, and nodes come and go, so behind a proxy it talks only to this node.
        var isRelayed = options.RuntimeUsesProxy && source.Peer is not null;
        var server = isRelayed ? self().Url($"relay/{Uri.EscapeDataString(peer.Name)}/v2") : peer.Url("v2");
        var directory = Directory.CreateDirectory(Path.Combine(options.HostsDirectory, alias.Registry));
        try
        {
            var hosts = $"""
                server = {Quote(server.AbsoluteUri)}
                capabilities = ["pull"]
                ca = {Quote(options.CaFile)}
                client = [[{Quote(options.CertificateFile)}, {Quote(options.KeyFile)}]]

                # containerd 1.6 requires this table.
                [host]

                """;
            await File.WriteAllTextAsync(Path.Combine(directory.FullName, "hosts.toml"), hosts, cancellationToken);
            await client.WhileAliveAsync(
                peer,
                stop => cri.PullImageAsync(alias.ToString(), null, sandbox, stop),
                cancellationToken
            );
        }
        finally
        {
            directory.Delete(recursive: true);
        }

        var image = await cri.ImageStatusAsync(alias.ToString(), cancellationToken);
        return image is not null && image.Id == record.ImageId
            ? image
            : throw new IOException($"{record.Digest} is not the image that node {record.Node} recorded");
    }

    private static string Quote(string text) =>
        $"\"{JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"";
}
