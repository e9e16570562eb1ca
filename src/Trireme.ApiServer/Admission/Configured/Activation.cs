using Trireme.Api.Documents;
using Trireme.Api.Expressions;
using Trireme.ApiServer.Requests;
using Trireme.Cel;
using Trireme.Cel.Values;

namespace Trireme.ApiServer.Admission.Configured;

/// <summary>An expression of a policy or a webhook.</summary>
internal sealed record Expression(string Text, CelProgram Program)
{
    public static Expression Of(AdmissionEnvironment environment, ApiNode? text) => new(text?.AsString() ?? "", environment.Compile(text?.AsString() ?? ""));

    public static Expression[] Conditions(AdmissionEnvironment environment, ApiObject owner) => [.. (owner.GetArray("matchConditions") ?? []).Select(c => Of(environment, c["expression"]))];
}

/// <summary>What the names in expressions stand for during one request, and one budget for them all. A policy's variables are evaluated when they are first read; it is their map.</summary>
internal sealed class Activation(AdmissionEnvironment environment, Review review, Versioned shown, ApiDocument? @namespace = null, ApiDocument? parameters = null) : Shape
{
    private readonly CostBudget _budget = new(KubernetesLibrary.Budget);
    private readonly Value?[] _variables = new Value?[environment.Variables.Count];
    private ApiObject? _request;

    /// <summary>Its value; an error says which expression it was.</summary>
    public Value Evaluate(Expression expression) => Evaluate(expression.Program) switch
    {
        _ when _budget.Left < 0 => Value.Error(KubernetesLibrary.OutOfBudget),
        { IsError: true } error => Value.Error($"expression '{expression.Text}' resulted in error: {error}"),
        var value => value,
    };

    /// <summary>False if any condition is; else the first error; else true.</summary>
    public Value Matches(Expression[] conditions) => conditions.Select(Evaluate).Where(v => !v.IsTrue).OrderBy(v => v.IsError).FirstOrDefault(true);

    public override int Count(object holder) => _variables.Length;

    public override Value At(object holder, int index) => environment.Variables[index].Key;

    public override Value? Find(object holder, Value key)
    {
        var index = environment.IndexOf(key.ToString());
        if (index >= 0 && _variables[index] is null)
        {
            _variables[index] = Value.Error($"variable \"{key}\" refers to itself"); // by way of dyn(variables) it can
            var value = Evaluate(environment.Variables[index].Value);
            _variables[index] = value.IsError ? Value.Error($"composited variable \"{key}\" fails to evaluate: {value}") : value;
        }

        return index < 0 ? null : _variables[index];
    }

    private Value Evaluate(CelProgram program)
    {
        var (json, request) = (DocumentShape.Untyped, review.Request);
        return program.Evaluate(
            _budget, json.Read(shown.Object?.Root), json.Read(shown.OldObject?.Root), program.Uses("request") ? json.Read(_request ??= review.Describe(shown)) : default,
            json.Read(@namespace?.Root), json.Read(parameters?.Root), Value.Of(ValueKind.Map, this, this), program.Uses("authorizer") ? new AccessCheck(Ask) : default(Value),
            !program.Uses("authorizer.requestResource") ? default(Value) : new AccessCheck(Ask)
            {
                Type = AccessCheck.OfResource,
                Group = request.Resource.Group,
                Resource = request.Resource.Plural,
                Subresource = request.Subresource,
                Namespace = request.Namespace ?? "",
                Name = request.Name,
            });
    }

    private (bool, string) Ask(AccessCheck check, string verb)
    {
        var answer = review.Request.Authorizer?.Authorize(new AuthorizationAttributes
        {
            User = check.ServiceAccount is var (space, name) && new ServiceAccountName(space, name) is var account ? new UserInfo(account.ToString(), account.Groups) : review.Request.User,
            Verb = verb,
            IsResourceRequest = check.Path.Length == 0,
            Path = check.Path,
            Group = check.Group,
            Version = "*",
            Resource = check.Resource,
            Subresource = check.Subresource,
            Namespace = check.Namespace,
            Name = check.Name,
            FieldSelector = check.FieldSelector,
            LabelSelector = check.LabelSelector,
        });
        return (answer?.IsAllowed == true, answer?.Reason ?? "");
    }
}
