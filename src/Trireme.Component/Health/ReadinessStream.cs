using System.Net;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http;
using Trireme.Primitives;

namespace Trireme.Component.Health;

/// <summary>Both ends of <c>/readyz?follow</c>, which spares balancers a request for every probe.</summary>
/// <remarks>
/// A ready server writes the line <c>ok</c> on every tick. When it is no longer ready it writes <c>failed</c> and ends
/// the response. Any other server, and one that does not know the parameter, answers once.
/// </remarks>
/// <param name="time">The clock.</param>
/// <param name="stopping">Fails and ends all streams at once.</param>
public sealed class ReadinessStream(TimeProvider time, CancellationToken stopping)
{
    private const string Path = "/readyz";
    private const string Parameter = "follow";
    private const string Ready = "ok";

    // Credentials are checked only when a request starts.
    private static readonly TimeSpan s_lifetime = TimeSpan.FromMinutes(5);

    private TaskCompletionSource _failure = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Has all streams look at the checks now, instead of on the next tick.</summary>
    public void OnFailure() =>
        Interlocked.Exchange(ref _failure, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    /// <summary>Whether a request asks for the stream.</summary>
    public static bool IsRequested(string method, string path, IQueryCollection query) =>
        path == Path && HttpMethods.IsGet(method) && query.ContainsKey(Parameter);

    /// <summary>Yields whether a server is ready, each time that it says so, until it ends the response.</summary>
    /// <exception cref="HttpRequestException">The server cannot be reached.</exception>
    /// <exception cref="IOException">The connection broke.</exception>
    public static async IAsyncEnumerable<bool> ReadAsync(
        HttpClient http,
        Uri server,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var url = new Uri(server, $"{Path}?{Parameter}");
        using var response = await http.GetAsync(url, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        if (response.StatusCode != HttpStatusCode.OK)
        {
            yield return false;
            yield break;
        }

        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken));
        while (await lines.ReadLineAsync(cancellationToken) is { } line)
        {
            yield return line == Ready;
        }
    }

    /// <summary>Writes the stream of a server that is ready now.</summary>
    /// <exception cref="OperationCanceledException">The client left.</exception>
    public async Task WriteAsync(HttpResponse response, Func<bool> isReady)
    {
        var aborted = response.HttpContext.RequestAborted;
        using var end = CancellationTokenSource.CreateLinkedTokenSource(aborted, stopping);
        response.ContentType = "text/plain; charset=utf-8";
        var started = time.GetTimestamp();
        while (IsServing())
        {
            if (time.GetElapsedTime(started) >= s_lifetime)
            {
                return;
            }

            var tick = Task.WhenAny(Volatile.Read(ref _failure).Task, Polling.NextAsync(Polling.Tick, time, end.Token));
            await response.WriteAsync($"{Ready}\n", aborted);
            await tick;
        }

        await response.WriteAsync("failed\n", aborted);

        bool IsServing() => !end.IsCancellationRequested && isReady();
    }
}
