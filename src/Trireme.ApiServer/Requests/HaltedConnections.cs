using System.Collections.Concurrent;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;

namespace Trireme.ApiServer.Requests;

/// <summary>
/// Ends the connections that were there before this server was halted and went on. A request that waited in one of them comes from the past: its client has
/// most likely gone to another server, and a write that is carried out now would undo what that one has acknowledged since.
/// </summary>
internal sealed class HaltedConnections : IDisposable
{
    private readonly HaltWatch _watch;
    private readonly ConcurrentDictionary<ConnectionContext, Made> _open = new();

    public HaltedConnections(HaltWatch watch)
    {
        _watch = watch;
        watch.Resumed += AbortAll;
    }

    /// <summary>Has a listener's connections remember when they were made.</summary>
    public void Follow(ListenOptions listen) => listen.Use(next => async connection =>
    {
        var made = new Made(_watch, _watch.Halts, connection.Features.Get<IConnectionSocketFeature>()?.Socket);
        connection.Features.Set(made);
        _open[connection] = made;
        try
        {
            await next(connection);
        }
        finally
        {
            _open.TryRemove(connection, out _);
        }
    });

    /// <summary>Ends a request that came before a halt, or whose connection was reset.</summary>
    /// <remarks>Call it right before a change, because connections are ended only a moment after the halt.</remarks>
    /// <exception cref="OperationCanceledException">It did.</exception>
    public static void ThrowIfFromThePast(HttpContext http)
    {
        if (http.Features.Get<Made>() is { PrecedesHalt: true } or { WasReset: true })
        {
            http.Abort();
            throw new ConnectionAbortedException("The server was halted or the connection was reset while the request waited");
        }
    }

    public void Dispose() => _watch.Resumed -= AbortAll;

    private void AbortAll()
    {
        foreach (var (connection, made) in _open)
        {
            if (made.PrecedesHalt)
            {
                connection.Abort(new ConnectionAbortedException("the server was halted"));
            }
        }
    }

    /// <summary>How often the server had been halted when a connection was made.</summary>
    private sealed class Made(HaltWatch watch, int halts, Socket? socket)
    {
        public bool PrecedesHalt => watch.Halts != halts;

        /// <summary>Asks the kernel, because a starved process learns late that a balancer has sent its client to another server.</summary>
        public bool WasReset => socket is { ProtocolType: ProtocolType.Tcp } && TcpInfo.Of(socket).IsClosed;
    }
}
