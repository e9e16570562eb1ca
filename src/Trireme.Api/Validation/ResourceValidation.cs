using System.Globalization;
using Trireme.Api.Documents;

namespace Trireme.Api.Validation;

/// <summary>Amounts of resources: what containers and pods ask for, and the quotas and ranges that bound it.</summary>
internal static class ResourceValidation
{
    private static readonly string[] s_counted =
        ["pods", "resourcequotas", "services", "replicationcontrollers", "secrets", "persistentvolumeclaims", "configmaps", "services.nodeports", "services.loadbalancers"];

    private static readonly string[] s_computing = ["cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"];
    private static readonly string[] s_ofQuotas = [.. s_counted, .. s_computing, "ephemeral-storage", "requests.storage", "requests.ephemeral-storage", "limits.ephemeral-storage"];
    private static readonly string[] s_plainScopes = ["Terminating", "NotTerminating", "BestEffort", "NotBestEffort", "CrossNamespacePodAffinity"];

    public static bool IsExtended(string name) => !IsNative(name) && !name.StartsWith("requests.", StringComparison.Ordinal) && NameRules.QualifiedName("requests." + name).Count == 0;

    public static void Requirements(Place resources, Action<Place> checkName)
    {
        if (resources.Count == 0)
        {
            return;
        }

        var (limits, requests) = (resources["limits"], resources["requests"]);
        var (hasPages, hasBase) = (false, false);
        foreach (var (name, amount) in limits.Entries.Concat(requests.Entries))
        {
            checkName(name);
            Amount(name.Text, amount);
            (hasPages, hasBase) = (hasPages || IsHugePages(name.Text), hasBase || name.Text is "cpu" or "memory");
        }

        resources.ForbiddenIf(hasPages && !hasBase, "HugePages require cpu or memory");
        foreach (var (name, request) in requests.Entries)
        {
            var (limit, isExact) = (limits.Key(name.Text), !MayOvercommit(name.Text));
            if (limits.RequiredIf(isExact && !limit.IsSet, "Limit must be set for non overcommitable resources") && (isExact ? request.Amount != limit.Amount : request.Amount > limit.Amount))
            {
                request.At(requests).InvalidIf(true, $"must be {(isExact ? "" : "less than or ")}equal to {name.Text} limit of {limit.Text}");
            }
        }
    }

    public static void ContainerResource(Place name)
    {
        if (name.Text is not ("cpu" or "memory" or "ephemeral-storage"))
        {
            Name(name);
            name.InvalidIf(!HasDomain(name.Text) && !IsHugePages(name.Text), "must be a standard resource for containers");
            name.InvalidIf(!IsNative(name.Text) && !IsExtended(name.Text), "doesn't follow extended resource name standard");
        }
    }

    public static void Overhead(Place amounts) => Requirements(amounts.With(new ApiObject { ["limits"] = amounts.Value }), ContainerResource);

    /// <summary>What a pod asks for as a whole (KEP-2837).</summary>
    public static void OfPod(Place spec)
    {
        spec.Each(["overhead"], Overhead);
        if (spec["resources"] is not { IsSet: true } resources)
        {
            return;
        }

        resources["claims"].Forbid("claims may not be set for Resources at pod-level");
        Requirements(resources, name => _ = Name(name) && (IsHugePages(name.Text) || name.OneOf("cpu", "hugepages-", "memory")));
        var containers = spec["containers"].Items;
        foreach (var name in (string[])["cpu", "memory"])
        {
            var (request, limit) = (resources["requests"].Key(name), resources["limits"].Key(name));
            var sum = containers.Select(c => c["resources"]["requests"][name]).Where(r => r.IsSet).Aggregate(default(Quantity), (total, r) => new Quantity(r.Text) + total);
            request.InvalidIf(request.Amount < sum.Value, $"must be greater than or equal to aggregate container requests of {sum}");
            foreach (var own in containers.Select(c => c["resources"]["limits"].Key(name)))
            {
                own.InvalidIf(own.Amount > limit.Amount, $"must be less than or equal to pod limits of {limit.Text}");
            }
        }
    }

    public static void Quota(Place quota)
    {
        var spec = quota["spec"];
        foreach (var (name, amount) in spec["hard"].Entries)
        {
            Name(name);
            name.InvalidIf(!HasDomain(name.Text) && !IsOfQuotas(name.Text), "must be a standard resource for quota");
            Amount(name.Text, amount);
        }

        var (limited, expressions) = (spec["hard"].Given(s_ofQuotas), spec["scopeSelector"]["matchExpressions"]);
        spec["scopes"].InvalidIf(!spec["scopes"].Texts.All(IsScope), "unsupported scope");
        Scopes(spec["scopes"], [.. spec["scopes"].Texts], limited);
        Scopes(spec["scopeSelector"].At(expressions), expressions.Items.ConvertAll(e => e["scopeName"].Text), limited);
        foreach (var expression in expressions.Items.Select(e => e.At(expressions)))
        {
            var (scope, how, values) = (expression["scopeName"], expression["operator"], expression["values"]);
            scope.InvalidIf(!IsScope(scope.Text), "unsupported scope");
            how.InvalidIf(
                s_plainScopes.Contains(scope.Text) && how.Text != "Exists",
                $"must be 'Exists' when scope is any of {string.Join(", ", s_plainScopes[..^1].Select(s => "ResourceQuotaScope" + s))} or ResourceQuotaScope{s_plainScopes[^1]}");
            _ = how.Text switch
            {
                "In" or "NotIn" => values.Require("must be at least one value when `operator` is 'In' or 'NotIn' for scope selector"),
                "Exists" or "DoesNotExist" => values.InvalidIf(values.IsSet, "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector"),
                _ => how.InvalidIf(true, "not a valid selector operator"),
            };
        }
    }

    public static void LimitRange(Place range)
    {
        range["spec"]["limits"].RequireUnique("type");
        foreach (var item in range["spec"]["limits"].Items)
        {
            var type = item["type"];
            _ = type.Check(NameRules.QualifiedName)
                && type.InvalidIf(!HasDomain(type.Text) && type.Text is not ("Pod" or "Container" or "PersistentVolumeClaim"), "must be a standard limit type or fully qualified");
            item["limits"].RequiredIf(
                type.Text == "PersistentVolumeClaim" && !item["min"]["storage"].IsSet && !item["max"]["storage"].IsSet,
                "either minimum or maximum storage value is required, but neither was provided");
            var names = item.Given("max", "min", "default", "defaultRequest", "maxLimitRequestRatio")
                .Where(list => item[list].Forbid("may not be specified when `type` is 'Pod'", type.Text == "Pod" && list is "default" or "defaultRequest"))
                .SelectMany(list => item[list].Entries).Select(entry => entry.Key).ToList();
            names.ForEach(type.Text is "Pod" or "Container" ? ContainerResource : name => Name(name));
            names.Select(name => name.Text).Distinct().ToList().ForEach(name => Bounds(item, name));
        }
    }

    private static void Bounds(Place item, string name)
    {
        var (min, max, limit, request, ratio) = (item["min"].Key(name), item["max"].Key(name), item["default"].Key(name), item["defaultRequest"].Key(name), item["maxLimitRequestRatio"].Key(name));
        Ordered(min, min, "min", max, "max");
        Ordered(request, min, "min", request, "default request");
        Ordered(request, request, "default request", max, "max");
        Ordered(request, request, "default request", limit, "default limit");
        Ordered(min.At(limit), min, "min", limit, "default");
        Ordered(max.At(limit), limit, "default", max, "max");
        var widest = (double?)max.Amount / (double?)min.Amount;
        ratio.InvalidIf(ratio.Amount < 1, $"ratio {ratio.Text} is less than 1");
        ratio.InvalidIf((double?)ratio.Amount > widest, string.Create(CultureInfo.InvariantCulture, $"ratio {ratio.Text} is greater than max/min = {widest:F6}"));
        request.InvalidIf(
            !MayOvercommit(name) && limit.IsSet && request.IsSet && limit.Amount != request.Amount, $"default value {limit.Text} must equal to defaultRequest value {request.Text} in {name}");

        static void Ordered(Place blamed, Place low, string lowName, Place high, string highName) =>
            blamed.InvalidIf(low.Amount > high.Amount, $"{lowName} value {low.Text} is greater than {highName} value {high.Text}");
    }

    private static void Scopes(Place blamed, List<string> scopes, List<string> limited)
    {
        var all = scopes.ToHashSet();
        foreach (var scope in scopes.Where(IsScope))
        {
            string[] fitting = scope switch { "BestEffort" => ["pods"], "VolumeAttributesClass" => ["persistentvolumeclaims", "requests.storage"], _ => ["pods", .. s_computing] };
            limited.ForEach(name => blamed.InvalidIf(!fitting.Contains(name), "unsupported scope applied to resource"));
            blamed.InvalidIf(all.Remove("Not" + scope), "conflicting scopes");
        }
    }

    private static bool Name(Place name) => name.Check(NameRules.QualifiedName)
        && name.InvalidIf(!HasDomain(name.Text) && !IsOfQuotas(name.Text) && name.Text != "storage", "must be a standard resource type or fully qualified");

    private static void Amount(string name, Place amount)
    {
        amount.NotNegative();
        amount.InvalidIf((s_counted.Contains(name) || IsExtended(name)) && !decimal.IsInteger(amount.Amount ?? 0), "must be an integer");
    }

    private static bool IsScope(string name) => s_plainScopes.Contains(name) || name is "PriorityClass" or "VolumeAttributesClass";

    private static bool HasDomain(string name) => name.Contains('/', StringComparison.Ordinal);

    private static bool IsNative(string name) => !HasDomain(name) || name.Contains("kubernetes.io/", StringComparison.Ordinal);

    private static bool IsHugePages(string name) => name.StartsWith("hugepages-", StringComparison.Ordinal);

    private static bool IsOfQuotas(string name) => s_ofQuotas.Contains(name) || IsHugePages(name) || name.StartsWith("requests.hugepages-", StringComparison.Ordinal);

    private static bool MayOvercommit(string name) => IsNative(name) && !IsHugePages(name);
}
