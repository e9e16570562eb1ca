using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Trireme.Chaos.Evidence;
using Trireme.Component.Lifetime;

namespace Trireme.Chaos.Observers;

/// <summary>Asks by one way again and again, as clients do who know nothing of each other: none waits for the one before.</summary>
/// <param name="way">What is known of it, without samples.</param>
/// <param name="ask">One request; whether it was answered.</param>
/// <param name="clock">The run's.</param>
internal sealed class Prober(Answers way, Func<CancellationToken, Task<bool>> ask, RunClock clock)
{
    private readonly ConcurrentQueue<Sample> _samples = [];

    public TimeSpan Period { get; init; } = TimeSpan.FromMilliseconds(400);

    // Less than the second after which TCP tries again, and might find another backend.
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMilliseconds(950);

    public Answers Answers => way with { Samples = [.. _samples] };

    /// <summary>One request over a connection of its own; whether it got 200.</summary>
    public static async Task<bool> GetAsync(EndPoint server, string host, CancellationToken cancellationToken)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(server, cancellationToken);
        await using var stream = new NetworkStream(socket);
        await stream.WriteAsync(Encoding.ASCII.GetBytes($"GET / HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"), cancellationToken);
        var status = new byte["HTTP/1.1 200".Length];
        await stream.ReadExactlyAsync(status, cancellationToken);
        await stream.CopyToAsync(Stream.Null, cancellationToken);
        return status.AsSpan().EndsWith(" 200"u8);
    }

    /// <summary>One request that is not recorded.</summary>
    public async Task<bool> AnswersAsync()
    {
        using var late = new CancellationTokenSource(Timeout, clock.Time);
        var answered = false;
        await Attempt.OfAsync(async () => answered = await ask(late.Token));
        return answered;
    }

    /// <summary>Asks until cancelled, and waits for the last answers.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var open = new List<Task>();
        await Loops.EveryAsync(Period, clock.Time, _ =>
        {
            open.RemoveAll(t => t.IsCompletedSuccessfully);
            open.Add(RecordAsync());
            return Task.CompletedTask;
        }, stop);
        await Task.WhenAll(open);
    }

    private async Task RecordAsync()
    {
        var from = clock.Now;
        var answered = await AnswersAsync();
        _samples.Enqueue(new Sample(from, clock.Now, answered));
    }
}
