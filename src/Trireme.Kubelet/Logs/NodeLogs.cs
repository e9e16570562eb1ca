using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Extensions;
using Trireme.Component.Files;
using Trireme.Component.Logging;
using Trireme.Component.Mounts;
using Trireme.Component.Resources;
using Trireme.Primitives.Processes;

namespace Trireme.Kubelet.Logs;

/// <summary>Serves <c>/logs/</c>: the node's log files, and queries for the logs of its services.</summary>
/// <param name="systemDirectory">Normally /var/log.</param>
/// <param name="componentDirectory">Trireme's own logs, which are not in the journal; null for none.</param>
internal sealed class NodeLogs(string systemDirectory, string? componentDirectory)
{
    private const int LinesPerWrite = 64;

    private static readonly TimeSpan s_journalTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Answers a request for a path below <c>/logs/</c>.</summary>
    public async Task HandleAsync(HttpContext http, string path)
    {
        // Anyone can get text into a log. A browser must not run it on the API server's origin.
        http.Response.ContentType = "text/plain; charset=utf-8";
        http.Response.Headers.XContentTypeOptions = "nosniff";
        try
        {
            await RouteAsync(http, path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException && !http.Response.HasStarted)
        {
            http.Response.StatusCode = (e as BadHttpRequestException)?.StatusCode
                ?? StatusCodes.Status500InternalServerError;
            await http.Response.WriteAsync(e.Message, http.RequestAborted);
        }
    }

    private async Task RouteAsync(HttpContext http, string path)
    {
        if (!HttpMethods.IsGet(http.Request.Method))
        {
            throw new BadHttpRequestException("logs can only be read", StatusCodes.Status405MethodNotAllowed);
        }

        var parameters = http.Request.Query;
        var hasFilters = NodeLogQuery.HasFilters(parameters);
        if (!parameters.ContainsKey("query") && !hasFilters)
        {
            await WritePathAsync(http, path);
        }
        else if (path.Length > 0)
        {
            throw new BadHttpRequestException("a query cannot have a path", StatusCodes.Status406NotAcceptable);
        }
        else if (parameters["query"] is [{ } file] && file.Contains('/', StringComparison.Ordinal))
        {
            await WritePathAsync(
                http,
                hasFilters ? throw new BadHttpRequestException("a query for a path takes no filters") : file
            );
        }
        else
        {
            var query = NodeLogQuery.Parse(parameters);
            foreach (var service in query.Services)
            {
                await WriteServiceAsync(http, service, query);
            }
        }
    }

    /// <summary>Follows only links that end inside the directory, which log collectors can often write to.</summary>
    private HeldFile? Find(string path)
    {
        if (!Directory.Exists(systemDirectory) || path.Contains('\0', StringComparison.Ordinal))
        {
            return null;
        }

        var directory = MountPoints.RealPath(systemDirectory);
        using var root = HeldFile.Open(directory);
        try
        {
            // The kernel resolves links here, because it detects every loop. The second open confines the result.
            using var target = HeldFile.Open(Path.Join(directory, path));
            return root.Find(Path.GetRelativePath(directory, new FileInfo(target.Path).LinkTarget!), Way.NoLinks);
        }
        catch (IOException)
        {
            return null;
        }
    }

    private async Task WritePathAsync(HttpContext http, string path)
    {
        using var found = Find(path);
        if (found?.Kind == FileKind.Directory)
        {
            await WriteListingAsync(http, found);
            return;
        }

        await using var file =
            found?.Kind == FileKind.Regular
                ? found.OpenRegular()
                : throw new BadHttpRequestException("404 page not found", StatusCodes.Status404NotFound);
        await StreamCopyOperation.CopyToAsync(file, http.Response.Body, file.Length, http.RequestAborted);
    }

    private static Task WriteListingAsync(HttpContext http, HeldFile directory)
    {
        // Links are relative, to work behind any proxy. Without a final slash, they start at the parent.
        var lastSegment = Path.GetFileName(http.Request.Path.Value);
        var prefix = string.IsNullOrEmpty(lastSegment) ? "" : Uri.EscapeDataString(lastSegment) + "/";
        var links = new DirectoryInfo(directory.Path)
            .EnumerateFileSystemInfos()
            .OrderBy(entry => entry.Name, StringComparer.Ordinal)
            .Select(entry =>
            {
                var slash = entry is DirectoryInfo ? "/" : "";
                var target = prefix + Uri.EscapeDataString(entry.Name) + slash;
                return $"<a href=\"{target}\">{WebUtility.HtmlEncode(entry.Name)}{slash}</a>\n";
            });
        var page = $"<!doctype html>\n<pre>\n{string.Concat(links)}</pre>\n";
        http.Response.ContentType = "text/html; charset=utf-8";
        return http.Response.WriteAsync(page, http.RequestAborted);
    }

    private async Task WriteServiceAsync(HttpContext http, string service, NodeLogQuery query)
    {
        // The audit log lies with the components' logs, but is not a service and can hold request bodies.
        var isAudit = service.StartsWith("audit", StringComparison.Ordinal);
        var componentLog =
            componentDirectory is null || isAudit ? null : Path.Combine(componentDirectory, service + ".log");
        if (File.Exists(componentLog))
        {
            await WriteLinesAsync(http, componentLog, query);
            return;
        }

        foreach (var name in (string[])[service, $"{service}.log", $"{service}/{service}.log"])
        {
            using var file = Find(name);
            if (file?.Kind == FileKind.Regular)
            {
                await WriteLinesAsync(http, file.Path, query);
                return;
            }
        }

        var result = await new ChildProcess("journalctl", query.JournalArguments(service), s_journalTimeout)
        {
            ReadOutput = (output, stop) => output.CopyToAsync(http.Response.Body, stop),
        }.RunAsync(http.RequestAborted);

        // It also fails, without a message, if no line matches the pattern.
        if (result is { Succeeded: false, Errors.Length: > 0 })
        {
            await http.Response.WriteAsync(
                $"Cannot read the journal of {service}: {result.FirstErrorLine}\n",
                http.RequestAborted
            );
        }
    }

    private static async Task WriteLinesAsync(HttpContext http, string file, NodeLogQuery query)
    {
        var bootTime = DateTimeOffset.FromUnixTimeSeconds(
            KernelFile.Field(KernelFile.Text("/proc/stat"), "btime") ?? 0
        );
        var isTailOnly = query is { Pattern: null, Until: null };
        var lines = new LogFileReader(file, isTailOnly ? query.TailLines : null, follow: false)
            .ReadNew()
            .TakeWhile(_ => !http.RequestAborted.IsCancellationRequested);
        foreach (var batch in query.Filter(lines, bootTime).Chunk(LinesPerWrite))
        {
            await http.Response.WriteAsync(string.Join('\n', batch) + "\n", http.RequestAborted);
        }
    }
}
