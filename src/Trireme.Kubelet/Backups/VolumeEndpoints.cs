using System.Buffers.Binary;
using Microsoft.AspNetCore.Http;
using Trireme.Component.Files;
using Trireme.Component.Http;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;

namespace Trireme.Kubelet.Backups;

/// <summary>The requests of <c>/backup/</c> that read and fill volumes.</summary>
internal sealed class VolumeEndpoints(VolumeCopies volumes)
{
    private const int StampLength = 16;

    public Task FindAsync(HttpContext http, string name)
    {
        var path = volumes.PathOf(name, null);
        return http.AnswerAsync($"{(Directory.Exists(path) ? "present" : "absent")} {path}");
    }

    public Task FlushAsync(HttpContext http, string name)
    {
        var path = volumes.PathOf(name, http.Pods().FirstOrDefault());
        return BlockingCall.RunAsync(() => FileData.FlushFileSystem(path));
    }

    /// <summary>With <c>spool</c>, the response starts when the files have been read, so that pods can be thawed.</summary>
    public async Task ExportAsync(HttpContext http, string name)
    {
        var (query, stop) = (http.Request.Query, http.RequestAborted);
        var path = volumes.PathOf(name, http.Pods().FirstOrDefault());
        var known = await ReadStampsAsync(http);
        var response = new TreeOutput(bytes => Send(http, bytes.Span), stop);
        if (!query["spool"].IsSet())
        {
            await BlockingCall.RunAsync(() => volumes.Export(path, known, query["skipBusy"].IsSet(), response));
            return;
        }

        using var spool = volumes.CreateSpool(stop);
        await BlockingCall.RunAsync(() => spool.Fill(output => volumes.Export(path, known, false, output), stop));
        await http.Response.Body.FlushAsync(stop);
        await BlockingCall.RunAsync(() => spool.CopyTo(response));
    }

    public Task FillAsync(HttpContext http, string name)
    {
        var pod = http.Pods().FirstOrDefault();
        var path = volumes.PathOf(name, pod);
        if (pod is not null)
        {
            return ReceiveAsync(http, archive => VolumeCopies.FillAsync(path, archive, http.RequestAborted));
        }

        return Directory.Exists(path)
            ? throw new VolumeException($"{path} exists, and is never overwritten")
            : CreateAsync(http, name);
    }

    public Task DrillAsync(HttpContext http) => CreateAsync(http, null);

    private async Task CreateAsync(HttpContext http, string? name)
    {
        if (!await volumes.HasRoomAsync(http.Number("bytes"), isDrill: name is null, http.RequestAborted))
        {
            await http.FailAsync(
                StatusCodes.Status507InsufficientStorage,
                "the node's disk has no room for the volume"
            );
            return;
        }

        await ReceiveAsync(http, archive => volumes.CreateAsync(name, archive, http.RequestAborted));
    }

    private static async Task ReceiveAsync(HttpContext http, Func<Stream, Task> extract)
    {
        try
        {
            await extract(http.Request.Body);
        }
        catch (Exception error) when (error is VolumeException or UnsafeArchiveException)
        {
            // The sender reads no answer before it has sent everything.
            await http.Request.Body.CopyToAsync(Stream.Null, http.RequestAborted);
            throw;
        }
    }

    // As one buffer. Through the response's stream, Kestrel would make a TLS record of every 4 KiB.
    private static void Send(HttpContext http, ReadOnlySpan<byte> bytes)
    {
        var writer = http.Response.BodyWriter;
        bytes.CopyTo(writer.GetSpan(bytes.Length));
        writer.Advance(bytes.Length);
        writer.FlushAsync(http.RequestAborted).AsTask().GetAwaiter().GetResult();
    }

    private static async Task<HashSet<UInt128>> ReadStampsAsync(HttpContext http)
    {
        // A set that grows takes up to four times the memory.
        var expected = (int)Math.Min((http.Request.ContentLength ?? 0) / StampLength, TarCheck.MaxEntries);
        var (stamps, block) = (new HashSet<UInt128>(expected), new byte[4096 * StampLength]);
        while (
            await http.Request.Body.ReadAtLeastAsync(block, block.Length, false, http.RequestAborted) is > 0 and var n
        )
        {
            for (var at = 0; at + StampLength <= n; at += StampLength)
            {
                stamps.Add(BinaryPrimitives.ReadUInt128LittleEndian(block.AsSpan(at)));
            }
        }

        return stamps;
    }
}
