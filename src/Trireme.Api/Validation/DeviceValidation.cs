using Trireme.Api.Devices;
using Trireme.Api.Documents;
using Trireme.Cel.Values;

namespace Trireme.Api.Validation;

/// <summary>The kinds of dynamic resource allocation (KEP-4381).</summary>
internal static class DeviceValidation
{
    public const string UnknownRequest = "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";

    private const string Several = ", but multiple fields are set";

    public static void Class(Place root)
    {
        var spec = root["spec"];
        Bounded(spec["selectors"]).ForEach(Selector);
        Bounded(spec["config"]).ForEach(Configuration);
        spec["extendedResourceName"].CheckIfSet(name => ResourceValidation.IsExtended(name) ? [] : ["must be a valid extended resource name"]);
    }

    public static void ClaimTemplate(Place root)
    {
        root["spec"]["metadata"].TemplateMetadata();
        Claim(root["spec"]);
    }

    public static void Claim(Place root)
    {
        const string OneWay = "exactly one of `exactly` or `firstAvailable` is required";
        const string OneAttribute = "exactly one of \"matchAttribute\" or \"distinctAttribute\" is required" + Several;
        var devices = root["spec"]["devices"];
        foreach (var request in Named(devices["requests"]))
        {
            if (request.Given("exactly", "firstAvailable").Count is var ways && request.RequiredIf(ways == 0, OneWay) && request.With(null).InvalidIf(ways > 1, OneWay + Several))
            {
                request.Each(["exactly"], Request);
                Named(request["firstAvailable"], 8).ForEach(Request);
            }
        }

        var (constraints, configurations) = (Bounded(devices["constraints"]), Bounded(devices["config"]));
        configurations.ForEach(Configuration);
        foreach (var constraint in constraints)
        {
            constraint.RequiredIf(constraint.Given("matchAttribute", "distinctAttribute").Count != 1, OneAttribute);
            constraint.Each(["matchAttribute", "distinctAttribute"], name => AttributeName(name, needsDomain: true));
        }

        var names = RequestNames(devices);
        foreach (var references in constraints.Concat(configurations).Select(owner => owner["requests"]).Where(list => list.MaxItems(32)))
        {
            references.RequireUnique();
            foreach (var name in references.Items)
            {
                Array.ForEach(name.Text.Split('/', 2), part => name.With(part).Check(NameRules.Dns1123Label));
                name.InvalidIf(!names.Contains(name.Text), UnknownRequest);
            }
        }
    }

    public static HashSet<string> RequestNames(Place devices) =>
        devices["requests"].Items.SelectMany(r => r["firstAvailable"].Items.Select(part => $"{r["name"].Text}/{part["name"].Text}").Append(r["name"].Text)).ToHashSet();

    public static void Slice(Place root)
    {
        const string OnePlace = "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required";
        var (spec, pool) = (root["spec"], root["spec"]["pool"]);
        spec["driver"].DriverName();
        if (pool["name"].Require())
        {
            pool["name"].MaxBytes(NameRules.SubdomainMaxLength);
            Array.ForEach(pool["name"].Text.Split('/'), part => pool["name"].With(part).Check(NameRules.Dns1123Subdomain));
        }

        pool["resourceSliceCount"].Positive();
        pool["generation"].NotNegative("must be greater than or equal to zero");
        Nodes(spec, OnePlace, OnePlace + Several);
        spec.With("").InvalidIf(spec["sharedCounters"] is { IsSet: true } or { WasEmpty: true } && spec["devices"] is { IsSet: true } or { WasEmpty: true }, "only one of `sharedCounters` or `devices` is allowed");
        Named(spec["sharedCounters"], 8).ForEach(Counters);
        Named(spec["devices"], 128).ForEach(device => Device(device, spec["perDeviceNodeSelection"].IsTrue));
    }

    private static List<Place> Bounded(Place list, int most = 32) => list.MaxItems(most) ? list.Items : [];

    private static List<Place> Named(Place list, int most = 32)
    {
        var (items, names) = (Bounded(list, most), new HashSet<string>());
        items.ForEach(item => item["name"].Check(NameRules.Dns1123Label));
        items.ForEach(item => item["name"].At(item).DuplicateIf(!names.Add(item["name"].Text)));
        return items;
    }

    private static void Selector(Place selector)
    {
        if (selector["cel"].Require() && selector["cel"]["expression"] is var expression && expression.MaxBytes(10 * 1024) && DeviceSelectors.Compile(expression.Text) is var program)
        {
            _ = expression.InvalidIf(program.Error is not null, "compilation failed: " + program.Error)
                && expression.InvalidIf(program.Type.Kind is not (null or ValueKind.Bool), $"must evaluate to bool or the unknown type, not {program.Type}");
        }
    }

    private static void Configuration(Place configuration)
    {
        if (configuration["opaque"] is var opaque && opaque.Require())
        {
            opaque["driver"].DriverName();
            _ = opaque["parameters"].Require() && opaque["parameters"].With("<value omitted>").InvalidIf(opaque["parameters"].Value is not ApiObject, "must be a valid JSON object");
        }
    }

    private static void Request(Place request)
    {
        var (mode, count) = (request["allocationMode"], request["count"]);
        request["deviceClassName"].Require(NameRules.Dns1123Subdomain);
        Bounded(request["selectors"]).ForEach(Selector);
        _ = mode.OneOf("All", "ExactCount") && (mode.Text == "All" ? count.InvalidIf(count.IsSet, "must not be specified when allocationMode is 'All'") : count.Positive());
        foreach (var toleration in Bounded(request["tolerations"], 16))
        {
            Taint(toleration);
            toleration["operator"].OneOf("Equal", "Exists");
            toleration["value"].InvalidIf(toleration["operator"].Text == "Exists" && toleration["value"].IsSet, "must be empty for operator `Exists`");
        }
    }

    private static void Taint(Place taint)
    {
        taint["key"].CheckIfSet(NameRules.QualifiedName);
        taint["value"].Check(NameRules.LabelValue);
        taint["effect"].OneOfSchema();
    }

    private static void AttributeName(Place name, bool needsDomain = false)
    {
        var parts = name.Text.Split('/');
        var id = name.With(parts[^1]);
        name.InvalidIf(parts.Length > 2 || (needsDomain && parts.Length < 2), "a fully qualified name must be a domain and a name separated by a slash");
        if (parts is [var domain, _])
        {
            name.With(domain).DriverName();
        }

        id.MaxBytes(32);
        id.InvalidIf(
            id.IsEmpty || char.IsAsciiDigit(id.Text[0]) || !id.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_'),
            "a valid C identifier must start with alphabetic character or '_', followed by a string of alphanumeric characters or '_'"
            + " (e.g. 'my_name',  or 'MY_NAME',  or 'MyName', regex used for validation is '[A-Za-z_][A-Za-z0-9_]*')");
    }

    private static void Nodes(Place owner, string none, string several)
    {
        var given = owner.Given("nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection").FindAll(field =>
            owner[field].InvalidIf(owner[field].IsFalse, "must be either unset or set to true") && owner[field].InvalidIf(owner[field].IsEmpty, "must be either unset or set to a non-empty string"));
        owner.RequiredIf(given.Count == 0, none);
        owner.With($"{{`{string.Join("`, `", given)}`}}").InvalidIf(given.Count > 1, several);
        _ = owner["nodeName"].IsEmpty || owner["nodeName"].Check(NameRules.Dns1123Subdomain);
        owner.Each(["nodeSelector"], SchedulingValidation.NodeSelector);
        owner.Each(["nodeSelector"], selector => selector["nodeSelectorTerms"].InvalidIf(selector["nodeSelectorTerms"].Count != 1, "must have exactly one node selector term"));
    }

    private static void Counters(Place owner)
    {
        owner["counterSet"].CheckIfSet(NameRules.Dns1123Label);
        _ = owner["counters"].Require() && owner["counters"].MaxItems(32);
        owner["counters"].Entries.ToList().ForEach(counter => counter.Key.Check(NameRules.Dns1123Label));
    }

    private static void Device(Place device, bool choosesNodes)
    {
        const string When = "`perDeviceNodeSelection` is set to true in the ResourceSlice spec";
        const string OnePlace = "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when " + When;
        var total = device["attributes"].Count + device["capacity"].Count;
        device.With(total).InvalidIf(total > 32, "the total number of attributes and capacities must not exceed 32");
        foreach (var (name, attribute) in device["attributes"].Entries)
        {
            AttributeName(name);
            (attribute.Count == 0 ? attribute.With("") : attribute).InvalidIf(attribute.Count != 1, "exactly one value must be specified");
            attribute.Each(["string", "version"], text => text.MaxBytes(64));
        }

        foreach (var (name, capacity) in device["capacity"].Entries)
        {
            AttributeName(name);
            capacity["requestPolicy"].Forbid("allowMultipleAllocations must be true", !device["allowMultipleAllocations"].IsTrue);
        }

        Bounded(device["taints"], 16).ForEach(Taint);
        Bounded(device["consumesCounters"], 2).ForEach(Counters);
        foreach (var (these, those) in new[] { ("bindingConditions", "bindingFailureConditions"), ("bindingFailureConditions", "bindingConditions") })
        {
            Bounded(device[these], 4).ForEach(condition => condition.Check(NameRules.QualifiedName));
            device[these].InvalidIf(device[these].IsEmpty && !device[those].IsEmpty, $"{these} are required to use {those}");
        }

        if (choosesNodes)
        {
            Nodes(device, OnePlace, OnePlace);
        }
        else
        {
            device.With(null).InvalidIf(device.Given("nodeName", "nodeSelector", "allNodes").Count > 0, "`nodeName`, `nodeSelector` and `allNodes` can only be set if " + When);
        }
    }
}
