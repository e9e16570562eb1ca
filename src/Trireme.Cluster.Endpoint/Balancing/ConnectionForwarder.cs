using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Balancing;

/// <summary>An address on which the balancer listens.</summary>
/// <param name="Address">Address and port.</param>
/// <param name="Preferred">Server that gets the connections while it is ready, null spreads them.</param>
internal sealed record BalancerListener(IPEndPoint Address, IPEndPoint? Preferred);

/// <summary>
/// Forwards TCP connections to the API servers. TLS passes through: the balancer sees no request and needs no key.
/// </summary>
/// <remarks>
/// A connection is tried on one server after another until it is made; a server that refuses is skipped by later connections until a probe finds it
/// again. There is no return to a preferred server while a connection lives.
/// <para>
/// A virtual address can leave a machine that lives on. Whoever takes it answers clients that speak, but knows nothing of those that are silent because they wait for
/// an answer: it is for the balancer that had them to end their connections.
/// </para>
/// </remarks>
internal sealed class ConnectionForwarder(BackendPool pool, IReadOnlyList<BalancerListener> listeners, HandedSockets inherited, HaltWatch halts, TimeProvider time, ILogger logger)
{
    // On one network a connection is made within a millisecond; this long without an answer means that packets vanish.
    private static readonly TimeSpan s_connectTimeout = TimeSpan.FromMilliseconds(700);

    // Clients whose connection is lost wait this much longer.
    private static readonly TimeSpan s_addressInterval = TimeSpan.FromMilliseconds(250);

    // A client that reads so slowly that its bytes are not taken by then loses its connection, so that the others need not wait for it.
    private static readonly TimeSpan s_handOverTimeout = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<Task, byte> _connections = new();
    private readonly ConcurrentDictionary<IPEndPoint, Socket> _sockets = new();
    private readonly ConcurrentQueue<(IPEndPoint Server, Socket Client, Socket Connection)> _handed = new();
    private readonly CancellationTokenSource _handOver = new();
    private readonly Lock _binding = new(); // guards the next two fields, and changes of _sockets
    private IReadOnlyList<BalancerListener> _listeners = listeners;
    private TaskCompletionSource _replaced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _accepting = Task.CompletedTask;

    /// <summary>Whether the accept loops run; completes when every address is bound.</summary>
    internal Task Bound => _bound.Task;

    private readonly TaskCompletionSource _bound = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Stops in the middle of all connections and gives them away, with the listeners, for <see cref="HandedSockets.Leave"/>. Nothing is served from then on.</summary>
    public async Task<HandedSockets> HandOverAsync()
    {
        await _handOver.CancelAsync();
        await _accepting; // whoever was accepted in this moment comes along
        await Task.WhenAll(_connections.Keys).WaitAsync(s_handOverTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        CloseConnections();
        return new HandedSockets(_sockets, [.. _handed]);
    }

    /// <summary>Serves until cancelled, when open connections are cut, or until <see cref="HandOverAsync"/>.</summary>
    /// <exception cref="SocketException">An address is in use.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        halts.Resumed += CloseConnections;
        try
        {
            lock (_binding)
            {
                foreach (var listener in _listeners.Where(l => !_sockets.ContainsKey(l.Address)))
                {
                    _sockets[listener.Address] = inherited.Listeners.GetValueOrDefault(listener.Address) ?? Listen(listener.Address);
                }
            }

            foreach (var (_, unwanted) in inherited.Listeners.Where(l => !_sockets.ContainsKey(l.Key)))
            {
                unwanted.Dispose(); // the machine had another role
            }

            _bound.TrySetResult();
            foreach (var (server, client, connection) in inherited.Connections)
            {
                Keep(ResumeAsync(server, client, connection));
            }

            await ServeAsync(cancellationToken);
        }
        catch (SocketException e)
        {
            _bound.TrySetException(e);
            throw;
        }
        finally
        {
            halts.Resumed -= CloseConnections;
            if (!_handOver.IsCancellationRequested)
            {
                foreach (var socket in _sockets.Values)
                {
                    socket.Dispose();
                }

                _sockets.Clear();
                CloseConnections();
                await Task.WhenAll(_connections.Keys);
            }
        }
    }

    /// <summary>Listens on other addresses. Connections end only at those that are given up.</summary>
    /// <exception cref="SocketException">A new address is in use. The former ones are still served.</exception>
    public void Replace(IReadOnlyList<BalancerListener> wanted)
    {
        lock (_binding)
        {
            foreach (var listener in wanted.Where(l => !_sockets.ContainsKey(l.Address)))
            {
                _sockets[listener.Address] = Listen(listener.Address);
            }

            _listeners = wanted;
            _replaced.TrySetResult();
        }
    }

    private async Task ServeAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested && !_handOver.IsCancellationRequested)
        {
            using var outdated = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            Task serving, replaced;
            lock (_binding)
            {
                foreach (var address in _sockets.Keys.Except(_listeners.Select(l => l.Address)))
                {
                    _sockets.TryRemove(address, out var unwanted);
                    unwanted?.Dispose();
                    CloseConnections(address.Address);
                }

                _replaced = new(TaskCreationOptions.RunContinuationsAsynchronously);
                replaced = _replaced.Task;
                _accepting = Task.WhenAll(_listeners.Select(l => AcceptAsync(_sockets[l.Address], l, outdated.Token, cancellationToken)));
                serving = Task.WhenAll(_accepting, WatchAddressesAsync(_listeners, outdated.Token));
            }

            await Task.WhenAny(serving, replaced);
            await outdated.CancelAsync();
            await serving;
        }
    }

    private void CloseConnections(IPAddress address)
    {
        foreach (var backend in pool.Backends)
        {
            backend.CloseConnections(address);
        }
    }

    private void CloseConnections()
    {
        foreach (var backend in pool.Backends)
        {
            backend.CloseConnections();
        }
    }

    private async Task WatchAddressesAsync(IReadOnlyList<BalancerListener> watched, CancellationToken cancellationToken)
    {
        var movable = watched.Select(l => l.Address.Address).Where(a => !IPAddress.IsLoopback(a)).ToList();
        while (movable.Count > 0 && !cancellationToken.IsCancellationRequested)
        {
            // Where the address is not, nobody is connected to it, and nothing is to be asked.
            var used = movable.FindAll(a => pool.Backends.Any(b => b.HasConnections(a)));
            try
            {
                foreach (var address in used.Where(a => !SocketOptions.IsOwn(a)))
                {
                    CloseConnections(address);
                }
            }
            catch (SocketException e)
            {
                logger.LogWarning(e, "Failed to list this machine's IP addresses");
            }

            await Polling.NextAsync(used.Count > 0 ? s_addressInterval : Polling.Tick, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static Socket Listen(IPEndPoint address)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
            SocketOptions.AllowForeignAddress(socket);
            if (!IPAddress.IsLoopback(address.Address))
            {
                SocketOptions.OutliveAddress(socket);
            }

            socket.Bind(address);
            socket.Listen(1024);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private async Task AcceptAsync(Socket socket, BalancerListener listener, CancellationToken outdated, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(outdated, _handOver.Token);
        while (!end.IsCancellationRequested)
        {
            Socket client;
            try
            {
                client = await socket.AcceptAsync(end.Token);
            }
            catch (OperationCanceledException) when (end.IsCancellationRequested)
            {
                return;
            }
            catch (SocketException e)
            {
                // Out of descriptors, or the client was gone already: neither may end the balancer.
                logger.LogWarning(e, "Accepting a connection on {Address} failed", listener.Address);
                await Task.Delay(TimeSpan.FromMilliseconds(50), time, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                continue;
            }

            Keep(ForwardAsync(client, listener, cancellationToken));
        }
    }

    private void Keep(Task connection)
    {
        _connections[connection] = 0;
        _ = connection.ContinueWith(static (done, state) => ((ConcurrentDictionary<Task, byte>)state!).TryRemove(done, out _),
            _connections, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }

    private async Task ForwardAsync(Socket client, BalancerListener listener, CancellationToken cancellationToken)
    {
        try
        {
            SocketOptions.Tune(client);
            foreach (var backend in pool.Order(listener.Preferred))
            {
                if (await ConnectAsync(backend, cancellationToken) is not { } server)
                {
                    continue;
                }

                await CarryAsync(backend, client, server);
                return;
            }

            logger.LogDebug("No API server can be reached");
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // The client left, or the balancer ends.
        }

        client.Dispose();
    }

    // A server that has left the list since is as good as gone: its clients connect anew.
    private async Task ResumeAsync(IPEndPoint server, Socket client, Socket connection)
    {
        if (pool.Backends.FirstOrDefault(b => b.Address.Equals(server)) is { } backend)
        {
            await CarryAsync(backend, client, connection);
        }
        else
        {
            new BalancedConnection(client, connection, halts, time).Abort();
        }
    }

    private async Task CarryAsync(Backend backend, Socket client, Socket server)
    {
        var connection = new BalancedConnection(client, server, halts, time);
        backend.Add(connection);
        await connection.CopyAsync(_handOver.Token);
        backend.Remove(connection);
        if (_handOver.IsCancellationRequested)
        {
            _handed.Enqueue((backend.Address, client, server));
        }
        else
        {
            connection.Dispose();
        }
    }

    private async Task<Socket?> ConnectAsync(Backend backend, CancellationToken cancellationToken)
    {
        var socket = new Socket(backend.Address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        using var timeout = new CancellationTokenSource(s_connectTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            SocketOptions.Tune(socket);
            await socket.ConnectAsync(backend.Address, either.Token);
            return socket;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            socket.Dispose();
            cancellationToken.ThrowIfCancellationRequested();
            if (backend.Health != BackendHealth.Unreachable)
            {
                backend.ReportRefused();
                logger.LogWarning("API server {Address} cannot be reached: {Reason}", backend.Address, e is SocketException ? e.Message : "no response");
            }

            return null;
        }
    }
}
