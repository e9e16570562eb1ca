using Trireme.Dns.Wire;

namespace Trireme.Dns.Plugins.Settings;

/// <summary>Some zones, with all names below them.</summary>
internal sealed class ZoneSet(IEnumerable<string> zones)
{
    private readonly DnsName[] _zones = [.. zones.Select(DnsName.Parse)];

    public bool Contains(ReadOnlySpan<byte> name)
    {
        foreach (var zone in _zones)
        {
            if (DnsName.IsInZone(name, zone.Wire))
            {
                return true;
            }
        }

        return false;
    }
}
