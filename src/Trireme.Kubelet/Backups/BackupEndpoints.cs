using System.Buffers.Binary;
using System.Globalization;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Trireme.Component.Files;
using Trireme.Component.Http;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;

namespace Trireme.Kubelet.Backups;

/// <summary>Serves <c>/backup/</c>, through which a server reads and restores volumes. Nodes hold no backup keys.</summary>
/// <remarks>Everything is a POST, so it needs the same right as running a command in any pod.</remarks>
internal sealed class BackupEndpoints(VolumeCopies volumes, Quiescer quiescer, TimeProvider time)
{
    private const int StampLength = 16;

    private static readonly TimeSpan s_holdLimit = TimeSpan.FromMinutes(10);

    private volatile TaskCompletionSource? _resumed;

    public async Task HandleAsync(HttpContext http, string[] path)
    {
        try
        {
            await (
                (http.Request.Method, path) switch
                {
                    ("POST", ["hooks"]) => HoldAsync(http),
                    ("POST", ["freeze"]) => FreezeAsync(http),
                    ("POST", ["thaw"]) => AnswerAsync(http, quiescer.Thaw() ? "held" : "expired"),
                    ("POST", ["resume"]) => Task.FromResult(_resumed?.TrySetResult()),
                    ("POST", ["drill"]) => CreateAsync(http, null),
                    ("POST", ["find", var name]) => FindAsync(http, name),
                    ("POST", ["flush", var name]) => FlushAsync(http, name),
                    ("POST", ["export", var name]) => ExportAsync(http, name),
                    ("POST", ["fill", var name]) => FillAsync(http, name),
                    _ => FailAsync(http, StatusCodes.Status404NotFound, "404 page not found"),
                }
            );
        }
        catch (Exception error) when (error is VolumeException or CriException || ExpectedFailure.Is(error))
        {
            await FailAsync(http, StatusCodes.Status500InternalServerError, error.Message);
        }
    }

    private static string[] PodsOf(HttpContext http) => [.. http.Request.Query["pod"].OfType<string>()];

    private static long NumberOf(HttpContext http, string name) =>
        long.TryParse(http.Request.Query[name], CultureInfo.InvariantCulture, out var number) ? number : 0;

    private static Task AnswerAsync(HttpContext http, string text) =>
        http.Response.WriteAsync(text + "\n", http.RequestAborted);

    private static Task FailAsync(HttpContext http, int status, string message)
    {
        if (http.Response.HasStarted)
        {
            http.Abort();
            return Task.CompletedTask;
        }

        http.Response.StatusCode = status;
        return AnswerAsync(http, message);
    }

    private static async Task<HashSet<UInt128>> ReadStampsAsync(HttpContext http)
    {
        var (stamps, block) = (new HashSet<UInt128>(), new byte[4096 * StampLength]);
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

    /// <summary>Runs the pre hooks, and answers with a line of problems and, at the end, one of the post hooks'.</summary>
    /// <remarks>The post hooks run on <c>resume</c>, when this request breaks, or when its time is up.</remarks>
    private async Task HoldAsync(HttpContext http)
    {
        var resumed = _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        List<string> problems;
        try
        {
            await quiescer.EndAsync();
            await AnswerAsync(http, string.Join("; ", await quiescer.BeginAsync(PodsOf(http), http.RequestAborted)));

            // A server that loses power closes no connection.
            await resumed
                .Task.WaitAsync(s_holdLimit, time, http.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            // Otherwise a later backup has taken the pods over.
            problems = _resumed == resumed ? await quiescer.EndAsync() : [];
        }

        string[] late = resumed.Task.IsCompleted
            ? []
            : [$"the post hooks ran early, after {s_holdLimit.TotalMinutes} minutes"];
        await AnswerAsync(http, string.Join("; ", problems.Concat(late)));
    }

    private async Task FreezeAsync(HttpContext http)
    {
        var limit = TimeSpan.FromMilliseconds(Math.Clamp(NumberOf(http, "milliseconds"), 1, 60_000));
        try
        {
            await quiescer.FreezeAsync(PodsOf(http), limit, http.RequestAborted);
        }
        catch
        {
            quiescer.Thaw();
            throw;
        }
    }

    private Task FindAsync(HttpContext http, string name)
    {
        var path = volumes.PathOf(name, null);
        return AnswerAsync(http, $"{(Directory.Exists(path) ? "present" : "absent")} {path}");
    }

    private Task FlushAsync(HttpContext http, string name)
    {
        var path = volumes.PathOf(name, PodsOf(http).FirstOrDefault());
        return BlockingCall.RunAsync(() => FileData.FlushFileSystem(path));
    }

    /// <summary>With <c>spool</c>, the response starts when the files have been read, so that pods can be thawed.</summary>
    private async Task ExportAsync(HttpContext http, string name)
    {
        var (query, stop) = (http.Request.Query, http.RequestAborted);
        var path = volumes.PathOf(name, PodsOf(http).FirstOrDefault());
        var known = await ReadStampsAsync(http);
        http.Features.GetRequiredFeature<IHttpBodyControlFeature>().AllowSynchronousIO = true;
        var response = new TreeOutput(bytes => http.Response.Body.Write(bytes.Span), stop);
        if (!query["spool"].IsSet())
        {
            await BlockingCall.RunAsync(() => volumes.Export(path, known, query["skipBusy"].IsSet(), response));
            return;
        }

        using var spool = volumes.CreateSpool();
        await BlockingCall.RunAsync(() => spool.Fill(output => volumes.Export(path, known, false, output), stop));
        await http.Response.Body.FlushAsync(stop);
        await BlockingCall.RunAsync(() => spool.CopyTo(response));
    }

    private Task FillAsync(HttpContext http, string name)
    {
        var pod = PodsOf(http).FirstOrDefault();
        var path = volumes.PathOf(name, pod);
        if (pod is not null)
        {
            return ReceiveAsync(http, archive => VolumeCopies.FillAsync(path, archive, http.RequestAborted));
        }

        return Directory.Exists(path)
            ? throw new VolumeException($"{path} exists, and is never overwritten")
            : CreateAsync(http, name);
    }

    private Task CreateAsync(HttpContext http, string? name) =>
        volumes.HasRoom(NumberOf(http, "bytes"), isDrill: name is null)
            ? ReceiveAsync(http, archive => volumes.CreateAsync(name, archive, http.RequestAborted))
            : FailAsync(http, StatusCodes.Status507InsufficientStorage, "the node's disk has no room for the volume");

    private static async Task ReceiveAsync(HttpContext http, Func<Stream, Task> extract)
    {
        try
        {
            await extract(http.Request.Body);
        }
        catch (VolumeException)
        {
            // The sender reads no answer before it has sent everything.
            await http.Request.Body.CopyToAsync(Stream.Null, http.RequestAborted);
            throw;
        }
    }
}
