namespace Trireme.Api.Validation;

/// <summary>The kinds of networking.k8s.io.</summary>
internal static class NetworkValidation
{
    public static void Ingress(Place ingress)
    {
        var spec = ingress["spec"];
        spec["rules"].At(spec).InvalidIf(spec["rules"].IsEmpty && !spec["defaultBackend"].IsSet, "either `defaultBackend` or `rules` must be specified");
        spec.Each(["defaultBackend"], Backend);
        spec["ingressClassName"].CheckIfSet(NameRules.Dns1123Subdomain);
        foreach (var tls in spec["tls"].Items)
        {
            tls["hosts"].Items.ForEach(host => host.Check(HostName));
            tls["secretName"].CheckIfSet(NameRules.Dns1123Subdomain);
        }

        foreach (var rule in spec["rules"].Items)
        {
            rule["host"].InvalidIf(AddressRules.TryParse(rule["host"].Text, out _), "must be a DNS name, not an IP address");
            rule["host"].CheckIfSet(HostName);
            _ = rule["http"].IsSet && rule["http"]["paths"].Require();
            rule["http"]["paths"].Items.FindAll(route => route["pathType"].RequiredIf(!route["pathType"].IsSet, "pathType must be specified")).ForEach(Route);
        }
    }

    public static void IngressClass(Place root)
    {
        root["spec"]["controller"].MaxBytes(250);
        root["spec"]["controller"].DomainPrefixedPath();
        if (root["spec"]["parameters"] is { IsSet: true } parameters)
        {
            var (scope, space) = (parameters["scope"], parameters["namespace"]);
            var why = $"`parameters.scope` is set to '{scope.Text}'";
            Reference(parameters);
            _ = scope.OneOf("Cluster", "Namespace") && (scope.Text == "Cluster" ? space.Forbid(why) : space.Require(why) && space.Check(NameRules.Dns1123Label));
        }
    }

    public static void NetworkPolicy(Place policy)
    {
        var spec = policy["spec"];
        spec["podSelector"].LabelSelector();
        foreach (var rule in spec["ingress"].Items.Concat(spec["egress"].Items))
        {
            rule["ports"].Items.ForEach(PolicyPort);
            rule.Each(["from", "to"], peers => peers.Items.ForEach(Peer));
        }

        if (spec["policyTypes"].InvalidIf(spec["policyTypes"].Count > 2, "may not specify more than two policyTypes"))
        {
            spec["policyTypes"].Items.ForEach(type => type.OneOf("Ingress", "Egress"));
        }
    }

    public static void IPAddress(Place root)
    {
        if (root["spec"]["parentRef"] is var parent && parent.Require())
        {
            parent["group"].CheckIfSet(NameRules.Dns1123Subdomain);
            parent.RequireAll("resource", "name");
            parent.Each(["resource", "name", "namespace"], name => name.Check(NameRules.PathSegmentName));
        }
    }

    public static void ServiceRanges(Place root)
    {
        var ranges = root["spec"]["cidrs"];
        if (ranges.Require("at least one CIDR required") && root["spec"].At(ranges).InvalidIf(ranges.Count > 2, "may only hold up to 2 values"))
        {
            ranges.Items.ForEach(range => range.Range());
            ranges.InvalidIf(Checks.RepeatsFamily(ranges.Texts), "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64");
        }
    }

    /// <summary>A range of the other family may be added.</summary>
    public static void UpdateServiceRanges(Place root, Place stored)
    {
        var (ranges, old) = (root["spec"]["cidrs"], stored["spec"]["cidrs"]);
        if (ranges.InvalidIf(ranges.Count < old.Count || ranges.Count > 2, Checks.Immutable) && ranges.Items.Zip(old.Items).All(p => p.First.InvalidIf(p.First.Differs(p.Second), Checks.Immutable)))
        {
            ServiceRanges(root);
        }
    }

    private static IReadOnlyList<string> HostName(string host) => host.Contains('*', StringComparison.Ordinal) ? NameRules.WildcardDns1123Subdomain(host) : NameRules.Dns1123Subdomain(host);

    private static void Route(Place route)
    {
        var (path, isStrict) = (route["path"], route["pathType"].Text is "Exact" or "Prefix");
        path.InvalidIf(route["pathType"].OneOfSchema() && (isStrict || path.IsSet) && !path.Text.StartsWith('/'), "must be an absolute path");
        if (isStrict)
        {
            Array.ForEach(["//", "/./", "/../", "%2f", "%2F"], part => path.InvalidIf(path.Text.Contains(part, StringComparison.Ordinal), $"must not contain '{part}'"));
            Array.ForEach(["/..", "/."], end => path.InvalidIf(path.Text.EndsWith(end, StringComparison.Ordinal), $"cannot end with '{end}'"));
        }

        Backend(route["backend"]);
    }

    private static void Backend(Place backend)
    {
        if (!backend.With("").InvalidIf(backend.Count != 1, backend.Count == 0 ? "resource or service backend is required" : "cannot set both resource and service backends"))
        {
            return;
        }

        backend.Each(["resource"], Reference);
        if (backend["service"] is { IsSet: true } service && service["port"] is var port)
        {
            service["name"].Require(ServiceValidation.NameRule(service.Version));
            _ = backend.With("").InvalidIf(port.Count > 1, "cannot set both port name & port number") && backend.RequiredIf(port.Count == 0, "port name or number is required")
                && port["name"].CheckIfSet(NameRules.PortName) && port["number"].Port();
        }
    }

    private static void Reference(Place reference)
    {
        reference["apiGroup"].CheckIfSet(NameRules.Dns1123Subdomain);
        reference["kind"].Require(NameRules.PathSegmentName);
        reference["name"].Require(NameRules.PathSegmentName);
    }

    private static void PolicyPort(Place rule)
    {
        var (port, end) = (rule["port"], rule["endPort"]);
        rule["protocol"].OneOf("TCP", "UDP", "SCTP");
        _ = port.IsSet && port.PortOrName();
        if (end.InvalidIf(end.IsSet && port.Number is null, $"may not be specified when `port` is {(port.IsSet ? "non-numeric" : "not specified")}"))
        {
            port.At(end).InvalidIf(end.Number < port.Number, "must be greater than or equal to `port`");
            end.Port();
        }
    }

    private static void Peer(Place peer)
    {
        var block = peer["ipBlock"];
        peer.RequiredIf(peer.Count == 0, "must specify a peer");
        peer.Each(["podSelector", "namespaceSelector"], selector => selector.LabelSelector());
        peer.ForbiddenIf(block.IsSet && peer.Count > 1, "may not specify both ipBlock and another peer");
        if (block.IsSet && block["cidr"].Require() && block["cidr"].Range() && AddressRules.TryParseRange(block["cidr"].Text, out var network))
        {
            block["except"].Items.ForEach(except => except.InvalidIf(
                except.Range() && AddressRules.TryParseRange(except.Text, out var hole) && (!network.Contains(hole.BaseAddress) || hole.PrefixLength <= network.PrefixLength),
                "must be a strict subset of `cidr`"));
        }
    }
}
