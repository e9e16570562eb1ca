using System.Net;
using Trireme.Primitives;

namespace Trireme.Cluster.Preflight;

/// <summary>Finds what a running firewalld would reject.</summary>
internal static class FirewalldCheck
{
    private const string Program = "firewall-cmd";
    private const string Policy = "trireme";

    public static async Task<List<PreflightFinding>> RunAsync(
        IReadOnlyList<Flow> flows,
        InterfaceAddress link,
        HostQuery query
    )
    {
        if (await query(Program, "--list-all-zones") is not { } listed)
        {
            return [];
        }

        var zones = Section.ParseAll(listed);
        var defaultName = (await query(Program, "--get-default-zone"))?.Trim() ?? "public";
        var zone = ZoneOf(Flow.Only(link.Address))
            ?? zones.Find(z => z.Values("interfaces").Contains(link.Device))
            ?? zones.Find(z => z.Name == defaultName)
            ?? new Section(defaultName, []);
        var policy = Section.ParseAll(await query(Program, "--list-all-policies") ?? "").Find(p => p.Name == Policy);
        var blocked = flows.Where(flow => Change(flow) is not null).ToList();
        if (blocked.Count == 0)
        {
            return [];
        }

        // firewall-cmd takes several options at once only if they are of one kind.
        var changes = blocked
            .Select(flow => Change(flow)!.Value)
            .Distinct()
            .GroupBy(change => (change.Place, change.Option.Split('=')[0]), change => change.Option)
            .Select(group => $"{group.Key.Place} {string.Join(' ', group)}")
            .ToList();
        if (policy is null && blocked.Exists(flow => flow is { IsForwarded: true, Destination: not null }))
        {
            changes.Insert(0, $"--new-policy={Policy}");
            changes.Add($"--policy={Policy} --add-ingress-zone=ANY");
            changes.Add($"--policy={Policy} --add-egress-zone=ANY");
        }

        string[] fix = [.. changes.Select(change => $"{Program} --permanent {change}"), $"{Program} --reload"];
        return [new("firewalld", false, $"firewalld blocks {Flow.Describe(blocked)}", fix)];

        Section? ZoneOf(IPNetwork source) => zones.Find(z => z.Values("sources").Any(s => Flow.Includes(s, source)));

        (string Place, string Option)? Change(Flow flow) =>
            flow switch
            {
                { Source: { } pods, Protocol: null } when ZoneOf(pods) is not { AcceptsAll: true } => (
                    "--zone=trusted",
                    $"--change-source={pods}"
                ),
                { Source: not null, Protocol: null } => null,
                _ when zone.AcceptsAll => null,
                { IsForwarded: true, Destination: not null } when policy?.Lines.Contains(RichRule(flow)) != true => (
                    $"--policy={Policy}",
                    $"--add-rich-rule='{RichRule(flow)}'"
                ),

                // firewalld forwards whatever has passed DNAT.
                { IsForwarded: true } => null,
                _ when MissingInput(flow, zone) is { } option => ($"--zone={zone.Name}", option),
                _ => null,
            };
    }

    private static string? MissingInput(Flow flow, Section zone)
    {
        if (flow.Ports is not { } ports)
        {
            return zone.Values("protocols").Any(p => p is "vrrp" or Flow.Vrrp) ? null : $"--add-protocol={Flow.Vrrp}";
        }

        var open = zone.Values("ports").Select(entry => entry.Split('/'));
        if (open.Any(entry => entry[^1] == flow.Protocol && ports.IsWithin(entry[0])))
        {
            return null;
        }

        if (flow.SourcePort is not null)
        {
            return zone.Lines.Contains(RichRule(flow)) ? null : $"--add-rich-rule='{RichRule(flow)}'";
        }

        return $"--add-port={ports.Format('-')}/{flow.Protocol}";
    }

    // In the form in which firewalld lists it.
    private static string RichRule(Flow flow)
    {
        var match = flow.IsForwarded
            ? $"destination address=\"{flow.Destination}\""
            : $"source address=\"{flow.Source}\" source-port port=\"{flow.SourcePort}\" protocol=\"{flow.Protocol}\"";
        return $"rule family=\"{(flow.IsIPv6 ? "ipv6" : "ipv4")}\" {match} accept";
    }

    /// <summary>A zone or policy: its name and the indented lines below it.</summary>
    private sealed record Section(string Name, List<string> Lines)
    {
        public bool AcceptsAll => Values("target").Contains("ACCEPT");

        public static List<Section> ParseAll(string text)
        {
            List<Section> sections = [];
            foreach (var line in text.Split('\n', StringSplitOptions.RemoveEmptyEntries))
            {
                if (char.IsWhiteSpace(line[0]))
                {
                    sections.LastOrDefault()?.Lines.Add(line.Trim());
                }
                else
                {
                    sections.Add(new(line.Split(' ')[0], []));
                }
            }

            return sections;
        }

        public IEnumerable<string> Values(string key) =>
            Lines.Select(line => line.Split(' ')).Where(words => words[0] == key + ":").SelectMany(words => words[1..]);
    }
}
