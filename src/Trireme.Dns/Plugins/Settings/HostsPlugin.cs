using Trireme.Api.Corefiles;
using Trireme.Dns.Plugins.Kubernetes;
using Trireme.Dns.Wire;

namespace Trireme.Dns.Plugins.Settings;

/// <summary>Answers with fixed addresses, and with their names for reverse lookups.</summary>
internal sealed class HostsPlugin : IDnsPlugin
{
    private readonly Dictionary<DnsName, DnsRecord[]>.AlternateLookup<ReadOnlySpan<byte>> _records;
    private readonly ZoneSet _zones;
    private readonly ZoneSet _fallthrough;

    public HostsPlugin(HostTable table, DnsName clusterZone)
    {
        _zones = new(table.Zones);

        // A forgotten fallthrough must not take the names of Services away.
        _fallthrough = new([.. table.Fallthrough, clusterZone.ToString()]);
        var entries = table
            .Entries.Distinct()
            .Select(entry => (Name: DnsName.Parse(entry.Name), entry.Address))
            .Where(entry => _zones.Contains(entry.Name.Wire))
            .ToList();
        var pointers = entries.Select(entry =>
            DnsRecord.Ptr(ServiceRecords.ReverseName(entry.Address), entry.Name, table.Ttl)
        );
        _records = entries
            .Select(entry => DnsRecord.Address(entry.Name, entry.Address, table.Ttl))
            .Concat(table.HasReverse ? pointers : [])
            .GroupBy(record => record.Name)
            .ToDictionary(group => group.Key, group => group.ToArray(), WireComparer.Instance)
            .GetAlternateLookup<ReadOnlySpan<byte>>();
    }

    public ValueTask ServeAsync(DnsExchange exchange, ChainNext next, CancellationToken cancellationToken)
    {
        var request = exchange.Request;
        if (_records.TryGetValue(request.Name, out var records))
        {
            exchange.IsAuthoritative = true;
            exchange.Answers.AddRange(records.Where(record => record.Type == request.Type));
            return ValueTask.CompletedTask;
        }

        if (request.Type == DnsType.PTR || !_zones.Contains(request.Name) || _fallthrough.Contains(request.Name))
        {
            return next.ServeAsync(exchange, cancellationToken);
        }

        exchange.Fail(Rcode.ServerFailure);
        return ValueTask.CompletedTask;
    }
}
