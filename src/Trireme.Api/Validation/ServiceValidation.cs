namespace Trireme.Api.Validation;

/// <summary>Services and their endpoints.</summary>
internal static class ServiceValidation
{
    private const string OnlyBalancers = "may only be used when `type` is 'LoadBalancer'";
    private const string SetOnce = "may not change once set";

    public static void Validate(Place service)
    {
        var spec = service["spec"];
        var (type, timeout) = (spec["type"].Text, spec["sessionAffinityConfig"]["clientIP"]["timeoutSeconds"]);
        _ = spec["clusterIP"].Text == "None" || type == "ExternalName" || spec["ports"].Require();
        if (type == "ExternalName")
        {
            spec.Each(["clusterIPs", "ipFamilies", "ipFamilyPolicy"], field => field.Forbid("may not be set for ExternalName services"));
            spec["externalName"].With(spec["externalName"].Text.TrimEnd('.')).Require(NameRules.Dns1123Subdomain);
        }

        spec.Each(["type", "sessionAffinity", "ipFamilyPolicy", "internalTrafficPolicy"], choice => choice.OneOfSchema());
        spec["trafficDistribution"].OneOf(spec.Version.Lacks("PreferSameTrafficDistribution") ? ["PreferClose"] : ["PreferClose", "PreferSameZone", "PreferSameNode"]);
        spec["selector"].Labels();
        timeout.InvalidIf(timeout.Number is <= 0 or > 86400, "must be greater than 0 and less than 86400");
        Ports(spec["ports"], type);
        Addresses(spec, type);
        FromOutside(spec, type);
    }

    public static void Update(Place service, Place stored)
    {
        var (spec, old) = (service["spec"], stored["spec"]);
        foreach (var list in spec.Given(spec["clusterIP"].Text == "None" ? ["clusterIPs"] : ["clusterIPs", "ipFamilies"]).Where(list => !old[list].IsEmpty && !spec[list].IsEmpty))
        {
            // What is no address has been called so already.
            var first = spec[list].Items[0];
            var isMalformed = list == "clusterIPs" && first.Text == spec["clusterIP"].Text && first.Text is not ("" or "None") && !AddressRules.TryParse(first.Text, out _);
            spec[list].At(first).InvalidIf(!isMalformed && first.Differs(old[list].Items[0]), SetOnce);
        }

        var (balancer, health) = (spec["loadBalancerClass"], spec["healthCheckNodePort"]);
        balancer.InvalidIf(spec["type"].Text == "LoadBalancer" && old["type"].Text == "LoadBalancer" && balancer.Differs(old["loadBalancerClass"]), SetOnce);
        health.Forbid(Checks.Immutable, old["healthCheckNodePort"].IsSet && health.Differs(old["healthCheckNodePort"]));
    }

    public static void Endpoints(Place endpoints)
    {
        foreach (var subset in endpoints["subsets"].Items)
        {
            List<Place> addresses = [.. subset["addresses"].Items, .. subset["notReadyAddresses"].Items];
            subset.RequiredIf(addresses.Count == 0, "must specify `addresses` or `notReadyAddresses`");
            addresses.ForEach(Host);
            addresses.ForEach(address => Target(address["ip"]));
            subset["ports"].Items.ForEach(port => Port(port, needsName: subset["ports"].Count > 1));
        }
    }

    public static void EndpointSlice(Place slice)
    {
        var type = slice["addressType"];
        _ = type.Require() && type.OneOfSchema();
        slice["endpoints"].MaxItems(1000);
        foreach (var endpoint in slice["endpoints"].Items)
        {
            var addresses = endpoint["addresses"];
            addresses.Require("must contain at least 1 address");
            addresses.MaxItems(100);
            addresses.Items.ForEach(address => _ = type.Text switch
            {
                "FQDN" => address.Check(NameRules.Dns1123Subdomain),
                "IPv4" or "IPv6" => address.Address(forTraffic: true)
                    && address.At(addresses).InvalidIf((type.Text == "IPv4") != AddressRules.TryParseIPv4(address.Text, out _), $"must be an {type.Text} address"),
                _ => true,
            });
            Host(endpoint);
            foreach (var kind in endpoint["hints"].Given("forZones", "forNodes").Where(kind => endpoint["hints"][kind].MaxItems(8)))
            {
                endpoint["hints"][kind].RequireUnique("name");
                endpoint["hints"][kind].Items.ForEach(hint => hint["name"].Check(kind == "forZones" ? NameRules.LabelValue : NameRules.Dns1123Subdomain));
            }
        }

        slice["ports"].Repeated(port => port["name"].Text).ForEach(port => port["name"].DuplicateIf(true));
        slice["ports"].Items.ForEach(port => Protocol(port));
    }

    private static void Target(Place address) =>
        address.InvalidIf(!address.Address(forTraffic: true) && AddressRules.Complaint(address.Text) == AddressRules.AddressMessage, "must be a valid IP address");

    private static void Host(Place endpoint)
    {
        endpoint["hostname"].CheckIfSet(NameRules.Dns1123Label);
        endpoint["nodeName"].CheckIfSet(NameRules.Dns1123Subdomain);
    }

    private static void Protocol(Place port)
    {
        _ = port["name"].IsEmpty || port["name"].Check(NameRules.Dns1123Label);
        port["protocol"].OneOfSchema();
        port["appProtocol"].CheckIfSet(NameRules.QualifiedName);
    }

    private static void Port(Place port, bool needsName)
    {
        port["name"].RequiredIf(needsName && port["name"].IsEmpty);
        port["port"].Port();
        Protocol(port);
    }

    private static void Ports(Place ports, string type)
    {
        foreach (var port in ports.Items)
        {
            Port(port, needsName: ports.Count > 1);
            port["targetPort"].PortOrName();
            port["nodePort"].Forbid("may not be used when `type` is 'ClusterIP'", type is "ClusterIP" or "ExternalName");
        }

        ports.RequireUnique("name");
        ports.Repeated(port => (port["port"].Number, port["protocol"].Text)).ForEach(port => port.Without("name", "appProtocol", "targetPort", "nodePort").DuplicateIf(true));
        ports.Repeated(port => (port["nodePort"].Number, port["protocol"].Text)).ForEach(port => port["nodePort"].DuplicateIf(port["nodePort"].IsSet));
    }

    /// <summary>What a Service may be called (KEP-5311).</summary>
    public static TextRule NameRule(EmulatedVersion version) => version.Lacks("RelaxedServiceNameValidation") ? NameRules.Dns1035Label : NameRules.Dns1123Label;

    private static void Addresses(Place spec, string type)
    {
        var (one, all) = (spec["clusterIP"], spec["clusterIPs"]);
        var first = new Place(one.Value, all.Path.Index(0), null, spec.Errors, spec.Version);
        all.InvalidIf(one.IsSet && !all.IsEmpty && all.Items[0].Differs(one), "first value must match `clusterIP`");
        all.InvalidIf(one.IsEmpty && !all.IsEmpty && type != "ExternalName", "must be empty when `clusterIP` is not specified");
        _ = one.Text == "None" ? first.InvalidIf(type is "LoadBalancer" or "NodePort", $"may not be set to 'None' for {type} services") : one.IsEmpty || first.Address();
        spec["ipFamilies"].Items.ForEach(family => family.OneOf("IPv4", "IPv6"));
        spec["ipFamilies"].RequireUnique();
    }

    private static void FromOutside(Place spec, string type)
    {
        var (policy, health, ranges) = (spec["externalTrafficPolicy"], spec["healthCheckNodePort"], spec["loadBalancerSourceRanges"].At(spec["LoadBalancerSourceRanges"]));
        var isBalanced = type == "LoadBalancer";
        spec["externalIPs"].Items.ForEach(address => address.Address(forTraffic: true));
        ranges.Forbid(OnlyBalancers, !isBalanced);
        ranges.Items.ForEach(range => range.With(range.Text.Trim()).Range());
        spec["allocateLoadBalancerNodePorts"].Forbid(OnlyBalancers, !isBalanced);
        _ = spec["loadBalancerClass"].Forbid(OnlyBalancers, !isBalanced) && spec["loadBalancerClass"].CheckIfSet(NameRules.QualifiedName);
        _ = isBalanced || type == "NodePort" || (type == "ClusterIP" && spec["externalIPs"].IsSet)
            ? policy.OneOfSchema()
            : policy.InvalidIf(policy.IsSet, "may only be set for externally-accessible services");
        _ = isBalanced && policy.Text == "Local" ? health.Port() : health.InvalidIf(health.IsSet, "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'");
    }
}
