using Trireme.Api.Expressions;
using Trireme.Cel;
using static Trireme.Api.Validation.WebhookValidation;

namespace Trireme.Api.Validation;

/// <summary>Rules of validating and mutating admission policies, and of their bindings.</summary>
internal static class AdmissionPolicyValidation
{
    private const string NoExpression = "expression is not specified";

    public static void Validating(Place root)
    {
        var spec = root["spec"];
        var environment = Policy(spec, mutates: false);
        Place[] lists = [spec["validations"], spec["auditAnnotations"]];
        Array.ForEach(lists, list => list.RequiredIf(lists.All(l => l.IsEmpty), "validations or auditAnnotations must contain at least one item"));
        foreach (var validation in spec["validations"].Items)
        {
            var message = validation["message"];
            Expression(validation["expression"], NoExpression, text => environment.Compile(text), "bool");
            message.InvalidIf(!message.IsEmpty && string.IsNullOrWhiteSpace(message.Text), "must be non-empty if specified");
            message.InvalidIf(message.Text.Trim().Contains('\n', StringComparison.Ordinal), "must not contain line breaks");
            validation["reason"].OneOf("Forbidden", "Invalid", "RequestEntityTooLarge");
            if (validation["messageExpression"] is { IsEmpty: false } expression && expression.InvalidIf(string.IsNullOrWhiteSpace(expression.Text), "must be non-empty if specified"))
            {
                Expression(expression, "", text => environment.Compile(text, isMessage: true), "string");
            }
        }

        spec["auditAnnotations"].RequireUnique("key");
        foreach (var annotation in spec["auditAnnotations"].Items)
        {
            (annotation["key"] with { Value = $"{root["metadata"]["name"].Text}/{annotation["key"].Text}" }).Check(NameRules.QualifiedName);
            Expression(annotation["valueExpression"], "valueExpression is not specified", text => environment.Compile(text), "string", "null_type");
        }
    }

    public static void Mutating(Place root)
    {
        var spec = root["spec"];
        var environment = Policy(spec, mutates: true);
        _ = spec["reinvocationPolicy"].Require() && spec["reinvocationPolicy"].OneOfSchema();
        spec["mutations"].Require("mutations must contain at least one item");
        foreach (var mutation in spec["mutations"].Items.Where(m => m["patchType"].Require() && m["patchType"].OneOf("ApplyConfiguration", "JSONPatch")))
        {
            var kind = mutation["patchType"].Text;
            var (own, other, type) = kind == "JSONPatch" ? ("jsonPatch", "applyConfiguration", "list(JSONPatch)") : ("applyConfiguration", "jsonPatch", "Object");
            (mutation[other] with { Value = $"{{{other}}}" }).InvalidIf(mutation[other].IsSet, $"must not be specified when patchType is {kind}");
            if (mutation[own].Require($"must be specified when patchType is {kind}"))
            {
                Expression(mutation[own]["expression"], "", text => environment.Compile(text), type);
            }
        }
    }

    public static void Binding(Place root)
    {
        var spec = root["spec"];
        var mutates = root["kind"].Text.StartsWith("Mutating", StringComparison.Ordinal);
        if (spec["policyName"].Require())
        {
            spec["policyName"].Check(NameRules.Dns1123Subdomain);
        }

        Resources(spec["matchResources"], mutates);
        if (spec["paramRef"] is { IsSet: true } reference)
        {
            var (name, selector) = (reference["name"], reference["selector"]);
            name.Check(NameRules.PathSegmentName);
            Array.ForEach([name, selector], field => field.ForbiddenIf(!name.IsEmpty && selector.IsSet, "name and selector are mutually exclusive"));
            reference.RequiredIf(name.IsEmpty && !selector.IsSet, "one of name or selector must be specified");
            selector.LabelSelector();
            _ = reference["parameterNotFoundAction"].Require() && reference["parameterNotFoundAction"].OneOf("Deny", "Allow");
        }

        if (!mutates && spec["validationActions"] is var actions && actions.Require("at least one validation action is required"))
        {
            actions.Items.ForEach(action => action.OneOf("Audit", "Deny", "Warn"));
            actions.RequireUnique();
            actions.InvalidIf(
                actions.Items.Select(a => a.Text).ToHashSet().IsSupersetOf(["Deny", "Warn"]),
                "must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)");
        }
    }

    private static AdmissionEnvironment Policy(Place spec, bool mutates)
    {
        var environment = new AdmissionEnvironment(spec["paramKind"].IsSet, mutates) { Version = spec.Version };
        spec["failurePolicy"].OneOf("Fail", "Ignore");
        if (spec["paramKind"] is { IsSet: true } kind)
        {
            if (kind["apiVersion"] is var version && version.Require() && version.Text.Split('/', 2) is var parts)
            {
                _ = parts.Length == 1 || version.With(parts[0]).Check(NameRules.Dns1123Subdomain);
                version.With(parts[^1]).Check(NameRules.Dns1035Label);
            }

            if (kind["kind"].Require())
            {
                kind["kind"].Check(CustomResourceDefinitionValidation.KindName);
            }
        }

        if (spec["matchConstraints"].Require())
        {
            Resources(spec["matchConstraints"], mutates);
            spec["matchConstraints"]["resourceRules"].Require();
        }

        // Conditions come before the variables, and do not see them.
        Conditions(spec["matchConditions"], environment);
        foreach (var variable in spec["variables"].Items)
        {
            if (variable["name"] is var name && name.RequiredIf(string.IsNullOrWhiteSpace(name.Text), "name is not specified"))
            {
                name.InvalidIf(
                    char.IsAsciiDigit(name.Text[0]) || !name.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_') || CelEnvironment.IsReserved(name.Text), "must be a valid CEL identifier");
            }

            Expression(variable["expression"], NoExpression, text => environment.Declare(name.Text, text));
        }

        return environment;
    }

    private static void Resources(Place match, bool mutates)
    {
        Matching(match);
        foreach (var rule in match["resourceRules"].Items.Concat(match["excludeResourceRules"].Items))
        {
            Rule(rule);
            rule["resourceNames"].RequireUnique();
            rule["resourceNames"].Items.ForEach(name => name.Check(NameRules.PathSegmentName));
        }

        foreach (var operation in match["resourceRules"].Items.SelectMany(r => mutates ? r["operations"].Items : []))
        {
            operation.At(match["resourceRules"]["operations"]).OneOf("*", "CONNECT", "CREATE", "UPDATE");
        }
    }
}
