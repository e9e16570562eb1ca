using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Component.Lifetime;

namespace Trireme.Chaos.Matrix;

/// <summary>Runs in the matrix's pods: serves a page, resolves a name, and stores orders on a volume.</summary>
/// <remarks>Like most applications, it writes to its container's file system, and exits when a write fails.</remarks>
public sealed class ShopServer(string role, TimeProvider time)
{
    internal const int Port = 8080;
    internal const string DataDirectory = "/data";
    internal const string Healthy = "healthy";

    private const string OrdersFile = DataDirectory + "/orders";

    // Needs full-sized packets.
    private static readonly string s_page = new('.', 20_000);

    private readonly SemaphoreSlim _disk = new(1);
    private volatile string _behavior = Healthy;
    private int _slowRequests;

    /// <summary>Serves until cancelled.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        Directory.CreateDirectory(Path.GetTempPath());
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, time);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenAnyIP(Port));
        await using var app = builder.Build();
        app.Run(async http => await http.Response.WriteAsync(await AnswerAsync(http), http.RequestAborted));
        await app.ListenAsync(stop);
        await app.WaitForShutdownAsync(stop);
    }

    private static void Store(string order)
    {
        // On CephFS, only a change of a directory is sure to involve the metadata server.
        File.Create(OrdersFile + ".lock", 1, FileOptions.DeleteOnClose).Dispose();

        // O_SYNC, because Flush(true) does not report a failed fsync.
        using var file = new FileStream(
            OrdersFile,
            FileMode.Append,
            FileAccess.Write,
            FileShare.ReadWrite,
            0,
            FileOptions.WriteThrough
        );
        file.Write(Encoding.UTF8.GetBytes($"\n{order}\n"));
    }

    private async Task<string> AnswerAsync(HttpContext http)
    {
        var aborted = http.RequestAborted;
        switch (http.Request.Method, http.Request.Path.Value?.Split('/', StringSplitOptions.RemoveEmptyEntries))
        {
            case ("GET", []):
                await MisbehaveAsync(http);
                await WriteAsync(null, aborted);
                return s_page;
            case ("GET", ["lookup"]):
                await System.Net.Dns.GetHostAddressesAsync(
                    $"kubernetes.default.svc.{ClusterDefaults.Domain}.",
                    aborted
                );
                return "";
            case ("GET", ["orders"]):
                return await File.ReadAllTextAsync(OrdersFile, aborted);
            case ("PUT", ["orders", var order]):
                await WriteAsync(order, aborted);
                return "";
            case ("PUT", ["behavior", var behavior]):
                _behavior = behavior;
                return "";
            default:
                http.Response.StatusCode = StatusCodes.Status404NotFound;
                return "";
        }
    }

    private async Task MisbehaveAsync(HttpContext http)
    {
        switch (_behavior)
        {
            case Cell.Hung:
                await Task.Delay(Timeout.InfiniteTimeSpan, time, http.RequestAborted);
                break;
            case Cell.Slow:
                var seconds = 1 + (Interlocked.Increment(ref _slowRequests) % 5);
                await Task.Delay(TimeSpan.FromSeconds(seconds), time, http.RequestAborted);
                break;
            case Cell.Failing:
                http.Response.StatusCode = StatusCodes.Status500InternalServerError;
                break;
        }
    }

    private async Task WriteAsync(string? order, CancellationToken aborted)
    {
        await _disk.WaitAsync(aborted);
        try
        {
            await File.AppendAllTextAsync(Path.Combine(Path.GetTempPath(), $"{role}.log"), ".", CancellationToken.None);
            if (order is not null)
            {
                Store(order);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            await Console.Error.WriteLineAsync(error.Message, CancellationToken.None);
            Environment.Exit(1);
        }
        finally
        {
            _disk.Release();
        }
    }
}
