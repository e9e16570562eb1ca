using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Trireme.Dns.Wire;

namespace Trireme.Dns.Plugins.Forward;

/// <summary>
/// Finds upstreams that forward to us. Whenever they change, each is asked for a name that nobody else can know; if a query for that name arrives here, asking that upstream would go round for ever.
/// </summary>
/// <remarks>Whoever knew such a name could turn an upstream off for the whole cluster: names are drawn so that none can be guessed, and count for seconds only.</remarks>
internal sealed class LoopPlugin(ForwardPlugin forward, TimeProvider time, ILogger logger, DnsName? zone = null) : IDnsPlugin
{
    /// <summary>How long each server is waited for.</summary>
    private static readonly TimeSpan s_probeTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long after the last question one may still come round: resolvers on the way ask again after five seconds.</summary>
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(10);

    // Only a name in the forwarded zone comes back the same way. The zone must leave room for the random label.
    private readonly DnsName _suffix = zone is { Wire.Length: > 1 and < 220 } ? zone : DnsName.Parse("loop.trireme.invalid");

    private volatile Dictionary<DnsName, UpstreamState> _probes = [];
    private long _start;

    public ValueTask ServeAsync(DnsExchange exchange, ChainNext next, CancellationToken cancellationToken)
    {
        // The probe of another replica goes on: the service that the upstream asks may have led it to us, and the way leads to that replica as well.
        if (!DnsName.IsInZone(exchange.Request.Name, _suffix.Wire)
            || !_probes.TryGetValue(DnsName.FromWire(exchange.Request.Name), out var state)
            || time.GetElapsedTime(Volatile.Read(ref _start)) > (s_probeTimeout * _probes.Count) + s_grace)
        {
            return next.ServeAsync(exchange, cancellationToken);
        }

        state.Loops = true;
        logger.LogError("Forwarding loop detected: disabling upstream {Server}", state.Upstream.Server);
        exchange.Fail(Rcode.NameError);
        return ValueTask.CompletedTask;
    }

    /// <summary>Sends the probes, once. What they are answered does not matter.</summary>
    public async Task ProbeAsync(CancellationToken cancellationToken)
    {
        Volatile.Write(ref _start, time.GetTimestamp());
        _probes = forward.States.ToDictionary(_ => _suffix.Prepend(RandomNumberGenerator.GetHexString(32, lowercase: true)));
        foreach (var (name, state) in _probes)
        {
            using var timeout = new CancellationTokenSource(s_probeTimeout, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            try
            {
                byte[] question = [.. name.Wire, 0, (byte)DnsType.HINFO, 0, (byte)DnsClass.IN];
                await state.Upstream.ExchangeAsync(ForwardPlugin.BuildQuery(question, true, false, false), forward.ForceTcp, either.Token);
            }
            catch (Exception exception) when (exception is System.Net.Sockets.SocketException or IOException or OperationCanceledException)
            {
                // Unreachable is not a loop; queries will find out for themselves.
            }
        }
    }
}
