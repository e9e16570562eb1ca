using System.Globalization;
using System.Net;
using Trireme.Api.Validation;

namespace Trireme.Api.Corefiles;

/// <summary>Turns the keys of one ConfigMap into <see cref="DnsSettings"/>. For one use.</summary>
internal sealed class CorefileReader(IReadOnlyDictionary<string, string> data)
{
    private const int MaxWarnings = 20;
    private const int MaxForwards = 1000;

    // A block is read once for each of its zones, so a small text can stand for much.
    private const int MaxWords = 100_000;

    private readonly List<ServerBlock> _blocks = [];
    private readonly List<string> _warnings = [];
    private readonly HashSet<string> _usedKeys = [];
    private int _words;
    private int _forwards;

    private RewriteReader Rewrites => field ??= new(Warn);

    public DnsSettings Read()
    {
        foreach (var (key, text) in data.OrderBy(entry => entry.Key, StringComparer.Ordinal))
        {
            if (key.EndsWith(".override", StringComparison.Ordinal))
            {
                _usedKeys.Add(key);
                ReadBlock(".", Directive.Parse(key, text));
            }
            else if (key == "Corefile" || key.EndsWith(".server", StringComparison.Ordinal))
            {
                _usedKeys.Add(key);
                Directive.Parse(key, text).ForEach(ReadServer);
            }
        }

        _warnings.AddRange(
            data.Keys.Except(_usedKeys)
                .Select(key => $"{key}: ignored, because the key does not end in .server or .override")
        );
        var warnings = _warnings.Distinct().ToList();
        return new(
            _blocks,
            warnings.Count > MaxWarnings
                ? [.. warnings[..MaxWarnings], $"and {warnings.Count - MaxWarnings} more warnings"]
                : warnings
        );
    }

    private static bool ImportsCustomKeys(Directive directive) =>
        directive.Words is ["import", var path] && Path.GetFileName(path) is "*.server" or "*.override";

    private void ReadServer(Directive server)
    {
        if (server.Name is "import" or ['(', ..])
        {
            if (!ImportsCustomKeys(server))
            {
                Ignore(server);
            }

            return;
        }

        if (!server.HasBlock)
        {
            throw server.Error("expected a server block such as example.com:53 { ... }");
        }

        foreach (var word in server.Words.SelectMany(word => word.Split(',', StringSplitOptions.RemoveEmptyEntries)))
        {
            var address = CorefileValues.WithoutScheme(word);
            address = address.EndsWith(":53", StringComparison.Ordinal) ? address[..^":53".Length] : address;
            if (address.Contains(':', StringComparison.Ordinal) && !AddressRules.TryParseAround(address, out _))
            {
                Warn(server, $"{Directive.Quote(word)} is ignored: only plain DNS on port 53 is served");
                continue;
            }

            foreach (var zone in server.Zones(address is "" ? "." : address))
            {
                Count(server);
                if (ReadBlock(zone, server.Block) is { Zone: not ".", Forwards: [], Hosts: [], Rewrites: [] })
                {
                    Warn(server, $"no forward, hosts or rewrite: names in {zone} fail unless they are the cluster's");
                }
            }
        }
    }

    private ServerBlock ReadBlock(string zone, List<Directive> directives)
    {
        var block = new ServerBlock(zone);
        foreach (var directive in directives)
        {
            Count(directive);
            switch (directive.Name)
            {
                case "forward":
                    block.Forwards.AddRange(
                        directive.Words.Count > 2
                            ? directive.Zones(directive.Words[1]).Select(from => ReadForward(from, directive))
                            : throw directive.Error("expected forward ZONE SERVER...")
                    );
                    break;
                case "hosts":
                    block.Hosts.Add(ReadHosts(zone, directive));
                    break;
                case "rewrite":
                    if (Rewrites.Read(directive) is { } rewrite)
                    {
                        block.Rewrites.Add(rewrite);
                    }

                    break;
                case "acl" or "view":
                    throw directive.Error(
                        $"{directive.Name} is not supported, and ignoring it would answer every client"
                    );
                case "cache" when directive is { Words: [_] or [_, "30"], Block: [] }:
                case "kubernetes" when HasUsualOptions(directive):
                case "import" when ImportsCustomKeys(directive):
                case "errors" or "health" or "ready" or "prometheus" or "loop" or "reload" or "loadbalance":
                    // The server does these without being asked.
                    break;
                case "cache" or "kubernetes":
                    Warn(directive, $"the options of {directive.Name} are ignored");
                    break;
                default:
                    Ignore(directive);
                    break;
            }
        }

        _blocks.Add(block);
        return block;
    }

    private static bool HasUsualOptions(Directive kubernetes) =>
        kubernetes.Words.Skip(1).Count(zone => zone is not ("in-addr.arpa" or "ip6.arpa")) <= 1
        && kubernetes.Block.TrueForAll(option =>
            option.Words is ["pods", "insecure"] or ["fallthrough", "in-addr.arpa", "ip6.arpa"]
        );

    private ForwardRule ReadForward(string zone, Directive directive)
    {
        if (++_forwards > MaxForwards)
        {
            throw directive.Error($"more than {MaxForwards} forwarded zones");
        }

        Count(directive);
        var targets = directive.Words[2..];
        var rule = new ForwardRule(
            zone,
            targets is ["/etc/resolv.conf"] ? [] : [.. targets.Select(directive.Server).Distinct()]
        );
        if (rule.Servers.Any(server => IPAddress.IsLoopback(server.Address)))
        {
            Warn(directive, "a loopback address means the node to node-local DNS, and the pod to a replica");
        }

        foreach (var option in directive.Block)
        {
            switch (option.Words)
            {
                case ["except", _, ..]:
                    rule.Except.AddRange(CountedZones(option, 1));
                    break;
                case ["force_tcp"] when rule.Servers.Count > 0:
                    rule.ForceTcp = true;
                    break;
                case ["policy", "sequential"] when rule.Servers.Count > 0:
                    rule.IsSequential = true;
                    break;
                default:
                    Ignore(option);
                    break;
            }
        }

        return rule;
    }

    private HostTable ReadHosts(string zone, Directive directive)
    {
        var table = new HostTable(directive.Words.Count > 2 ? CountedZones(directive, 2) : [zone]);
        var lines = directive.Block;
        var key = Path.GetFileName(directive.Words.ElementAtOrDefault(1) ?? "");
        if (data.TryGetValue(key, out var file))
        {
            _usedKeys.Add(key);
            lines = [.. lines, .. Directive.Parse(key, file)];
        }

        foreach (var line in lines)
        {
            Count(line);
            switch (line.Words)
            {
                case ["fallthrough", ..]:
                    table.Fallthrough.AddRange(line.Words.Count > 1 ? CountedZones(line, 1) : ["."]);
                    break;
                case ["ttl", var text] when ushort.TryParse(text, CultureInfo.InvariantCulture, out var ttl) && ttl > 0:
                    table.Ttl = ttl;
                    break;
                case ["no_reverse"]:
                    table.HasReverse = false;
                    break;
                case ["reload", _]:
                    break;
                case [var text, _, ..] when AddressRules.TryParse(text, out var address):
                    table.Entries.AddRange(line.Words.Skip(1).Select(name => (line.DomainName(name), address)));
                    break;
                default:
                    throw line.Error("expected an IP address and names, fallthrough, no_reverse or ttl SECONDS");
            }
        }

        if (table.Entries.Count == 0 && file is null)
        {
            Warn(directive, "hosts has no entries: a file must be another key of this ConfigMap");
        }

        if (table.Zones.Contains(".") && table.Fallthrough.Count == 0)
        {
            Warn(directive, "hosts has no fallthrough, so all other names outside the cluster fail");
        }

        return table;
    }

    private List<string> CountedZones(Directive directive, int start)
    {
        var zones = new List<string>();
        foreach (var zone in directive.Words.Skip(start).SelectMany(word => directive.Zones(word)))
        {
            Count(directive, 1);
            zones.Add(zone);
        }

        return zones;
    }

    private void Count(Directive directive, int? words = null)
    {
        _words += words ?? (directive.Words.Count + directive.Block.Count);
        if (_words > MaxWords)
        {
            throw directive.Error("the settings are too large");
        }
    }

    private void Ignore(Directive directive) =>
        Warn(directive, $"{Directive.Quote(directive.Name)} is not supported and is ignored");

    private void Warn(Directive directive, string message) => _warnings.Add(directive.Describe(message));
}
