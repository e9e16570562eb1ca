namespace Trireme.Dns.Plugins.Settings;

/// <summary>Hands the names of a zone to another chain.</summary>
internal sealed class ZoneBranch(string zone, IEnumerable<string> except, Chain branch) : IDnsPlugin
{
    private readonly ZoneSet _zone = new([zone]);
    private readonly ZoneSet _except = new(except);

    public ValueTask ServeAsync(DnsExchange exchange, ChainNext next, CancellationToken cancellationToken) =>
        _zone.Contains(exchange.Request.Name) && !_except.Contains(exchange.Request.Name)
            ? branch.ServeAsync(exchange, cancellationToken)
            : next.ServeAsync(exchange, cancellationToken);
}
