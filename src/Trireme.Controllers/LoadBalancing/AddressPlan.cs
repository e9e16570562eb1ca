using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Api.Validation;

namespace Trireme.Controllers.LoadBalancing;

/// <summary>What a Service gets.</summary>
/// <param name="Service">The Service as it is.</param>
/// <param name="Addresses">Its addresses from now on.</param>
/// <param name="Reason">Where they are from, or why there are none; null when the Service is no business of ours any more.</param>
/// <param name="Trouble">What it does not get, for people; empty for nothing.</param>
/// <param name="MachinePorts">The ports of the machines that are its own. With a pool, the terms on which it shares its address, or nothing.</param>
internal sealed record Grant(Service Service, IReadOnlyList<IPAddress> Addresses, string? Reason, string Trouble = "", string MachinePorts = "")
{
    private const string Reachable = "Reachable at ";

    /// <summary>Message of the condition. It is the record of what was given too: addresses first, ports last.</summary>
    public string Message => string.Concat(Opening(Addresses), Trouble, Trouble.Length > 0 ? ". " : "", MachinePorts).TrimEnd();

    /// <summary>Whether the Service does not say so yet.</summary>
    public bool IsNews => Service.Assignment() is var said && (said?.Reason != Reason || said?.Message != Message || !Service.BalancerAddresses().SequenceEqual(Addresses));

    /// <summary>Whether a Service's status has what another load balancer wrote.</summary>
    public static bool IsOthers(Service service) => service.Status?.LoadBalancer?.Ingress is [_, ..]
        && (Opening([.. service.BalancerAddresses()]) is not { Length: > 0 } opening || !$"{service.Assignment()?.Message} ".StartsWith(opening, StringComparison.Ordinal));

    /// <summary>Whether somebody has removed the addresses that we gave, as a MetalLB without a pool does.</summary>
    public static bool IsErased(Service service) =>
        service.Assignment()?.Status == "True" && service.Status?.LoadBalancer?.Ingress is not [_, ..];

    /// <summary>A Service's addresses. Erased ones are read from the condition, so that they pass to no other.</summary>
    public static IEnumerable<IPAddress> HeldBy(Service service)
    {
        var record = $"{service.Assignment()?.Message} ";
        if (!IsErased(service) || !record.StartsWith(Reachable, StringComparison.Ordinal))
        {
            return service.BalancerAddresses();
        }

        var listed = record[Reachable.Length..].Split(". ")[0].Split(", ");
        return listed.Select(text => AddressRules.TryParse(text, out var address) ? address : null).OfType<IPAddress>();
    }

    private static string Opening(IReadOnlyList<IPAddress> addresses) => addresses.Count == 0 ? "" : $"{Reachable}{string.Join(", ", addresses)}. ";
}

/// <summary>Which Service has which addresses. Pure.</summary>
/// <param name="pool">From where they come.</param>
/// <param name="nodes">All nodes.</param>
/// <param name="virtualIP">Address that a healthy server has; null without one.</param>
/// <param name="nodesServing">Names of the nodes that have endpoints of a Service.</param>
internal sealed class AddressPlan(AddressPool pool, IReadOnlyList<Node> nodes, IPAddress? virtualIP, Func<Service, IReadOnlySet<string>> nodesServing)
{
    /// <summary>Machines that a Service names at most: every node has a rule for each, and no client tries more.</summary>
    private const int MaxMachines = 8;

    /// <summary>Whether the annotations of MetalLB and kube-vip apply.</summary>
    public bool ReadsAnnotations { get; init; }

    /// <summary>Decides for all Services that are ours or have been. Where two want the same, he who has it keeps it; else the older one gets it.</summary>
    public IReadOnlyList<Grant> For(IReadOnlyCollection<Service> services)
    {
        var ours = services.Where(IsOurs).OrderBy(s => s.Assignment()?.Status != "True").ThenBy(s => s.Metadata.CreationTimestamp).ThenBy(NameOf, StringComparer.Ordinal).ToList();
        var others = services.Where(s => !IsOurs(s)).ToList();
        return [.. others.Where(s => s.Assignment() is not null).Select(s => new Grant(s, [], null)), .. pool == AddressPool.Machines ? OfMachines(ours) : OfPool(ours, others)];
    }

    private bool IsOurs(Service service) => pool != AddressPool.None && service.Spec is { Type: "LoadBalancer", LoadBalancerClass: null or LoadBalancers.Class } && !Grant.IsOthers(service);

    private IEnumerable<Grant> OfPool(List<Service> ours, List<Service> others)
    {
        var taken = new Dictionary<IPAddress, string>();
        foreach (var (service, address) in others.Where(Grant.IsOthers).SelectMany(s => s.BalancerAddresses().Select(a => (s, a))))
        {
            taken[address] = "service " + NameOf(service);
        }

        // First what is kept, then what is asked for by name, then the rest: so nobody is given what another has or wants.
        var given = ours.ToDictionary(s => s, _ => new List<IPAddress>());
        var holders = new Dictionary<IPAddress, List<Service>>();
        // Of two that can no longer share, the one that has changed leaves.
        ours.OrderBy(s => s.Assignment()?.Message?.EndsWith(SharingOf(s), StringComparison.Ordinal) != true || SharingOf(s).Length == 0).ToList()
            .ForEach(service => Give(service, family => Grant.HeldBy(service).Where(a => WishOf(service, family)?.Equals(a) != false)));

        // Only now: a node writes its addresses itself, and could take any Service's away.
        foreach (var address in nodes.SelectMany(AddressesOf).Concat(virtualIP is null ? [] : [virtualIP]))
        {
            taken.TryAdd(address, "a machine");
        }

        ours.ForEach(service => Give(service, family => WishOf(service, family) is { } wish ? [wish] : []));
        ours.ForEach(service => Give(
            service, family => WishOf(service, family) is null && InvalidWishOf(service) is null ? holders.Keys.Where(a => MayShare(service, a)).Concat(pool.Of(family)) : []));
        return ours.Select(service => Objection(service) is { } objection ? new Grant(service, [], "AddressUnavailable", objection)
            : new Grant(
                service,
                [.. given[service].OrderBy(a => FamiliesOf(service).IndexOf(a.AddressFamily))],
                given[service].Count > 0 ? LoadBalancers.FromPool : "PoolExhausted",
                string.Join("; ", FamiliesOf(service).Except(given[service].Select(a => a.AddressFamily)).Select(f => $"The pool has no free {NameOf(f)} address")),
                SharingOf(service)));

        void Give(Service service, Func<AddressFamily, IEnumerable<IPAddress>> candidates)
        {
            foreach (var family in FamiliesOf(service).Where(f => !given[service].Exists(a => a.AddressFamily == f)))
            {
                if (candidates(family).FirstOrDefault(a => a.AddressFamily == family && (!taken.ContainsKey(a) || MayShare(service, a)) && pool.Contains(a)) is { } address)
                {
                    taken.TryAdd(address, "service " + NameOf(service));
                    holders[address] = [.. holders.GetValueOrDefault(address, []), service];
                    given[service].Add(address);
                }
            }
        }

        bool MayShare(Service service, IPAddress address) => ReadsAnnotations && holders.TryGetValue(address, out var present)
            && present.TrueForAll(other => AddressSharing.HaveSameKey(service, other) && AddressSharing.Obstacle(service, other) is null);

        string? Objection(Service service)
        {
            if (InvalidWishOf(service) is not null)
            {
                return "loadBalancerIP is not an address in the Service's IP families";
            }

            if (WishesOf(service).Select(IPAddress.Parse).Except(given[service]).FirstOrDefault() is not { } wish)
            {
                return null;
            }

            var obstacle = holders.GetValueOrDefault(wish, []).Where(other => ReadsAnnotations && AddressSharing.HaveSameKey(service, other))
                .Select(other => AddressSharing.Obstacle(service, other)).FirstOrDefault(found => found is not null);
            var sharing = obstacle is null ? "" : $", and cannot be shared: {obstacle}";
            return pool.Contains(wish) ? $"loadBalancerIP {wish} is in use by {taken.GetValueOrDefault(wish, "no Service, but one address per IP family is the limit")}{sharing}"
                : $"loadBalancerIP {wish} is not in the pool";
        }
    }

    private IEnumerable<Grant> OfMachines(List<Service> ours)
    {
        var entrances = LoadBalancers.Entrances(nodes).OrderBy(n => n.Metadata.CreationTimestamp).ThenBy(n => n.Metadata.Name, StringComparer.Ordinal).ToList();
        var owners = new Dictionary<(int Port, string? Protocol), Service>();

        // Who has his ports keeps them, also while he has no endpoints; who changes them asks anew.
        foreach (var service in ours.OrderBy(s => s.Assignment()?.Message?.EndsWith(PortsOf(s), StringComparison.Ordinal) != true))
        {
            if (service.Metadata.Labels?.ContainsKey(IngressClassSettings.ServiceLabel) == true)
            {
                yield return new Grant(service, [], "AddressUnavailable", "An IngressClass with its own address needs an address pool");
                continue;
            }

            var ports = (service.Spec!.Ports ?? []).ConvertAll(p => (p.Port, p.Protocol));
            if (ports.Find(owners.ContainsKey) is { Port: > 0 } port)
            {
                yield return new Grant(service, [], "PortTaken", $"Host port {port.Port} is in use by service {NameOf(owners[port])}: configure an address pool to give each Service its own IP");
                continue;
            }

            if (ports.Find(p => Ports.OfMachines.Contains(p.Port)) is { Port: > 0 } reserved)
            {
                yield return new Grant(service, [], "PortTaken", $"Host port {reserved.Port} is reserved for the cluster: configure an address pool to give each Service its own IP");
                continue;
            }

            ports.ForEach(p => owners[p] = service);
            var serving = service.Spec.ExternalTrafficPolicy == "Local" ? nodesServing(service) : null;

            // Whichever server has the virtual address must be able to serve.
            IEnumerable<IPAddress> all =
            [
                .. virtualIP is not null && (serving is null || service.LeadsToIngress()) ? [virtualIP] : Array.Empty<IPAddress>(),
                .. entrances.Where(n => serving?.Contains(n.Metadata.Name!) != false).Take(MaxMachines).SelectMany(AddressesOf),
            ];
            List<IPAddress> addresses = [.. all.Distinct().Where(a => FamiliesOf(service).Contains(a.AddressFamily) && WishOf(service, a.AddressFamily)?.Equals(a) != false)];
            yield return !WishesOf(service).All(text => AddressRules.TryParse(text, out var wish) && addresses.Contains(wish))
                    ? new Grant(service, [], "AddressUnavailable", "loadBalancerIP is not the address of an eligible node, and no address pool is configured", PortsOf(service))
                : addresses.Count == 0 ? new Grant(service, [], "NoMachines", "No eligible node: externalTrafficPolicy Local requires a ready endpoint", PortsOf(service))
                : new Grant(service, addresses, "OfMachines", MachinePorts: PortsOf(service));
        }
    }

    private static string PortsOf(Service service) => $"Ports on the nodes: {ListPorts(service)}.";

    private static string ListPorts(Service service) => string.Join(", ", (service.Spec!.Ports ?? []).Select(p => $"{p.Port}/{p.Protocol}"));

    private string SharingOf(Service service) => ReadsAnnotations && BalancerAnnotations.SharingKeyOf(service) is { } key
        ? $"Shared as \"{key[..Math.Min(key.Length, 100)]}\" with policy {service.Spec!.ExternalTrafficPolicy}, for {ListPorts(service)}."
        : "";

    private string[] WishesOf(Service service)
    {
        var annotated = ReadsAnnotations ? BalancerAnnotations.AddressesOf(service) : [];
        return annotated.Length == 0 && service.Spec!.LoadBalancerIP is { Length: > 0 } text ? [text] : annotated;
    }

    private string? InvalidWishOf(Service service) => WishesOf(service).FirstOrDefault(text => !AddressRules.TryParse(text, out var wish) || !FamiliesOf(service).Contains(wish.AddressFamily));

    private IPAddress? WishOf(Service service, AddressFamily family) =>
        WishesOf(service).Select(text => AddressRules.TryParse(text, out var wish) ? wish : null).FirstOrDefault(wish => wish?.AddressFamily == family);

    private static List<AddressFamily> FamiliesOf(Service service) =>
        service.Spec!.IpFamilies is { Count: > 0 } names ? names.ConvertAll(n => n == "IPv6" ? AddressFamily.InterNetworkV6 : AddressFamily.InterNetwork) : [AddressFamily.InterNetwork];

    private static IEnumerable<IPAddress> AddressesOf(Node node) => (node.Status?.Addresses ?? []).Where(a => a.Type is "InternalIP" or "ExternalIP")
        .Select(a => AddressRules.TryParse(a.Address, out var address) && AddressRules.IsGlobalUnicast(address) ? address : null).OfType<IPAddress>().Take(4);

    private static string NameOf(AddressFamily family) => family == AddressFamily.InterNetwork ? "IPv4" : "IPv6";

    private static string NameOf(Service service) => $"{service.Metadata.Namespace}/{service.Metadata.Name}";
}
