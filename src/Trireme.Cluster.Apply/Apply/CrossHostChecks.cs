namespace Trireme.Cluster.Apply;

/// <summary>The checks that no host can make alone.</summary>
internal static class CrossHostChecks
{
    // Tokens and certificates that one machine issues must be valid on the others at once.
    private static readonly TimeSpan s_maxSkew = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_noticeableSkew = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_noticeableWorkstationSkew = TimeSpan.FromMinutes(1);

    public static IEnumerable<ApplyFinding> Problems(ApplyFacts facts) =>
        [.. OtherClusters(facts), .. SharedAddresses(facts), .. SkewedClocks(facts, s_maxSkew), .. facts.LinkProblems];

    public static IEnumerable<ApplyFinding> Warnings(ApplyFacts facts)
    {
        foreach (var finding in SkewedClocks(facts, s_noticeableSkew).Except(SkewedClocks(facts, s_maxSkew)))
        {
            yield return finding;
        }

        if (
            MedianClock(facts) is { } median
            && median.ClockOffset.Duration() - median.ClockError > s_noticeableWorkstationSkew
        )
        {
            var seconds = median.ClockOffset.Duration().TotalSeconds;
            yield return new(null, $"the hosts' clocks differ from this workstation's by {seconds:0} s");
        }

        var unlisted = (facts.Cluster?.Machines ?? [])
            .ExceptBy(facts.File.Hosts.Select(host => host.Name), machine => machine.Name)
            .ToList();
        foreach (var machine in unlisted)
        {
            yield return new(
                machine.Name,
                "it is not in the file, and stays in the cluster. To remove it, list it with 'state: absent'"
            );
        }

        if (
            unlisted.Count == 0
            && !facts.File.Settings.ContainsKey("etcdServers")
            && QuorumRisk(facts.File) is { } risk
        )
        {
            yield return new(null, risk);
        }

        var hasEndpoint = facts.File.Settings.Keys.Any(key => key is "virtualIP" or "controlPlaneEndpoint");
        var isNew = facts.Hosts.All(host => host.Member is null);
        if (isNew && !hasEndpoint && facts.Hosts.Count(host => host.Spec.Role == MachineRole.Server) > 1)
        {
            yield return new(null, "without virtualIP or controlPlaneEndpoint, kubectl depends on one server");
        }
    }

    private static string? QuorumRisk(ClusterFile file)
    {
        var voters = file
            .Hosts.Where(host => host is { Presence: HostPresence.Present, Role: not MachineRole.Worker })
            .ToList();
        if (voters.Count < 3)
        {
            return "the cluster is not highly available: that takes three servers, or two and a witness";
        }

        var zones = voters.CountBy(host => host.Settings.GetValueOrDefault("zone", ""));
        return zones
            .Where(zone => zone.Key.Length > 0 && zone.Value * 2 >= voters.Count)
            .Select(zone => $"losing zone {zone.Key} would cost etcd its quorum")
            .FirstOrDefault();
    }

    private static IEnumerable<ApplyFinding> OtherClusters(ApplyFacts facts)
    {
        var members = facts.Hosts.Where(host => host.Member is { Authorities.Count: > 0 }).ToList();
        var typical = members.MaxBy(host => (members.Count(other => SharesCa(host, other)), host.CanAdminister));
        foreach (var host in members.Where(host => !SharesCa(host, typical!)))
        {
            yield return new(
                host.Name,
                $"it belongs to another cluster than {typical!.Name}: check its ssh address, "
                    + "or erase it with 'trireme reset'"
            );
        }

        foreach (var host in facts.Hosts.Where(host => host.Member is { Authorities.Count: 0, IsIncomplete: false }))
        {
            yield return new(host.Name, "it is set up but has no CA certificate, so its cluster is unknown");
        }

        if (facts is { KnownClusterId: { } known, Cluster.Id: var found } && known != found)
        {
            yield return new(
                null,
                $"the hosts belong to another cluster than \"{facts.File.Name}\" in {facts.Options.Kubeconfig}: "
                    + "check their ssh addresses, or use another name or --kubeconfig"
            );
        }

        static bool SharesCa(HostFacts one, HostFacts other) =>
            one.Member!.Authorities.Intersect(other.Member!.Authorities).Any();
    }

    private static IEnumerable<ApplyFinding> SharedAddresses(ApplyFacts facts)
    {
        var gone = facts.File.Hosts.Where(host => host.Presence == HostPresence.Lost).Select(host => host.Name);
        var others = (facts.Cluster?.Machines ?? []).ExceptBy(
            gone.Concat(facts.Hosts.Select(host => host.Name)),
            machine => machine.Name
        );
        var owners = others
            .DistinctBy(machine => machine.Address)
            .ToDictionary(machine => machine.Address, machine => machine.Name);
        if (facts.File.Settings.TryGetValue("virtualIP", out var virtualIP))
        {
            owners[virtualIP] = "the virtual IP";
        }

        foreach (var host in facts.Hosts.Where(host => host.Stays))
        {
            var address = host.Machine.Address;
            if (!owners.TryAdd(address, host.Name) && owners[address] != host.Member?.Name)
            {
                yield return new(
                    host.Name,
                    $"it has the same address as {owners[address]} ({address}): set its advertiseAddress"
                );
            }
        }
    }

    // Of two middle clocks, the one closer to the workstation's is more likely right.
    private static HostFacts? MedianClock(ApplyFacts facts) =>
        facts
            .Hosts.OrderBy(host => host.ClockOffset)
            .Skip((facts.Hosts.Count - 1) / 2)
            .Take(2 - (facts.Hosts.Count % 2))
            .MinBy(host => host.ClockOffset.Duration());

    private static IEnumerable<ApplyFinding> SkewedClocks(ApplyFacts facts, TimeSpan limit)
    {
        var median = MedianClock(facts);
        foreach (var host in facts.Hosts.Where(host => host.Stays))
        {
            var skew = (host.ClockOffset - median!.ClockOffset).Duration();
            if (skew - host.ClockError - median.ClockError > limit)
            {
                yield return new(
                    host.Name,
                    $"its clock differs from {median.Name}'s by {skew.TotalSeconds:0} s: "
                        + "synchronize them, for example with 'timedatectl set-ntp true'"
                );
            }
        }
    }
}
