using System.Net;
using System.Net.Sockets;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Validation;
using Trireme.Dns.Wire;
using Trireme.Primitives;

namespace Trireme.Dns.Plugins.Kubernetes;

/// <summary>The records of a service, by the Kubernetes specification of DNS-based service discovery, version 1.1.0.</summary>
/// <remarks>
/// <code>
/// ClusterIP      service.ns.svc.zone            A/AAAA  cluster addresses
///                _port._proto.service.ns...     SRV     → service.ns.svc.zone
/// headless       service.ns.svc.zone            A/AAAA  every ready endpoint
///                _port._proto.service.ns...     SRV     → host.service.ns.svc.zone, per ready endpoint
/// both           host.service.ns.svc.zone       A/AAAA  one endpoint; host is its hostname or its address with dashes
/// ExternalName   service.ns.svc.zone            CNAME   the external name
/// reverse        d.c.b.a.in-addr.arpa           PTR     of cluster addresses and of endpoints that are pods
/// </code>
/// Anybody may write endpoints: they name no address outside of the pods' range, and there is a bound on the records of one service.
/// Pure: values in, values out.
/// </remarks>
/// <param name="zone">The cluster domain.</param>
/// <param name="ttl">Seconds for which answers may be kept.</param>
/// <param name="clusterCidr">Range of pod addresses.</param>
internal sealed class ServiceRecords(DnsName zone, uint ttl, AddressRanges clusterCidr)
{
    /// <summary>Endpoints of a service that have names. No answer holds the addresses of more (64 KiB).</summary>
    public const int MaxEndpoints = 4000;

    /// <summary>Records that say at which port of which endpoint something is: for ports and endpoints multiply.</summary>
    public const int MaxPortRecords = 4 * MaxEndpoints;

    /// <summary>The cluster domain.</summary>
    public DnsName Zone => zone;

    /// <summary>Seconds for which answers may be kept.</summary>
    public uint Ttl => ttl;

    /// <returns>The records, and what was left out because there is too much of it; null for nothing.</returns>
    public (IReadOnlyList<DnsRecord> Records, string? LeftOut) Of(Service service, IEnumerable<EndpointSlice> slices)
    {
        var records = new List<DnsRecord>();
        var ns = service.Metadata.Namespace ?? "";
        if (!DnsName.TryParse($"{service.Metadata.Name}.{ns}.svc.{zone}", out var name))
        {
            return (records, null);
        }

        if (service.Spec?.Type == "ExternalName")
        {
            if (DnsName.TryParse(service.Spec.ExternalName ?? "", out var target))
            {
                records.Add(DnsRecord.Cname(name, target, ttl));
            }

            return (records, null);
        }

        var headless = service.Spec?.ClusterIP == "None";
        var clusterIPs = headless ? [] : ClusterIPs(service);
        foreach (var address in clusterIPs)
        {
            records.Add(DnsRecord.Address(name, address, ttl));
            records.Add(DnsRecord.Ptr(ReverseName(address), name, ttl));
        }

        if (clusterIPs.Count > 0)
        {
            foreach (var port in service.Spec?.Ports ?? [])
            {
                AddSrv(records, name, port.Name, port.Protocol, port.Port, name);
            }
        }

        var leftOut = AddEndpoints(records, slices, name, headless, service.Spec?.PublishNotReadyAddresses == true);
        return (Distinct(records), leftOut);
    }

    /// <summary>The name under which an address is looked up (RFC 1035 section 3.5, RFC 3596 section 2.5).</summary>
    public static DnsName ReverseName(IPAddress address)
    {
        var bytes = address.GetAddressBytes();
        var text = new StringBuilder(80);
        for (var i = bytes.Length - 1; i >= 0; i--)
        {
            if (bytes.Length == 4)
            {
                text.Append(bytes[i]).Append('.');
            }
            else
            {
                text.Append(char.ToLowerInvariant("0123456789ABCDEF"[bytes[i] & 0xF])).Append('.');
                text.Append(char.ToLowerInvariant("0123456789ABCDEF"[bytes[i] >> 4])).Append('.');
            }
        }

        return DnsName.Parse(text.Append(bytes.Length == 4 ? "in-addr.arpa" : "ip6.arpa").ToString());
    }

    private string? AddEndpoints(List<DnsRecord> records, IEnumerable<EndpointSlice> slices, DnsName name, bool headless, bool publishNotReady)
    {
        // By name, so that every replica leaves out the same ones.
        var addresses = from slice in slices.OrderBy(s => s.Metadata.Name, StringComparer.Ordinal)
                        from endpoint in slice.Endpoints ?? []

                        // Unknown counts as ready (EndpointConditions).
                        where endpoint.Conditions?.Ready != false || publishNotReady
                        from text in endpoint.Addresses ?? []
                        select (slice, endpoint, text);
        var endpoints = 0;
        var ports = 0;
        string? leftOut = null;
        foreach (var (slice, endpoint, text) in addresses)
        {
            if (!AddressRules.TryParse(text, out var address) || !DnsName.TryParse($"{HostOf(endpoint, address)}.{name}", out var host))
            {
                continue;
            }

            if (++endpoints > MaxEndpoints)
            {
                return $"Only the first {MaxEndpoints} endpoints have DNS records";
            }

            records.Add(DnsRecord.Address(host, address, ttl, publishNotReady));
            if (clusterCidr.Contains(address))
            {
                records.Add(DnsRecord.Ptr(ReverseName(address), host, ttl));
            }

            if (!headless)
            {
                continue;
            }

            records.Add(DnsRecord.Address(name, address, ttl, publishNotReady));
            foreach (var port in slice.Ports ?? [])
            {
                if (++ports > MaxPortRecords)
                {
                    leftOut = $"Only the first {MaxPortRecords} ports of endpoints have SRV records";
                    break;
                }

                AddSrv(records, name, port.Name, port.Protocol, port.Port ?? 0, host);
            }
        }

        return leftOut;
    }

    private static string HostOf(Endpoint endpoint, IPAddress address) => endpoint.Hostname is { Length: > 0 } host
        ? host
        : address.AddressFamily == AddressFamily.InterNetwork
            ? address.ToString().Replace('.', '-')
            : string.Join('-', Enumerable.Range(0, 8).Select(i => Convert.ToHexStringLower(address.GetAddressBytes(), i * 2, 2)));

    private void AddSrv(List<DnsRecord> records, DnsName service, string? port, string? protocol, int number, DnsName target)
    {
        if (port is { Length: > 0 } && DnsName.TryParse($"_{port}._{(protocol ?? "TCP").ToLowerInvariant()}.{service}", out var name))
        {
            // All are equal: a weight of 100 shares evenly.
            records.Add(DnsRecord.Srv(name, 0, 100, (ushort)number, target, ttl));
        }
    }

    private static List<IPAddress> ClusterIPs(Service service)
    {
        var texts = service.Spec?.ClusterIPs is { Count: > 0 } all ? all : [service.Spec?.ClusterIP ?? ""];
        return [.. texts.Select(t => AddressRules.TryParse(t, out var address) ? address : null).OfType<IPAddress>()];
    }

    /// <summary>An endpoint may be in two slices while it moves between them.</summary>
    private static List<DnsRecord> Distinct(List<DnsRecord> records)
    {
        var seen = new HashSet<(DnsName, DnsType, string)>();
        records.RemoveAll(r => !seen.Add((r.Name, r.Type, Convert.ToHexString(r.Data))));
        return records;
    }
}
