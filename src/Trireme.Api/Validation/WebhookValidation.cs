using Trireme.Api.Expressions;
using Trireme.Cel;

namespace Trireme.Api.Validation;

/// <summary>Rules of webhooks, and of what admission policies share with them.</summary>
internal static class WebhookValidation
{
    public const string Group = "admissionregistration.k8s.io";

    private const int MaxConditions = 64;

    public static void Configuration(Place root)
    {
        var webhooks = root["webhooks"];
        webhooks.RequireUnique("name");
        foreach (var hook in webhooks.Items)
        {
            if (hook["name"].Require() && NameRules.Dns1123Subdomain(hook["name"].Text) is var problems && hook["name"].InvalidIf(problems.Count > 0, string.Join(',', problems)))
            {
                hook["name"].InvalidIf(hook["name"].Text.Count(c => c == '.') < 2, "should be a domain with at least three segments separated by dots");
            }

            hook["rules"].Items.ForEach(Rule);
            hook["failurePolicy"].OneOf("Fail", "Ignore");
            hook["reinvocationPolicy"].OneOf("IfNeeded", "Never");
            hook["sideEffects"].RequiredIf(!hook["sideEffects"].IsSet, "must specify one of None, NoneOnDryRun");
            hook["sideEffects"].OneOf("None", "NoneOnDryRun");
            hook["timeoutSeconds"].InvalidIf(hook["timeoutSeconds"].Number is < 1 or > 30, "the timeout value must be between 1 and 30 seconds");
            Matching(hook);
            Client(hook["clientConfig"]);
            ReviewVersions(hook["admissionReviewVersions"]);
            Conditions(hook["matchConditions"], new AdmissionEnvironment(hasParameters: false, mutates: false) { Version = hook.Version });
        }
    }

    public static void Matching(Place owner)
    {
        owner["matchPolicy"].OneOf("Equivalent", "Exact");
        Array.ForEach([owner["namespaceSelector"], owner["objectSelector"]], selector => selector.LabelSelector());
    }

    public static void Rule(Place rule)
    {
        foreach (var (list, what) in new[] { (rule["operations"], "operations"), (rule["apiGroups"], "API groups"), (rule["apiVersions"], "API versions") })
        {
            list.Require();
            list.InvalidIf(list.Items is [_, _, ..] items && items.Exists(i => i.Text == "*"), $"if '*' is present, must not specify other {what}");
        }

        rule["operations"].Items.ForEach(operation => operation.OneOf("*", "CONNECT", "CREATE", "DELETE", "UPDATE"));
        rule["apiVersions"].Items.ForEach(version => version.Require());
        rule["scope"].OneOf("*", "Cluster", "Namespaced");
        var (resources, before) = (rule["resources"], new HashSet<string>());
        resources.Require();
        foreach (var resource in resources.Items.Where(r => r.Require()))
        {
            foreach (var wider in resource.Text.Split('/', 2) is [var whole, var part] ? new[] { $"{whole}/*", $"*/{part}" } : [])
            {
                resource.InvalidIf(before.Contains(wider), $"if '{wider}' is present, must not specify {resource.Text}");
            }

            before.Add(resource.Text);
        }

        resources.InvalidIf(before.Contains("*/*") && resources.Count > 1, "if '*/*' is present, must not specify other resources");
        resources.InvalidIf(
            before.Contains("*") && resources.Items.FindLast(r => !r.Text.Contains('/', StringComparison.Ordinal)).Text is not ("*" or ""),
            "if '*' is present, must not specify other resources without subresources");
    }

    public static void Client(Place config)
    {
        if (!config.RequiredIf(config["url"].IsSet == config["service"].IsSet, "exactly one of url or service is required"))
        {
            return;
        }

        if (config["service"] is { IsSet: true } service)
        {
            Service(service);
            ServicePath(service["path"]);
            return;
        }

        const string Form = "; desired format: https://host[/path]";
        if (config["url"].Text is var text && text.Split('/', '?', '#')[0].Split(':') is [var scheme, _, ..] && !Uri.CheckSchemeName(scheme))
        {
            var why = scheme.Length == 0 ? "missing protocol scheme" : "first path segment in URL cannot contain colon";
            config["url"].RequiredIf(true, $"url must be a valid URL: parse \"{text}\": {why}{Form}");
            return;
        }

        var url = config["url"].Text.Contains("://", StringComparison.Ordinal) && Uri.TryCreate(config["url"].Text, UriKind.Absolute, out var parsed) ? parsed : null;
        Part(url?.Scheme).InvalidIf(url?.Scheme != "https", "'https' is the only allowed URL scheme" + Form);
        Part("").InvalidIf(string.IsNullOrEmpty(url?.Host), "host must be specified" + Form);
        Part(url?.UserInfo).InvalidIf(url?.UserInfo.Length > 0, "user information is not permitted in the URL");
        Part(url?.Fragment.TrimStart('#')).InvalidIf(url?.Fragment.Length > 1, "fragments are not permitted in the URL");
        Part(url?.Query.TrimStart('?')).InvalidIf(url?.Query.Length > 1, "query parameters are not permitted in the URL");

        Place Part(string? part) => config["url"] with { Value = part ?? "" };
    }

    public static void ReviewVersions(Place versions)
    {
        if (versions.Require("must specify one of v1, v1beta1"))
        {
            var seen = new HashSet<string>();
            versions.Items.FindAll(v => v.InvalidIf(!seen.Add(v.Text), "duplicate version")).ForEach(v => v.Check(NameRules.Dns1035Label));
            versions.InvalidIf(!seen.Overlaps(["v1", "v1beta1"]), "must include at least one of v1, v1beta1");
        }
    }

    public static void Conditions(Place conditions, AdmissionEnvironment environment)
    {
        if (conditions.Items.Count > MaxConditions)
        {
            conditions.Add(FieldError.TooMany(conditions.Path, conditions.Items.Count, MaxConditions));
        }

        conditions.RequireUnique("name");
        conditions.Items.FindAll(c => c["name"].Require()).ForEach(c => c["name"].Check(NameRules.QualifiedName));
        conditions.Items.ForEach(c => Expression(c["expression"], "", text => environment.Compile(text), "bool"));
    }

    /// <summary>An expression must be there, compile, and have one of some types, if any are given.</summary>
    public static void Expression(Place expression, string missing, Func<string, CelProgram> compile, params string[] types)
    {
        expression = expression.With(expression.Text.Trim());
        if (expression.RequiredIf(expression.IsEmpty, missing) && compile(expression.Text) is var program
            && expression.InvalidIf(program.Error is not null, "compilation failed: " + program.Error))
        {
            expression.InvalidIf(
                types.Length > 0 && !types.Contains(program.Type.ToString()), $"must evaluate to {(types is [var one] ? one : $"one of [{string.Join(' ', types)}]")} but got {program.Type}");
        }
    }

    public static void Service(Place service)
    {
        service.RequireAll("name", "namespace");
        service["port"].InvalidIf(service["port"].Number is < 1 or > 65535, "port is not valid: must be between 1 and 65535, inclusive");
    }

    private static void ServicePath(Place path)
    {
        if (path.Text is "" or "/")
        {
            return;
        }

        path.InvalidIf(path.Text[0] != '/', "must start with a '/'");
        foreach (var (index, segment) in path.Text[1..^(path.Text[^1] == '/' ? 1 : 0)].Split('/').Index())
        {
            path.Check(_ => segment.Length == 0 ? [$"segment[{index}] may not be empty"] : [.. NameRules.Dns1123Subdomain(segment).Select(problem => $"segment[{index}]: {problem}")]);
        }
    }
}
