using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Calls the kubelets' <c>/backup/</c> directly, so that volume data does not pass the API servers.</summary>
public sealed class NodeClient(IApiClient api, MachineDirectory machine, TimeProvider time) : IDisposable
{
    // A hook may take minutes, and so may flushing a restored volume.
    private static readonly TimeSpan s_stallTimeout = TimeSpan.FromMinutes(20);

    private readonly Lazy<HttpClient> _http = new(() =>
        PeerHttp.Create(
            Path.Combine(machine.Pki, PkiDirectory.ClusterCa + ".crt"),
            Path.Combine(machine.Pki, ServerCertificates.ApiServerKubeletClient),
            TimeSpan.FromSeconds(15),
            time
        )
    );

    public void Dispose()
    {
        if (_http.IsValueCreated)
        {
            _http.Value.Dispose();
        }
    }

    /// <exception cref="BackupException">It is not in the cluster.</exception>
    internal async Task<NodeEndpoint> FindAsync(string name, CancellationToken cancellationToken)
    {
        var node = await api.FindAsync<Node>(null, name, cancellationToken);
        if (node?.Status?.Addresses?.Find(address => address.Type == "InternalIP")?.Address is not { } host)
        {
            throw new BackupException($"The node {name} is not in the cluster");
        }

        var port = node.Status.DaemonEndpoints?.KubeletEndpoint?.Port is > 0 and var own ? own : Ports.Kubelet;
        var url = new UriBuilder(Uri.UriSchemeHttps, host, port, "/backup/").Uri;
        return new(node, url, _http.Value, new($"The node {name}", s_stallTimeout, time));
    }
}

/// <summary>The node has too little disk space for a restore.</summary>
public sealed class NoRoomException(string message) : IOException(message);

/// <summary>One kubelet's <c>/backup/</c>.</summary>
internal sealed class NodeEndpoint(Node node, Uri url, HttpClient http, StallGuard guard)
{
    public string Name => node.Metadata.Name!;

    /// <summary>Whether several backups can hold its pods at once. Before 0.5, each would end the other's freeze.</summary>
    public bool HasSessions =>
        !Version.TryParse(node.Status?.NodeInfo?.KubeletVersion?.Split("+trireme.")[^1], out var version)
        || version >= new Version(0, 5);

    /// <summary>Differs between machines of one name.</summary>
    public string MachineId =>
        node.Metadata.Annotations?.GetValueOrDefault(MachineIdentity.IdAnnotation) ?? node.Metadata.Uid!;

    public async Task<string> AskAsync(string path, CancellationToken cancellationToken)
    {
        await using var body = await OpenAnswerAsync(path, cancellationToken);
        using var reader = new StreamReader(body, leaveOpen: true);
        return (await reader.ReadToEndAsync(cancellationToken)).Trim();
    }

    /// <summary>Where the node has or would have a local volume.</summary>
    public async Task<(string Path, bool Exists)> LocateAsync(string volume, CancellationToken cancellationToken) =>
        (await AskAsync($"find/{volume}", cancellationToken)).Split(' ', 2) is [var state, var path]
            ? (path, state == "present")
            : throw new BackupException($"The node {Name} gave an invalid answer");

    /// <summary>For an answer in text, whose length is bounded. Returns when it begins.</summary>
    public async Task<Stream> OpenAnswerAsync(string path, CancellationToken cancellationToken) =>
        new BoundedAnswer(
            new GuardedStream(await SendAsync(path, _ => new ByteArrayContent([]), cancellationToken), guard),
            Name
        );

    /// <summary>Returns when the response begins. Read it with a <see cref="FrameReader"/>, which bounds it.</summary>
    public async Task<Stream> OpenAsync(string path, byte[] body, CancellationToken cancellationToken) =>
        new GuardedStream(
            new ExportBody(await SendAsync(path, _ => new ByteArrayContent(body), cancellationToken)),
            guard
        );

    /// <summary>If the blocks fail, the request breaks, so the node never takes a part for the whole.</summary>
    public async Task UploadAsync(string path, BlockSource blocks, CancellationToken cancellationToken)
    {
        Upload? upload = null;
        try
        {
            await using var _ = await SendAsync(path, progress => upload = new(blocks, progress), cancellationToken);
        }
        catch (BackupException) when (upload?.Failure is not null)
        {
            upload.Failure.Throw();
        }
    }

    private Task<Stream> SendAsync(
        string path,
        Func<Action, HttpContent> content,
        CancellationToken cancellationToken
    ) =>
        guard.RunAsync(
            async (progress, stop) =>
            {
                using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(url, path))
                {
                    Content = content(progress),
                };
                request.Headers.ExpectContinue = request.Content is Upload;
                try
                {
                    var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stop);
                    return response.IsSuccessStatusCode
                        ? await response.Content.ReadAsStreamAsync(stop)
                        : throw await RefusalAsync(response, stop);
                }
                catch (Exception error)
                    when (error is HttpRequestException
                        || (error is OperationCanceledException && !stop.IsCancellationRequested)
                    )
                {
                    throw new BackupException(
                        $"The node {Name} cannot be reached: {error.GetBaseException().Message}",
                        error
                    );
                }
            },
            cancellationToken
        );

    private async Task<Exception> RefusalAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        using (response)
        {
            await response.Content.LoadIntoBufferAsync(BoundedAnswer.MaxBytes, cancellationToken);
            var text = $"Node {Name}: {(await response.Content.ReadAsStringAsync(cancellationToken)).Trim()}";
            return response.StatusCode switch
            {
                HttpStatusCode.InsufficientStorage => new NoRoomException(text),
                HttpStatusCode.NotFound => new BackupException(
                    $"The node {Name} must be upgraded to take part in backups"
                ),
                _ => new BackupException(text),
            };
        }
    }

    private sealed class Upload(BlockSource blocks, Action progress) : HttpContent
    {
        public System.Runtime.ExceptionServices.ExceptionDispatchInfo? Failure { get; private set; }

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override async Task SerializeToStreamAsync(
            Stream stream,
            TransportContext? context,
            CancellationToken cancellationToken
        )
        {
            await using var source = blocks(cancellationToken).GetAsyncEnumerator(cancellationToken);
            while (await NextAsync(source))
            {
                await stream.WriteAsync(source.Current, cancellationToken);
                progress();
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }

        // HttpClient would report a failure of the target as one of the node.
        private async Task<bool> NextAsync(IAsyncEnumerator<ReadOnlyMemory<byte>> source)
        {
            try
            {
                return await source.MoveNextAsync();
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                Failure = System.Runtime.ExceptionServices.ExceptionDispatchInfo.Capture(error);
                throw;
            }
        }
    }
}
