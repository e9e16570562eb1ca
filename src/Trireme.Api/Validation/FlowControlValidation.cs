namespace Trireme.Api.Validation;

/// <summary>FlowSchemas and PriorityLevelConfigurations (KEP-1040).</summary>
internal static class FlowControlValidation
{
    private static readonly string[] s_verbs = ["create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];

    public static void Schema(Place root)
    {
        var spec = root["spec"];
        var (precedence, method, level) = (spec["matchingPrecedence"], spec["distinguisherMethod"], spec["priorityLevelConfiguration"]["name"]);
        precedence.Positive("must be a positive value");
        precedence.InvalidIf(precedence.Number > 10000, "must not be greater than 10000");
        precedence.InvalidIf(precedence.Number == 1 && root["metadata"]["name"].Text != "exempt", "only the schema named 'exempt' may have matchingPrecedence 1");
        method.At(method["type"]).UnsupportedIf(method.IsSet && method["type"].Text is not ("ByNamespace" or "ByUser"), "ByNamespace", "ByUser");
        _ = level.Require("must reference a priority level") && level.Check(NameRules.Dns1123Subdomain);
        foreach (var rule in spec["rules"].Items)
        {
            rule["subjects"].Require("subjects must contain at least one value");
            rule["subjects"].Items.ForEach(Subject);
            rule.RequiredIf(rule.Given("resourceRules", "nonResourceRules") is [], "at least one of resourceRules and nonResourceRules has to be non-empty");
            rule["resourceRules"].Items.ForEach(Resources);
            rule["nonResourceRules"].Items.ForEach(Paths);
        }
    }

    public static void Level(Place root)
    {
        var spec = root["spec"];
        var (type, limited) = (spec["type"], spec["limited"]);
        type.InvalidIf((type.Text == "Exempt") != (root["metadata"]["name"].Text == "exempt"), "must be 'Exempt' if and only if `name` is 'exempt'");
        if (type.Text == "Exempt")
        {
            limited.Forbid("must be nil if the type is not Limited");
            Shares(spec["exempt"]);
        }
        else if (type.OneOf("Exempt", "Limited"))
        {
            spec["exempt"].Forbid("must be nil if the type is Limited");
            limited.Require("must not be empty when type is Limited");
            Shares(limited);
            limited.Each(["limitResponse"], Response);
        }
    }

    private static void Shares(Place level)
    {
        level["nominalConcurrencyShares"].NotNegative("must be a non-negative integer");
        level["lendablePercent"].Between(0, 100);
        level["borrowingLimitPercent"].NotNegative("if specified, must be a non-negative integer");
    }

    private static void Response(Place response)
    {
        var queuing = response["queuing"];
        var (queues, hand) = (queuing["queues"], queuing["handSize"]);
        if (response["type"].Text == "Reject")
        {
            queuing.Forbid("must be nil if limited.limitResponse.type is not Limited");
        }
        else if (response["type"].OneOf("Queue", "Reject") && queuing.Require("must not be empty if limited.limitResponse.type is Limited"))
        {
            var bits = Math.Ceiling(Math.Log2(queues.Number ?? 1) * (hand.Number ?? 1));
            queuing.Each(["queueLengthLimit", "queues", "handSize"], number => number.Positive("must be positive"));
            queues.InvalidIf(queues.Number > 10_000_000, "must not be greater than 10000000");
            _ = hand.InvalidIf(hand.Number > queues.Number, $"should not be greater than queues ({queues.Number})")
                && hand.InvalidIf(bits > 60, $"required entropy bits of deckSize {queues.Number} and handSize {hand.Number} should not be greater than 60");
        }
    }

    private static void Subject(Place subject)
    {
        string[] kinds = ["Group", "ServiceAccount", "User"];
        foreach (var kind in subject["kind"].OneOf(kinds) ? kinds : [])
        {
            var field = char.ToLowerInvariant(kind[0]) + kind[1..];
            var who = subject[field];
            if (kind != subject["kind"].Text)
            {
                who.Forbid($"{field} is forbidden when subject kind is not '{kind}'");
            }
            else if (who.Require($"{field} is required when subject kind is '{kind}'"))
            {
                who["name"].Require(name => kind == "ServiceAccount" && name != "*" ? NameRules.Dns1123Subdomain(name) : []);
                who.Each(["namespace"], name => _ = name.Require("must specify namespace for service account") && name.Check(NameRules.Dns1123Label));
            }
        }
    }

    private static void Resources(Place rule)
    {
        Verbs(rule["verbs"]);
        _ = rule["apiGroups"].Require("resource rules must supply at least one api group") && IsAll(rule["apiGroups"], "api groups");
        _ = rule["resources"].Require("resource rules must supply at least one resource") && IsAll(rule["resources"], "resources");
        _ = rule["clusterScope"].IsTrue || rule["namespaces"].Require("resource rules that are not cluster scoped must supply at least one namespace");
        if (!IsAll(rule["namespaces"], "namespaces"))
        {
            rule["namespaces"].Items.ForEach(name => name.Check(text => [.. NameRules.Dns1123Label(text).Select(why => "each member of this list must be '*' or a DNS-1123 label; " + why)]));
        }
    }

    private static void Paths(Place rule)
    {
        var paths = rule["nonResourceURLs"];
        Verbs(rule["verbs"]);
        if (paths.Require("nonResourceURLs must contain at least one value") && !IsAll(paths, "non-resource URLs"))
        {
            paths.Items.ForEach(path => path.Check(text => text switch
            {
                "" => ["must not be empty"],
                not ['/', ..] => ["must start with slash"],
                _ when text.Contains(' ', StringComparison.Ordinal) => ["must not contain white-space"],
                _ when text.Contains("//", StringComparison.Ordinal) => ["must not contain double slash"],
                _ => (text is [.. var stem, '/', '*'] ? stem : text).Contains('*', StringComparison.Ordinal) ? ["wildcard can only do suffix matching"] : [],
            }));
        }
    }

    private static void Verbs(Place verbs) => verbs.UnsupportedIf(verbs.Require("verbs must contain at least one value") && !IsAll(verbs, "verbs") && verbs.Texts.Except(s_verbs).Any(), s_verbs);

    private static bool IsAll(Place list, string what)
    {
        var isAll = list.Texts.Contains("*");
        list.InvalidIf(isAll && list.Count > 1, "if '*' is present, must not specify other " + what);
        return isAll;
    }
}
