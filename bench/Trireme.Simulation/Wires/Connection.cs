using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Wires;

/// <summary>As HTTP/2 over TCP: messages arrive in order or the connection breaks, and each end learns of that at a time of its own.</summary>
/// <remarks>A message is an action that the other process runs. A client that gives up does not call back what it has sent: that may arrive much later.</remarks>
internal sealed class Connection
{
    /// <summary>After so many silent seconds the client gives up, as the pings of the real one have it.</summary>
    private const int Patience = 5;

    private readonly Network _network;
    private readonly Process _client;
    private readonly Way _toServer;
    private readonly Way _toClient;
    private bool _isBroken;

    public Connection(Network network, Process client, Process server)
    {
        (_network, _client, Server) = (network, client, server);
        (_toServer, _toClient) = (new Way(this, client, server), new Way(this, server, client));
        client.Died += _toServer.End;
        server.Died += _toClient.End;
        Ping(0);
    }

    public Process Server { get; }

    /// <summary>Cancelled, in the client's process, when it knows that the connection is gone.</summary>
    public CancellationToken GoneAtClient => _toClient.Ended.Token;

    public CancellationToken GoneAtServer => _toServer.Ended.Token;

    public void ToServer(Action message) => _toServer.Send(message);

    public void ToClient(Action message) => _toClient.Send(message);

    /// <summary>The client closes it.</summary>
    public void Close()
    {
        _toServer.End();
        _toClient.Ended.Cancel();
    }

    private void Ping(int silent) => _network.World.After(TimeSpan.FromSeconds(1), _client, new Action(() =>
    {
        silent = Server.IsHalted || _network.IsCutBetween(_client.Name, Server.Name) ? silent + 1 : 0;
        if (silent >= Patience)
        {
            Close();
        }
        else if (!GoneAtClient.IsCancellationRequested)
        {
            Ping(silent);
        }
    }));

    private void Break()
    {
        _network.World.Tell($"the connection of {_client.Name} to {Server.Name} breaks");
        _isBroken = true;
        _toServer.End();
        _toClient.End();
    }

    private sealed class Way(Connection connection, Process from, Process to)
    {
        // Null is the end.
        private readonly Queue<(TimeSpan At, Action? Message)> _underWay = new();
        private readonly Network _network = connection._network;

        public CancellationTokenSource Ended { get; } = new();

        public void End() => Send(null);

        public void Send(Action? message)
        {
            _underWay.Enqueue((_network.World.Now + _network.Latency(from.Name, to.Name), message));
            if (_underWay.Count == 1)
            {
                AwaitNext();
            }
        }

        private void AwaitNext() => _network.World.After(TimeSpan.FromTicks(Math.Max(0, (_underWay.Peek().At - _network.World.Now).Ticks)), to, new Action(Deliver));

        private void Deliver()
        {
            if (_network.Cut.Contains((from.Name, to.Name)))
            {
                // Sent again and again, so it comes a while after the way is whole.
                _network.World.After(_network.World.Seconds(0.2, 1), to, new Action(Deliver));
                return;
            }

            var (_, message) = _underWay.Dequeue();
            if (_underWay.Count > 0)
            {
                AwaitNext();
            }

            if (message is null)
            {
                Ended.Cancel();
            }
            else if (!connection._isBroken && !Ended.IsCancellationRequested)
            {
                (_network.Breaks(from.Name, to.Name) ? connection.Break : message)();
            }
        }
    }
}
