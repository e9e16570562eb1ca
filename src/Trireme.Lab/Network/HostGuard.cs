namespace Trireme.Lab.Network;

/// <summary>Sees to it that no packet for a lab's ranges leaves the host, and lets the lab's machines out where the user wants that.</summary>
/// <remarks>
/// Three layers, as each has a moment in which it is not there: unreachable routes on the host (they stay when an interface goes), a
/// filter on everything that is forwarded to or leaves with a lab's address, and the routes and filters inside the machines.
/// The guard is closed before the first cable is laid and opened for egress last; removal goes the other way round. It stands while the lab does: with
/// the lab its addresses are the host's default route's again.
/// </remarks>
internal static class HostGuard
{
    private const string ForwardingBefore = "/run/trireme-ip-forward";

    /// <summary>Refuses everything for the lab's ranges that has no more specific route.</summary>
    public static async Task CloseAsync(LabSpec lab, CancellationToken cancellationToken)
    {
        foreach (var range in lab.OfMachines.SelectMany(a => new[] { a.MachineRange, a.PodRange, a.ServiceRange }))
        {
            await HostCommand.TryRunAsync("ip", ["route", "add", "unreachable", range, "metric", "4000"], null, cancellationToken);
        }

        await HostCommand.RunAsync("nft", ["-f", "-"], cancellationToken, Filter(lab, egress: false));
    }

    /// <summary>Lets machines reach addresses outside, if the lab has egress. By IPv4: a host that forwards IPv6 no longer listens to its routers.</summary>
    public static async Task OpenAsync(LabSpec lab, CancellationToken cancellationToken)
    {
        if (!lab.Egress)
        {
            return;
        }

        await HostCommand.RunAsync("nft", ["-f", "-"], cancellationToken, Filter(lab, egress: true));
        await HostCommand.ShellAsync(
            $"[ -e {ForwardingBefore} ] || cat /proc/sys/net/ipv4/ip_forward > {ForwardingBefore}; echo 1 > /proc/sys/net/ipv4/ip_forward",
            cancellationToken);
    }

    /// <summary>Takes the guard away after the lab's interface is gone. Host-wide settings go with the last lab.</summary>
    public static async Task RemoveAsync(LabSpec lab, CancellationToken cancellationToken)
    {
        // Of both families: what is left of a lab does not tell which it had.
        LabAddresses[] both = [new(lab.Index), new(lab.Index, IsIPv6: true)];
        await HostCommand.TryRunAsync("nft", ["delete", "table", "inet", TableOf(lab)], null, cancellationToken);
        foreach (var a in both)
        {
            await HostCommand.TryRunAsync("ip", [a.IsIPv6 ? "-6" : "-4", "route", "flush", "root", a.PodRange], null, cancellationToken);
        }

        foreach (var range in both.SelectMany(a => new[] { a.MachineRange, a.PodRange }))
        {
            await HostCommand.TryRunAsync("ip", ["route", "del", "unreachable", range, "metric", "4000"], null, cancellationToken);
        }

        var (_, tables) = await HostCommand.TryRunAsync("nft", ["list", "tables"], null, cancellationToken);
        if (!tables.Contains("inet trireme-lab-", StringComparison.Ordinal))
        {
            foreach (var a in both)
            {
                await HostCommand.TryRunAsync("ip", ["route", "del", "unreachable", a.ServiceRange, "metric", "4000"], null, cancellationToken);
            }

            // Whoever else translates addresses by now (Docker, virtual machines, a cluster's node) needs forwarding, whether or not it found it switched on.
            await HostCommand.TryShellAsync(
                $"{{ nft list ruleset; iptables-save -t nat; }} 2> /dev/null | grep -qi masquerade || {{ [ -e {ForwardingBefore} ] && cat {ForwardingBefore} > /proc/sys/net/ipv4/ip_forward; }}; rm -f {ForwardingBefore}",
                cancellationToken);
        }
    }

    public static string TableOf(LabSpec lab) => $"trireme-lab-{lab.Name}";

    private static string Filter(LabSpec lab, bool egress)
    {
        var a = lab.Addresses;
        var name = TableOf(lab);
        var ranges = lab.OfMachines.Select(f => $"{f.Ip} daddr {{ {f.MachineRange}, {f.PodRange}, {f.ServiceRange} }}").ToList();
        var own = lab.OfMachines.Select(f => $"{f.Ip} daddr {{ {f.MachineRange}, {f.PodRange} }}").ToList();
        return $$"""
            table inet {{name}} { }
            flush table inet {{name}}
            table inet {{name}} {
              chain forward {
                type filter hook forward priority -10;
                {{Drop($"iifname \"{a.HostInterface}\"", ranges)}}
                {{(egress ? "" : $"iifname \"{a.HostInterface}\" drop")}}
                {{Drop($"oifname != \"{a.HostInterface}\"", own)}}
              }
              chain output {
                type filter hook output priority 10;
                {{Drop($"oifname != {{ \"{a.HostInterface}\", \"lo\" }}", ranges)}}
              }
              chain postrouting {
                type nat hook postrouting priority 100;
                {{(egress ? $"iifname \"{a.HostInterface}\" oifname != \"{a.HostInterface}\" masquerade" : "")}}
              }
            }
            """;

        static string Drop(string way, List<string> destinations) => string.Join('\n', destinations.Select(destination => $"{way} {destination} drop"));
    }
}
