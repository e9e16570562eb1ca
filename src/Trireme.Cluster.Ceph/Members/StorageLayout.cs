namespace Trireme.Cluster.Members;

/// <summary>A machine that has or will get disks, as far as the layout depends on it.</summary>
internal sealed record DiskHost(string Name, string? Zone, int Disks)
{
    public bool IsServer { get; init; }

    /// <summary>The machines of these OSDs.</summary>
    public static List<DiskHost> Of(IEnumerable<OsdEntry> osds) =>
        [
            .. osds.GroupBy(osd => osd.Host ?? "")
                .Select(host => new DiskHost(host.Key, host.First().Zone, host.Count())),
        ];
}

/// <summary>How the data is copied: three times on three machines, or once or twice on each of two sides. Pure.</summary>
/// <remarks>A side is a zone if the machines with disks are in several, and otherwise a machine.</remarks>
internal sealed record StorageLayout(int Copies)
{
    /// <summary>In Ceph's own store, where no restore of etcd changes it. Clusters without it have three copies.</summary>
    public const string Key = "trireme/copies";

    private const double FullestDisk = 0.8;

    public static StorageLayout Default { get; } = new(3);

    public bool HasSides => Copies != Default.Copies;

    /// <summary>How many machines or zones hold each piece of data.</summary>
    public int Domains => HasSides ? 2 : Copies;

    public int CopiesPerDomain => Copies / Domains;

    /// <summary>How many copies I/O requires. One side is enough.</summary>
    public int Needed => HasSides ? CopiesPerDomain : 2;

    /// <summary>What it takes to place all copies.</summary>
    public string Requirement =>
        Copies switch
        {
            2 => "a disk on each of two sides",
            4 => "two disks on each of two sides",
            _ => "disks on three nodes",
        };

    /// <summary>The default for any number that is no layout.</summary>
    public static StorageLayout Of(int? copies) => copies is 2 or 4 ? new(copies.Value) : Default;

    public static bool AreSidesZones(IReadOnlyCollection<DiskHost> hosts) =>
        hosts.Select(host => host.Zone).OfType<string>().Distinct().Count() >= 2;

    /// <summary>The hosts of each side, in the order of the sides' names.</summary>
    public static List<IGrouping<string, DiskHost>> SidesOf(IReadOnlyCollection<DiskHost> hosts)
    {
        var areZones = AreSidesZones(hosts);
        return
        [
            .. hosts
                .GroupBy(host => areZones ? host.Zone ?? "no zone" : host.Name)
                .OrderBy(s => s.Key, StringComparer.Ordinal),
        ];
    }

    /// <summary>The layout for a new cluster. A side without a server could not continue alone.</summary>
    public static StorageLayout Choose(IReadOnlyCollection<DiskHost> hosts, bool hasWitness)
    {
        var sides = SidesOf(hosts);
        if (!hasWitness || sides.Count != 2 || !sides.TrueForAll(side => side.Any(host => host.IsServer)))
        {
            return Default;
        }

        return new(sides.TrueForAll(side => side.Sum(host => host.Disks) >= 2) ? 4 : 2);
    }

    public bool CanPlaceOn(IReadOnlyCollection<DiskHost> hosts) =>
        HasSides
            ? SidesOf(hosts).Count(side => side.Sum(host => host.Disks) >= CopiesPerDomain) >= Domains
            : hosts.Count >= Domains;

    /// <summary>Whether all copies fit, with at most one on each disk and no more in a failure domain than belong there.</summary>
    public bool Fits(long copyBytes, IReadOnlyCollection<DiskHost> hosts, Func<string, IEnumerable<long>> diskBytes)
    {
        var zones = hosts.Select(host => host.Zone).OfType<string>().Distinct().Count();
        var usesZones = HasSides ? AreSidesZones(hosts) : zones >= Domains;
        var room =
            from host in hosts
            group host by usesZones ? host.Zone : host.Name into domain
            let disks = domain.SelectMany(host => diskBytes(host.Name))
            select Math.Min(
                copyBytes * CopiesPerDomain,
                disks.Sum(size => Math.Min(copyBytes, (long)(size * FullestDisk)))
            );
        return room.Sum() >= copyBytes * Copies;
    }

    /// <summary>How many copies of the same data these OSDs can hold.</summary>
    public int CopiesOn(IEnumerable<OsdEntry> osds) => HasSides ? osds.Count() : osds.DistinctBy(o => o.Host).Count();

    /// <summary>The usable space and the risk of a layout with sides, for plans.</summary>
    public string Describe(IReadOnlyCollection<DiskHost> hosts)
    {
        var sides = string.Join(" and ", SidesOf(hosts).Select(side => side.Key));
        return CopiesPerDomain == 1
            ? $"one copy on each of {sides}. The usable space is that of the smaller side. While a side is down, "
                + "the failure of one more disk loses data: two disks on each side avoid that"
            : $"two copies on each of {sides}. The usable space is half of the smaller side's. While a side is down, "
                + "the failure of one more disk blocks writes";
    }
}
