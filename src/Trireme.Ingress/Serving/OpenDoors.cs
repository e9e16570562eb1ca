using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Serving;

/// <summary>The ports on which this replica listens, kept equal to the plan. What is behind a port changes without touching its connections.</summary>
internal sealed class OpenDoors(IPAddress address, LocalPorts ports, RequestHandler handler, TimeSpan grace, ILoggerFactory loggers, TimeProvider time)
{
    private const int PortsTried = 32;

    private readonly ILogger _logger = loggers.CreateLogger("Ingress");
    private readonly Dictionary<string, Opening> _open = [];
    private readonly ConnectionSetup _setup = new(time);
    private readonly List<Task> _closing = [];

    public int Count => _open.Count;

    public ConnectionHandover Handover { get; } = new(time);

    /// <summary>Where a door is open on this machine; null when it is not.</summary>
    public (int Port, bool HasHttp3)? Find(Door door) => _open.TryGetValue(door.Key, out var open) ? (open.Port, open.HasHttp3) : null;

    /// <param name="doors">Those that shall be open.</param>
    /// <param name="areAll">Whether the others are to be closed.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <returns>Whether all could be opened.</returns>
    public async Task<bool> SetAsync(IReadOnlyList<Door> doors, bool areAll, CancellationToken cancellationToken)
    {
        _closing.RemoveAll(c => c.IsCompleted);
        foreach (var key in areAll ? _open.Keys.Except(doors.Select(d => d.Key)).ToList() : [])
        {
            _open.Remove(key, out var gone);
            _closing.Add(CloseAsync(gone!));
        }

        foreach (var door in doors)
        {
            if (_open.TryGetValue(door.Key, out var open))
            {
                open.Door = door;
            }
            else if (await OpenAsync(door, cancellationToken) is { } opened)
            {
                _open[door.Key] = opened;
            }
        }

        ports.Note(_open.Select(o => KeyValuePair.Create(o.Key, o.Value.Port)), areAll);
        return doors.All(d => _open.ContainsKey(d.Key));
    }

    /// <summary>Closes all, and waits for the requests that run.</summary>
    public Task CloseAsync() => Task.WhenAll([.. _closing, .. _open.Values.Select(CloseAsync)]);

    private async Task CloseAsync(Opening opening)
    {
        using var patience = new CancellationTokenSource(grace, time);
        await opening.Server!.StopAsync(patience.Token);
    }

    private async Task<Opening?> OpenAsync(Door door, CancellationToken cancellationToken)
    {
        var reason = "no free port is available";
        foreach (var (tries, port) in ports.For(door.Key).Take(PortsTried).Index())
        {
            // Better without HTTP/3 than not at all.
            var opening = new Opening(port, door.IsTls && tries < PortsTried / 2 && WebServer.HasHttp3) { Door = door };
            var altSvc = opening.HasHttp3 ? $"h3=\":{door.PortText}\"; ma=3600" : null;
            try
            {
                opening.Server = await WebServer.StartAsync(
                    kestrel => Configure(kestrel, opening), opening.HasHttp3, http => handler.HandleAsync(http, opening.Door, altSvc), loggers, time, cancellationToken, Handover);
                _logger.LogInformation("{Door} is served on port {Port}", door.Key, port);
                return opening;
            }
            catch (Exception e) when (e is IOException or SocketException || (opening.HasHttp3 && e is not OperationCanceledException))
            {
                reason = e.Message;
            }
        }

        _logger.LogWarning("{Door} is not served on this machine: {Reason}", door.Key, reason);
        return null;
    }

    private void Configure(KestrelServerOptions kestrel, Opening opening)
    {
        RequestLimits.Apply(kestrel.Limits);
        kestrel.RequestHeaderEncodingSelector = kestrel.ResponseHeaderEncodingSelector = static _ => Encoding.Latin1;

        // The scheme is the door's, whatever a request says.
        kestrel.AllowAlternateSchemes = true;
        kestrel.Listen(address, opening.Port, listen =>
        {
            listen.Protocols = opening.HasHttp3 ? HttpProtocols.Http1AndHttp2AndHttp3 : HttpProtocols.Http1AndHttp2;
            listen.DisableAltSvcHeader = true; // it would name the machine's port
            listen.Use(next => connection => Handover.TrackAsync(connection, next));
            listen.Use(next => connection => _setup.AcceptAsync(connection, opening.Door, next));
            if (!opening.Door.IsTls)
            {
                listen.Use(next => connection => CleartextHttp2.TellApartAsync(connection, next, time));
                return;
            }

            listen.UseHttps(new TlsHandshakeCallbackOptions
            {
                HandshakeTimeout = ConnectionSetup.HandshakeTimeout,
                OnConnection = hello => ValueTask.FromResult(_setup.Greet(hello, opening.Door)),
            });
            listen.Use(next => connection => _setup.AfterHandshakeAsync(connection, opening.Door, next));
        });
    }

    private sealed class Opening(int port, bool hasHttp3)
    {
        public int Port => port;

        public bool HasHttp3 => hasHttp3;

        public required Door Door
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }

        public WebServer? Server { get; set; }
    }
}
