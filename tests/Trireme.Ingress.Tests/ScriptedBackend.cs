using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Trireme.Ingress.Tests;

/// <summary>Answers <c>/echo…</c> with the path, and any other request with a script.</summary>
/// <param name="script">Steps between bars: bytes to send, <c>wait</c>, <c>close</c>, <c>reset</c> or <c>peek</c>.</param>
internal sealed class ScriptedBackend(string script) : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private int _closed;

    /// <summary>The lines of each request, with the number of its connection.</summary>
    public ConcurrentQueue<(int Connection, List<string> Lines)> Requests { get; } = new();

    /// <summary>Ends a <c>wait</c> step.</summary>
    public SemaphoreSlim Proceed { get; } = new(0);

    /// <summary>The step that was completed last.</summary>
    public string? LastStep { get; private set; }

    public int Closed => Volatile.Read(ref _closed);

    public IPEndPoint Start()
    {
        _listener.Start();
        _ = AcceptAsync();
        return (IPEndPoint)_listener.LocalEndpoint;
    }

    public void Dispose()
    {
        _stop.Cancel();
        _listener.Dispose();
    }

    private async Task AcceptAsync()
    {
        for (var number = 1; ; number++)
        {
            _ = ServeAsync(await _listener.AcceptSocketAsync(_stop.Token), number);
        }
    }

    private async Task ServeAsync(Socket socket, int number)
    {
        using (socket)
        {
            await AnswerAsync(socket, number).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Interlocked.Increment(ref _closed);
    }

    private async Task AnswerAsync(Socket socket, int number)
    {
        socket.NoDelay = true;
        using var reader = new StreamReader(new NetworkStream(socket), Encoding.Latin1);
        while (await ReadAsync(reader, number) is { } path)
        {
            var echo = $"HTTP/1.1 200 OK\r\nContent-Length: {path.Length}\r\n\r\n{path}";
            foreach (var step in path.StartsWith("/echo", StringComparison.Ordinal) ? [echo] : script.Split('|'))
            {
                switch (step)
                {
                    case "close" or "reset":
                        socket.LingerState = new LingerOption(step == "reset", 0);
                        socket.Close();
                        LastStep = step;
                        return;
                    case "wait":
                        await Proceed.WaitAsync(_stop.Token);
                        break;
                    case "peek":
                        await socket.ReceiveAsync(new byte[1], SocketFlags.Peek, _stop.Token);
                        break;
                    default:
                        await reader.BaseStream.WriteAsync(Encoding.Latin1.GetBytes(step), _stop.Token);
                        LastStep = step;
                        break;
                }
            }
        }
    }

    private async Task<string?> ReadAsync(StreamReader reader, int number)
    {
        List<string> lines = [];
        while (await reader.ReadLineAsync(_stop.Token) is { Length: > 0 } line)
        {
            lines.Add(line);
        }

        if (lines.Count == 0)
        {
            return null;
        }

        Requests.Enqueue((number, lines));
        return lines[0].Split(' ')[1];
    }
}
