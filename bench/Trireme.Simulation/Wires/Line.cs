using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Wires;

/// <summary>A client's connection to one machine, made anew when it is gone.</summary>
internal sealed class Line(Network network, Process client, string machine)
{
    private Connection? _last;

    private Connection? Open => _last is { GoneAtClient.IsCancellationRequested: false } ? _last : null;

    /// <summary>Null when none comes about: at once when nobody listens, after a second when nobody answers.</summary>
    public async ValueTask<Connection?> ConnectAsync(CancellationToken cancellationToken)
    {
        if (Open is { } open)
        {
            return open;
        }

        await Task.Delay(network.Latency(client.Name, machine) + TimeSpan.FromMilliseconds(1), client.Clock, cancellationToken);
        var server = network.Listening.GetValueOrDefault(machine);
        if (network.IsCutBetween(client.Name, machine) || server is { IsHalted: true, IsDead: false })
        {
            await Task.Delay(TimeSpan.FromSeconds(1), client.Clock, cancellationToken);
            return null;
        }

        return server is { IsDead: false } ? _last = Open ?? new Connection(network, client, server) : null;
    }

    public void Close() => Open?.Close();

    /// <summary>Has the server answer a question.</summary>
    /// <exception cref="IOException">No connection came about.</exception>
    /// <exception cref="TimeoutException">It was sent, and no answer came within five seconds.</exception>
    /// <exception cref="Exception">What the server threw.</exception>
    public async Task<T> AskAsync<T>(Func<T> question, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var connection = await ConnectAsync(cancellationToken) ?? throw new IOException($"{machine} cannot be reached");
        var answer = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var gone = connection.GoneAtClient.Register(() => answer.TrySetException(new TimeoutException($"the connection to {machine} is gone")));
        connection.ToServer(() =>
        {
            try
            {
                var result = question();
                connection.ToClient(() => answer.TrySetResult(result));
            }
            catch (Exception e)
            {
                connection.ToClient(() => answer.TrySetException(e));
            }
        });
        return await answer.Task.WaitAsync(TimeSpan.FromSeconds(5), client.Clock, cancellationToken);
    }
}
