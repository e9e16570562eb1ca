using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Trireme.Lab;

namespace Trireme.Bench.Failover;

/// <summary>Calls Services through the given nodes in turn, with a new connection for each request.</summary>
/// <remarks>HttpClient would hand a stuck request the next request's connection, and so hide the failure.</remarks>
internal sealed class ServiceClient(IReadOnlyList<LabMachine> nodes)
{
    private const int MaxExtraRounds = 60;

    // Shorter than TCP's first retransmission, which may reach another pod.
    private static readonly TimeSpan s_timeout = TimeSpan.FromMilliseconds(900);
    private static readonly byte[] s_request = "GET / HTTP/1.0\r\n\r\n"u8.ToArray();

    private int _requests;

    public async Task<bool> AnswersAsync(Workload workload) => await FailureOfAsync(workload) is null;

    /// <summary>Sends 50 requests a second until the task ends, and returns when the last failed one began.</summary>
    /// <remarks>An outage that outlasts the task is followed to its end; the result is infinity without one.</remarks>
    public async Task<double> LastFailureAsync(Workload workload, Stopwatch stopwatch, Task until)
    {
        ConcurrentBag<(int Second, string Kind)> failures = [];
        List<(double Start, bool Answered)> requests = [.. await SendWhileAsync(_ => !until.IsCompleted)];
        for (var round = 0; round < MaxExtraRounds && double.IsInfinity(FailoverChecks.OutageEnd(requests)); round++)
        {
            requests.AddRange(await SendWhileAsync(sent => sent < FailoverChecks.RecoveryRequests));
        }

        var histogram = failures
            .Order()
            .CountBy(failure => failure)
            .Select(group => $"{group.Value} at {group.Key.Second} s ({group.Key.Kind})");
        Console.Error.WriteLine($"  failed requests: {string.Join(", ", histogram)}");
        return FailoverChecks.OutageEnd(requests);

        async Task<(double, bool)[]> SendWhileAsync(Func<int, bool> needsMore)
        {
            List<Task<(double, bool)>> pending = [];
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
            while (needsMore(pending.Count) && await timer.WaitForNextTickAsync())
            {
                pending.Add(SendAsync());
            }

            return await Task.WhenAll(pending);
        }

        async Task<(double, bool)> SendAsync()
        {
            var start = stopwatch.Elapsed.TotalSeconds;
            var failure = await FailureOfAsync(workload);
            if (failure is not null)
            {
                failures.Add(((int)start, failure));
            }

            return (start, failure is null);
        }
    }

    // Kernels complete a handshake whatever the load. A timeout after it means a slow server, and not a lost packet.
    private async Task<string?> FailureOfAsync(Workload workload)
    {
        var node = nodes[Interlocked.Increment(ref _requests) % nodes.Count];
        using var timeout = new CancellationTokenSource(s_timeout);
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        var lateness = "no handshake";
        try
        {
            await socket.ConnectAsync(IPAddress.Parse(node.Address), workload.NodePort, timeout.Token);
            lateness = "connected, but no response in time";
            await socket.SendAsync(s_request, timeout.Token);
            using var reader = new StreamReader(new NetworkStream(socket));
            var response = await reader.ReadToEndAsync(timeout.Token);
            return response.Contains(" 200 OK", StringComparison.Ordinal) ? null : "bad response";
        }
        catch (Exception error) when (error is SocketException or IOException or OperationCanceledException)
        {
            return error is OperationCanceledException ? lateness : error.GetBaseException().Message;
        }
    }
}
