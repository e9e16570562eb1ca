namespace Trireme.Audit.Model;

/// <summary>What would happen if a domain were lost now, and what would follow from that. It asks for no known mistake, and so finds those that nobody has thought of.</summary>
internal sealed class Loss
{
    public Loss(ClusterModel cluster, Domain domain)
    {
        var (plane, gone) = (cluster.ControlPlane, domain.Machines);
        var pods = gone.SelectMany(machine => cluster.ServingOn[machine]).ToList();
        Domain = domain;
        VotersLost = plane.Voters.Count(v => v.IsHealthy && gone.Contains(v.Machine));
        StopsStore = VotersLost > 0 && VotersLost > plane.Margin;
        StopsApi = plane.ApiServers.Count > 0 && gone.IsSupersetOf(plane.ApiServers);
        Entrances = [.. plane.Entrances.Where(e => e.Machines.Count > 0 && gone.IsSupersetOf(e.Machines))];

        // A server that has said nothing of itself may be another holder.
        var knowsHolders = plane.Servers.All(s => !s.IsUp || plane.FactsOf(s.Name) is not null);
        VirtualAddresses =
        [
            .. plane.VirtualAddresses.Where(v => knowsHolders && plane.NodeAt(v.Machine)?.IsUp != false).GroupBy(v => v.Address.Address, v => v.Machine)
                .Where(gone.IsSupersetOf).Select(holders => holders.Key),
        ];

        // An agent that nobody calls is missed by its own machine only.
        Down = [.. pods.GroupBy(p => p.Workload).Where(g => g.Count() == g.Key.Serving.Count && (g.Key.Kind != "DaemonSet" || cluster.ServicesOf(g.Key).Any())).Select(g => g.Key)];
        StorageImpact = cluster.Storage.ImpactOf(domain);
        foreach (var workload in StorageImpact is null ? [] : cluster.Storage.Users.Where(w => w.Serving.Count > 0))
        {
            Down.Add(workload);
            Stuck[workload] = StorageImpact!;
        }

        StopsDns = AreDown(cluster.Dns);
        Backends = [.. cluster.Backends.Where(b => b.IsNeeded && AreDown(b.Workloads))];
        var homeless = cluster.Placement.Homeless(pods.Where(p => p.Workload.Kind is not ("DaemonSet" or "Pod")), domain).ToList();
        WithoutRoom = [.. homeless.Where(h => h.Obstacle == Obstacle.Room).Select(h => h.Workload)];
        HeldBySpread = [.. homeless.Where(h => h.Obstacle == Obstacle.Spread).Select(h => h.Workload)];
        MostlyStranded = [.. homeless.GroupBy(h => h.Workload).Where(g => g.Count() * 2 > g.Key.Serving.Count).Select(g => g.Key)];
        foreach (var unplaced in homeless.GroupBy(h => h.Workload).Where(g => g.Count() == g.Key.Serving.Count))
        {
            Stuck[unplaced.Key] = unplaced.First().Obstacle switch
            {
                Obstacle.Room => "no other node has enough capacity",
                Obstacle.Spread => "its spread constraints allow no other node",
                _ => "no other node is eligible or can access its volume",
            };
        }

        foreach (var workload in Down.Where(w => StopsStore || StopsApi || cluster.RecoveryOf(w) is null))
        {
            Stuck.TryAdd(workload, StopsStore || StopsApi ? "there is no control plane to reschedule it" : "it is not rescheduled automatically");
        }

        Waits = FindWaits(cluster, [.. pods.Select(p => p.Workload).Distinct().Where(w => w.Kind != "DaemonSet")]);
    }

    public Domain Domain { get; }

    public int VotersLost { get; }

    public bool StopsStore { get; }

    public bool StopsApi { get; }

    public bool StopsDns { get; }

    /// <summary>Why replicated volumes would block; null if they would not.</summary>
    public string? StorageImpact { get; }

    /// <summary>Ways to the API that would lead nowhere.</summary>
    public IReadOnlyList<Entrance> Entrances { get; }

    /// <summary>Those that no working machine would be left to hold.</summary>
    public IReadOnlyList<string> VirtualAddresses { get; }

    /// <summary>Workloads of which no pod would be left.</summary>
    public HashSet<Workload> Down { get; }

    public IReadOnlyList<CalledBackend> Backends { get; }

    /// <summary>Once for each pod that would find no room.</summary>
    public IReadOnlyList<Workload> WithoutRoom { get; }

    /// <summary>Once for each pod that its spread constraints would keep off all nodes that are left.</summary>
    public IReadOnlyList<Workload> HeldBySpread { get; }

    /// <summary>Workloads of which most pods would find no node, so that they could have no quorum.</summary>
    public IReadOnlyList<Workload> MostlyStranded { get; }

    /// <summary>Of <see cref="Down"/> those that would stay so for a reason of their own.</summary>
    public Dictionary<Workload, string> Stuck { get; } = [];

    /// <summary>Workloads whose pods would wait for ever for another that does not come back.</summary>
    public IReadOnlyDictionary<Workload, string> Waits { get; }

    /// <summary>Whether all users of the cluster would notice.</summary>
    public bool IsFatal => StopsStore || StopsApi || StopsDns || Entrances.Count > 0 || VirtualAddresses.Count > 0 || Backends.Count > 0;

    private bool AreDown(IReadOnlyList<Workload> workloads) => workloads.Any(Down.Contains) && workloads.All(w => Down.Contains(w) || w.Serving.Count == 0);

    // Whoever waits for nobody comes back, and then those who wait for him. What is left stands in a circle, or behind somebody who is stuck.
    private Dictionary<Workload, string> FindWaits(ClusterModel cluster, List<Workload> moved)
    {
        var needs = moved.ToDictionary(w => w, w => (List<(string What, IReadOnlyList<Workload> Of)>)
        [
            .. Backends.Where(b => b.Guards(w, cluster)).Select(b => ($"webhook {b.Webhook!.Name}", b.Workloads)),
            .. w.Spec.Images.Select(ObjectTraits.RegistryOf).Distinct().Select(host => ($"the registry at {host}", Of: cluster.At(host)))
                .Where(r => AreDown(r.Of) && !(Domain.IsMachine && cluster.Failover.HasMirroredImages(w))),
        ]);
        var back = new HashSet<Workload>();
        while (moved.Where(w => !back.Contains(w) && !Stuck.ContainsKey(w) && needs[w].TrueForAll(n => n.Of.Any(back.Contains))).ToList() is { Count: > 0 } next)
        {
            back.UnionWith(next);
        }

        return moved.Where(w => !back.Contains(w) && !Stuck.ContainsKey(w)).ToDictionary(w => w, w => needs[w].First(n => !n.Of.Any(back.Contains)).What);
    }
}
