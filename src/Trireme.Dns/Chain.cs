using Trireme.Dns.Wire;

namespace Trireme.Dns;

/// <summary>A part of the server. It answers, or calls the next one, and may look at or change what that answered.</summary>
internal interface IDnsPlugin
{
    /// <summary>Answers into the exchange, or calls <paramref name="next"/>. Many calls run at once, each with its own exchange.</summary>
    /// <param name="exchange">Query and answer.</param>
    /// <param name="next">The rest of the chain.</param>
    /// <param name="cancellationToken">Cancelled when the client will not wait any longer or the server stops.</param>
    ValueTask ServeAsync(DnsExchange exchange, ChainNext next, CancellationToken cancellationToken);
}

/// <summary>
/// The plugins in the order in which they see a query. The order is the architecture, and matters: a plugin may rely on those after it, and must not care
/// about those before it.
/// <list type="number">
/// <item>Errors: counts and times everything, and turns a failure into SERVFAIL.</item>
/// <item>Loop: recognizes our own probes coming back, which means that an upstream forwards to us.</item>
/// <item>Settings: takes the names of configured zones through chains of their own.</item>
/// <item>Kubernetes: answers for the cluster's zone and for the addresses of its services and endpoints, from memory.</item>
/// <item>Cache: remembers what follows, and serves it stale when that fails.</item>
/// <item>Forward: asks the servers that the machine knows.</item>
/// </list>
/// </summary>
internal sealed class Chain(IReadOnlyList<IDnsPlugin> plugins, Rcode unanswered = Rcode.Refused)
{
    /// <summary>Answers a query. Completes at once when the answer is in memory.</summary>
    public ValueTask ServeAsync(DnsExchange exchange, CancellationToken cancellationToken) => ServeAsync(0, exchange, cancellationToken);

    internal ValueTask ServeAsync(int index, DnsExchange exchange, CancellationToken cancellationToken)
    {
        if (index < plugins.Count)
        {
            return plugins[index].ServeAsync(exchange, new ChainNext(this, index + 1), cancellationToken);
        }

        // Nobody is responsible: there is no upstream.
        exchange.Fail(unanswered);
        return ValueTask.CompletedTask;
    }
}

/// <summary>The plugins after the one that is called.</summary>
internal readonly struct ChainNext(Chain chain, int index)
{
    // A rewrite can lead an alias back to itself.
    private const int MaxRedirects = 8;

    public ValueTask ServeAsync(DnsExchange exchange, CancellationToken cancellationToken) => chain.ServeAsync(index, exchange, cancellationToken);

    /// <summary>Asks the rest of the chain for another name, on behalf of the client.</summary>
    /// <returns>The answer, as lists of records; the code is <see cref="Rcode.ServerFailure"/> when there was no usable answer.</returns>
    public async ValueTask<DnsExchange> ResolveAsync(DnsRequest original, DnsName name, DnsType type, CancellationToken cancellationToken)
    {
        var exchange = new DnsExchange();
        exchange.Request.Redirect(original, name.Wire, type);
        if (exchange.Request.Redirects > MaxRedirects)
        {
            exchange.Fail(Rcode.ServerFailure);
            return exchange;
        }

        await ServeAsync(exchange, cancellationToken);
        if (exchange.Message is { } message)
        {
            Unpack(message.Span, exchange.Age, exchange);
        }

        return exchange;
    }

    private static void Unpack(ReadOnlySpan<byte> message, uint age, DnsExchange exchange)
    {
        exchange.ClearResponse();
        (exchange.Rcode, exchange.IsTruncated) = (DnsRelay.RcodeOf(message), (message[2] & 2) != 0);
        var reader = new DnsMessageReader(message);
        Span<byte> name = stackalloc byte[DnsName.MaxLength];
        reader.TryReadQuestion(name, out _, out _, out _);
        while (reader.TryReadRecord(out var position))
        {
            if (position.Section < 2 && reader.TryCopy(position, out var record))
            {
                var section = position.Section == 0 ? exchange.Answers : exchange.Authority;
                section.Add(new DnsRecord(record!.Name, record.Type, record.Ttl > age ? record.Ttl - age : 1, record.Data));
            }
        }

        if (reader.IsMalformed && !exchange.IsTruncated)
        {
            exchange.Fail(Rcode.ServerFailure);
        }
    }
}
