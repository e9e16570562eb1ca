using Trireme.Primitives;

namespace Trireme.Cluster.Preflight;

/// <summary>Finds what ufw, Docker or hand-written iptables rules would drop.</summary>
internal static class IptablesCheck
{
    private const string DockerChain = "DOCKER-USER";
    private const string DockerDropIns = "/etc/systemd/system/docker.service.d";

    public static async Task<List<PreflightFinding>> RunAsync(
        IReadOnlyList<Flow> flows,
        InterfaceAddress link,
        HostQuery query
    )
    {
        List<Flow> byUfw = [],
            byDocker = [],
            byOthers = [];
        foreach (var family in flows.GroupBy(ProgramFor))
        {
            var filter = new IptablesFilter(await query($"{family.Key}-save") ?? "", link);
            foreach (var flow in family.Where(flow => !filter.Accepts(flow)))
            {
                var blocked = flow.IsForwarded && filter.HasChain(DockerChain) ? byDocker : byOthers;
                var isUfw = filter.HasChain("ufw-user-input") || filter.HasChain("ufw6-user-input");
                (isUfw ? byUfw : blocked).Add(flow);
            }
        }

        List<PreflightFinding> findings = [];
        if (byUfw.Count > 0)
        {
            findings.Add(new("ufw", false, $"ufw blocks {Flow.Describe(byUfw)}", [.. UfwCommands(byUfw)]));
        }

        if (byDocker.Count > 0)
        {
            var message = $"Docker's FORWARD policy blocks {Flow.Describe(byDocker)}";
            var forwarded = flows.Where(flow => flow.IsForwarded);
            findings.Add(new("forward-policy", false, message, DockerCommands(byDocker, forwarded)));
        }

        foreach (var chain in byOthers.GroupBy(flow => flow.IsForwarded ? "FORWARD" : "INPUT"))
        {
            var message =
                $"The iptables {chain.Key} chain blocks {Flow.Describe(chain)}. Add the fix to your saved rules too";
            var check = chain.Key == "FORWARD" ? "forward-policy" : "iptables";
            findings.Add(new(check, false, message, [.. chain.Select(flow => Insert(chain.Key, flow))]));
        }

        return findings;
    }

    private static IEnumerable<string> UfwCommands(List<Flow> flows)
    {
        foreach (var group in flows.GroupBy(f => (f.IsForwarded, f.Protocol, f.Source, f.SourcePort, f.Destination)))
        {
            // A rule takes 15 ports, and a range counts as two.
            foreach (var ports in group.Select(f => f.Ports).Distinct().OrderBy(p => p?.First).Chunk(11))
            {
                var flow = group.First();
                var list = string.Join(',', ports.Select(p => p?.Format(':')));
                var rule = flow switch
                {
                    // Also VRRP, by its multicast group: ufw before 0.36.2 does not know the protocol.
                    { Ports: null } => $"{Part("from", flow.Source)}{Part("to", flow.Destination)}",
                    { IsForwarded: false, Source: null } => $" {list}/{flow.Protocol}",
                    _ =>
                        $" proto {flow.Protocol}{Part("from", flow.Source)}{Part("port", flow.SourcePort)} to any port {list}",
                };
                yield return $"ufw {(flow.IsForwarded ? "route allow" : "allow")}{rule}";
            }
        }
    }

    // Docker sets the policy again after each boot, so its service also gets the rules.
    private static string[] DockerCommands(List<Flow> blocked, IEnumerable<Flow> forwarded)
    {
        var lines = string.Join(' ', forwarded.Select(flow => $"'ExecStartPost=-{Insert(DockerChain, flow)}'"));
        return
        [
            .. blocked.Select(flow => Insert(DockerChain, flow)),
            $"mkdir -p {DockerDropIns}",
            $"printf '%s\\n' '[Service]' {lines} > {DockerDropIns}/trireme.conf",
            "systemctl daemon-reload",
        ];
    }

    private static string Insert(string chain, Flow flow) =>
        $"{ProgramFor(flow)} -I {chain}{Part("-s", flow.Source)}{Part("-d", flow.Destination)}"
        + $"{Part("-p", flow.Protocol)}{Part("--sport", flow.SourcePort)}{Part("--dport", flow.Ports?.Format(':'))}"
        + " -j ACCEPT";

    private static string Part(string name, object? value) => value is null ? "" : $" {name} {value}";

    private static string ProgramFor(Flow flow) => flow.IsIPv6 ? "ip6tables" : "iptables";
}
