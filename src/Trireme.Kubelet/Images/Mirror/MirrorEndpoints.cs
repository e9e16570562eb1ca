using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>The mirror's routes on the kubelet's port. They accept only node certificates, never tokens.</summary>
internal sealed class MirrorEndpoints(
    string node,
    NodeTrust trust,
    BlobStore blobs,
    CopyStore copies,
    OwnRecords own,
    ClusterView cluster,
    PeerClient peers
)
{
    public const string Prefix = "/image-mirror";

    public async Task HandleAsync(HttpContext http)
    {
        if (trust.NodeOf(http.Connection.ClientCertificate, KeyPurpose.ClientAuth) is not { } caller)
        {
            // A node whose certificate was rotated needs a new connection.
            http.Response.Headers.Connection = "close";
            http.Response.StatusCode = StatusCodes.Status403Forbidden;
            return;
        }

        var path = (http.Request.Path.Value ?? "").Split('/', StringSplitOptions.RemoveEmptyEntries);
        try
        {
            await (
                (http.Request.Method, path) switch
                {
                    ("GET" or "HEAD", [_, "v2", .., "manifests", var digest]) => SendAsync(
                        http,
                        digest,
                        OciManifest.Read(blobs.Find(digest))?.ContentType()
                    ),
                    ("GET" or "HEAD", [_, "v2", .., "blobs", var digest]) => SendAsync(
                        http,
                        digest,
                        "application/octet-stream"
                    ),
                    ("GET" or "HEAD", [_, "relay", var peer, "v2", .., "manifests" or "blobs", var digest])
                        when caller == node => RelayAsync(
                        http,
                        peer,
                        $"v2/copy/{path[^2]}/{Uri.EscapeDataString(digest)}"
                    ),
                    ("GET", [_, "records"]) => RecordsAsync(http, http.Request.Query["image"].ToString()),
                    ("GET", [_, "copies"]) => http.Response.WriteAsJsonAsync(
                        copies.Find(r => r.Node == caller).Select(r => r.Id).ToArray(),
                        MirrorJson.Default.StringArray
                    ),
                    ("POST", [_, "copies"]) => AcceptAsync(http, caller, http.RequestAborted),
                    _ => NotFoundAsync(http),
                }
            );
        }
        catch (OperationCanceledException) when (http.RequestAborted.IsCancellationRequested)
        {
            // The peer is gone.
        }
        catch (Exception e) when ((ExpectedFailure.Is(e) || e is JsonException) && !http.Response.HasStarted)
        {
            http.Response.Clear();
            http.Response.StatusCode = StatusCodes.Status409Conflict;
            await http.Response.WriteAsync(e.Message);
        }
    }

    private async Task RelayAsync(HttpContext http, string name, string path)
    {
        var peer = cluster.KnownPeer(name) ?? throw new IOException($"node {name} is not ready");
        using var answer = await peers.SendAsync(
            HttpMethod.Parse(http.Request.Method),
            peer,
            path,
            http.RequestAborted
        );
        http.Response.StatusCode = (int)answer.StatusCode;
        http.Response.ContentType = answer.Content.Headers.ContentType?.ToString();
        http.Response.ContentLength = answer.Content.Headers.ContentLength;
        await answer.Content.CopyToAsync(http.Response.Body, http.RequestAborted);
    }

    private Task RecordsAsync(HttpContext http, string image)
    {
        SignedRecord[] records =
        [
            .. copies.Find(r => r.Image == image),
            .. own.All.Where(r => r.Image == image).Select(trust.Sign),
        ];
        return http.Response.WriteAsJsonAsync(records, MirrorJson.Default.SignedRecordArray);
    }

    private async Task AcceptAsync(HttpContext http, string caller, CancellationToken cancellationToken)
    {
        http.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = 128 * 1024;
        var copy = await JsonSerializer.DeserializeAsync(
            http.Request.Body,
            MirrorJson.Default.ImageCopy,
            cancellationToken
        );
        if (copy is not { IsWellFormed: true } || trust.Verify(copy.Record) is not { } record || record.Node != caller)
        {
            throw new IOException("the record is invalid");
        }

        // Other nodes rely on this check after the pod is gone.
        if (await cluster.ConfirmAsync(record, cancellationToken) is null)
        {
            throw new IOException($"node {caller} has no such pod");
        }

        var source = (await cluster.PeersAsync(cancellationToken))?.FirstOrDefault(p => p.Name == caller)
            ?? throw new IOException($"node {caller} is not ready");
        await peers.WhileAliveAsync(
            source,
            stop => copies.AddAsync(record, copy, (blob, token) => peers.OpenAsync(source, blob, token), stop),
            cancellationToken
        );
    }

    private Task SendAsync(HttpContext http, string digest, string? contentType)
    {
        if (contentType is null || blobs.Find(digest) is not { } file)
        {
            return NotFoundAsync(http);
        }

        http.Response.Headers["Docker-Content-Digest"] = digest;
        return TypedResults.PhysicalFile(file.FullName, contentType, enableRangeProcessing: true).ExecuteAsync(http);
    }

    private static Task NotFoundAsync(HttpContext http)
    {
        http.Response.StatusCode = StatusCodes.Status404NotFound;
        return Task.CompletedTask;
    }
}
