using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Reachability;

namespace Trireme.Ingress.Backends;

/// <summary>A request was not sent, because no connection came about: it is safe to send it elsewhere.</summary>
internal sealed class NotConnectedException(string message) : IOException(message);

/// <summary>One address and port behind a Service, with what is known of its health. Thread-safe.</summary>
/// <remarks>
/// It is left when a connection fails, be it a request's or a probe's, until one succeeds. When it falls silent its open connections
/// are not closed, since a busy backend is silent too. The kernel is told to be impatient with them: those that nobody acknowledges end, the others go on.
/// </remarks>
internal sealed class Target(IPEndPoint address, IPEndPoint dialed, VerdictFile verdicts, TimeProvider time)
{
    private const int TcpUserTimeout = 18;

    private static readonly TimeSpan s_connectTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_haste = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan s_longestProbePause = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly HashSet<Socket> _sockets = [];
    private volatile bool _isDown;
    private volatile bool _isSilent;
    private volatile bool _isProbing;
    private long _heard = time.GetTimestamp();
    private long _timedOut;
    private int _waiting;
    private volatile int _probesSinceAnswer;

    public IPEndPoint Address => address;

    /// <summary>What stands before the path in a URL.</summary>
    public string Origin { get; } = new UriBuilder(Uri.UriSchemeHttp, address.Address.ToString(), address.Port).Uri.GetLeftPart(UriPartial.Authority);

    public string TlsOrigin => field ??= new UriBuilder(Uri.UriSchemeHttps, Address.Address.ToString(), Address.Port).Uri.GetLeftPart(UriPartial.Authority);

    public string Name { get; } = address.ToString();

    /// <summary>Stands for it in a session cookie.</summary>
    public string Id => field ??= Convert.ToHexStringLower(SHA256.HashData(Encoding.ASCII.GetBytes(Name)), 0, 16);

    /// <summary>Whether the last connection got no answer at all.</summary>
    public bool IsSilent => _isSilent;

    /// <summary>How many Services' ports lead here. Under the lock of <see cref="Upstreams"/>.</summary>
    public int Users { get; set; }

    /// <summary>The pod that has this address, if its EndpointSlice names one.</summary>
    public ObjectReference? Pod { get; set; }

    /// <summary>Whether its pod terminates. The kubelet would take needless probes for clients, and wait for them.</summary>
    public bool IsLeaving { get; set; }

    /// <summary>Requests that have no answer yet.</summary>
    public int Waiting => Volatile.Read(ref _waiting);

    public bool IsHealthy => !_isDown && verdicts.Current.Of(address.Address) != Verdict.Unreachable;

    /// <summary>Whether its machine or network has failed. The machine of a crashed process still refuses connections.</summary>
    public bool IsUnreachable => _isSilent || verdicts.Current.Of(address.Address) == Verdict.Unreachable;

    /// <summary>Who answers needs no probe. The others get one the sooner the more depends on them.</summary>
    public bool IsProbeDue => !_isProbing && (!IsLeaving || _isDown || Waiting > 0)
        && time.GetElapsedTime(Volatile.Read(ref _heard)) >= ProbePause;

    // A probe stays in the accept queue of a busy pod, and a full queue refuses clients. So probes thin out until it answers again.
    private TimeSpan ProbePause
    {
        get
        {
            var usual = Waiting > 0 ? s_haste / 2 : _isDown || _sockets.Count > 0 ? s_haste * 2 : s_haste * 20;
            var pause = IsHealthy ? usual * (1 << (2 * Math.Min(_probesSinceAnswer, 4))) : usual;
            return pause < s_longestProbePause ? pause : s_longestProbePause;
        }
    }

    public void Begin()
    {
        if (Interlocked.Increment(ref _waiting) == 1)
        {
            _probesSinceAnswer = 0;
        }
    }

    public void End() => Interlocked.Decrement(ref _waiting);

    public void Answered()
    {
        _probesSinceAnswer = 0;
        if (!_isDown)
        {
            Volatile.Write(ref _heard, time.GetTimestamp());
        }
    }

    /// <exception cref="NotConnectedException">It refuses, or is silent.</exception>
    public async ValueTask<Stream> ConnectAsync(CancellationToken cancellationToken)
    {
        // Requests that wait for one connection of HTTP/2 try one after the other: each must not take its second.
        if (_isSilent && time.GetElapsedTime(Volatile.Read(ref _timedOut)) < s_haste / 5)
        {
            throw new NotConnectedException($"{Name} is not responding");
        }

        var socket = await OpenAsync(s_connectTimeout, cancellationToken) ?? throw new NotConnectedException($"{Name} is not accepting connections");
        var stream = new Connection(socket, this);
        lock (_lock)
        {
            _sockets.Add(socket);
            SetPatience(socket, _isSilent);
        }

        return stream;
    }

    public async Task ProbeAsync(CancellationToken cancellationToken)
    {
        _isProbing = true;
        try
        {
            using var socket = await OpenAsync(s_haste, cancellationToken);
            _probesSinceAnswer = socket is null ? 0 : _probesSinceAnswer + 1;
        }
        finally
        {
            Volatile.Write(ref _heard, time.GetTimestamp());
            _isProbing = false;
        }
    }

    public static void SetPatience(Socket socket, bool impatient)
    {
        try
        {
            socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, TcpUserTimeout, BitConverter.GetBytes(impatient ? 1000 : 0));
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, impatient ? 1 : 5);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, impatient ? 1 : 30);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // It has ended already.
        }
    }

    private async Task<Socket?> OpenAsync(TimeSpan patience, CancellationToken cancellationToken)
    {
        Socket? socket = null;
        try
        {
            socket = new Socket(dialed.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            var connecting = socket.ConnectAsync(dialed, cancellationToken).AsTask();
            await connecting.WaitAsync(patience, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // The kernel is asked: if this process was kept waiting, that is not the backend's fault.
            if (!connecting.IsCompleted && !cancellationToken.IsCancellationRequested && !socket.Poll(0, SelectMode.SelectWrite))
            {
                Volatile.Write(ref _timedOut, time.GetTimestamp());
                Judge(isDown: true, isSilent: true);
                return null;
            }

            await connecting;
            Judge(isDown: false, isSilent: false);
            (var connected, socket) = (socket, null);
            return connected;
        }
        catch (SocketException e)
        {
            Judge(isDown: true, isSilent: e.SocketErrorCode is SocketError.HostUnreachable or SocketError.NetworkUnreachable);
            return null;
        }
        finally
        {
            socket?.Dispose();
        }
    }

    private void Judge(bool isDown, bool isSilent)
    {
        lock (_lock)
        {
            _isDown = isDown;
            if (_isSilent != isSilent)
            {
                _isSilent = isSilent;
                foreach (var socket in _sockets)
                {
                    SetPatience(socket, isSilent);
                }
            }
        }
    }

    private sealed class Connection(Socket socket, Target target) : NetworkStream(socket, ownsSocket: true)
    {
        protected override void Dispose(bool disposing)
        {
            lock (target._lock)
            {
                target._sockets.Remove(Socket);
            }

            base.Dispose(disposing);
        }
    }
}
