using Trireme.Api.Documents;
using Trireme.Api.Expressions;
using Trireme.Api.Models;
using Trireme.Api.Models.Admissionregistration.V1;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Schema;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.AdmissionPolicies;

/// <summary>
/// Compiles the expressions of a ValidatingAdmissionPolicy against the kinds that it names, and reports in <c>status.typeChecking</c> what does not fit (KEP-3488).
/// It is advice: the policy is enforced all the same.
/// </summary>
/// <remarks>As in Kubernetes each generation is checked once, wildcards are not followed, and a definition that comes later is not seen.</remarks>
internal sealed class PolicyStatusController : Controller
{
    // A warning repeats its expression for each kind, and the status has to fit into the store.
    private const int MaxWarnings = 100;
    private const int MaxWarningLength = 4096;

    private const int MaxKinds = 10;

    private readonly ISharedInformer<ValidatingAdmissionPolicy> _policies;

    public PolicyStatusController(ControllerContext context)
        : base("validatingadmissionpolicy-status-controller", context, 1)
    {
        _policies = context.Informers.For<ValidatingAdmissionPolicy>();
        _policies.AddEventHandler(new ResourceEventHandler<ValidatingAdmissionPolicy>(policy => Enqueue(policy), (_, policy) => Enqueue(policy)));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_policies.Indexer.Get(null, key.Name) is not { Spec: { } spec } policy || (policy.Status?.TypeChecking is not null && policy.Status.ObservedGeneration == policy.Metadata.Generation))
        {
            return ReconcileResult.Done;
        }

        var parameters = await ParametersAsync(spec.ParamKind, cancellationToken);
        var environments = (await KindsAsync(spec, cancellationToken)).ConvertAll(kind => (kind.Name, Environment: EnvironmentOf(spec, kind.Schema, parameters)));
        var warnings = new List<ExpressionWarning>();
        foreach (var (index, validation) in (spec.Validations ?? []).Index())
        {
            Check($"spec.validations[{index}].expression", validation.Expression);
            Check($"spec.validations[{index}].messageExpression", validation.MessageExpression);
        }

        var changed = policy.Clone();
        changed.Status ??= new();
        (changed.Status.ObservedGeneration, changed.Status.TypeChecking) = (policy.Metadata.Generation, new() { ExpressionWarnings = warnings.Count > 0 ? warnings : null });
        await Client.UpdateStatusAsync(changed, cancellationToken);
        return ReconcileResult.Done;

        void Check(string field, string? expression)
        {
            var found = environments.Select(e => (Kind: e.Name, Error: string.IsNullOrEmpty(expression) ? null : e.Environment.Compile(expression).Error)).Where(e => e.Error is not null);
            if (string.Join('\n', found.Select(e => $"{e.Kind.Group}/{e.Kind.Version}, Kind={e.Kind.Kind}: {e.Error}\n")) is { Length: > 0 } text && warnings.Count < MaxWarnings)
            {
                warnings.Add(new ExpressionWarning { FieldRef = field, Warning = text[..Math.Min(text.Length, MaxWarningLength)] });
            }
        }
    }

    private static AdmissionEnvironment EnvironmentOf(ValidatingAdmissionPolicySpec spec, SchemaNode objects, SchemaNode? parameters)
    {
        var environment = new AdmissionEnvironment(spec.ParamKind is not null, mutates: false) { ObjectSchema = objects, ParameterSchema = parameters };
        spec.Variables?.ForEach(variable => environment.Declare(variable.Name ?? "", variable.Expression ?? ""));
        return environment;
    }

    private static SchemaNode? SchemaOf(CustomResourceDefinition? definition, string version) =>
        definition?.Spec?.Versions?.Find(v => v.Name == version)?.Schema?.OpenAPIV3Schema is { } schema
            ? ResourceSchema.FromOpenApi(ApiDocument.Parse(ModelJson.ToUtf8(schema)).Root).Root
            : null;

    private async Task<List<(GroupVersionKind Name, SchemaNode Schema)>> KindsAsync(ValidatingAdmissionPolicySpec spec, CancellationToken cancellationToken)
    {
        // A rule is the product of three lists: there may be millions, and each that is not built in costs a request.
        var named = (from rule in spec.MatchConstraints?.ResourceRules ?? []
                     from name in rule.ApiGroups ?? []
                     from version in rule.ApiVersions ?? []
                     from plural in rule.Resources ?? []
                     select (Group: name, Version: version, Plural: plural)).Take(MaxKinds * MaxKinds);
        var kinds = new List<(GroupVersionKind Name, SchemaNode Schema)>();
        foreach (var (group, version, plural) in named.Distinct().TakeWhile(_ => kinds.Count < MaxKinds))
        {
            if (BuiltInResources.Find(group, version, plural) is { } builtIn)
            {
                kinds.Add((builtIn.GroupVersionKind, builtIn.Schema.Root));
            }
            else if (Api.NameRules.Dns1123Subdomain($"{plural}.{group}").Count == 0
                && await Client.FindAsync<CustomResourceDefinition>(null, $"{plural}.{group}", cancellationToken) is { } definition && SchemaOf(definition, version) is { } schema)
            {
                kinds.Add((new(group, version, definition.Spec!.Names?.Kind ?? ""), schema));
            }
        }

        return [.. kinds.OrderBy(kind => $"{kind.Name.Group} {kind.Name.Version} {kind.Name.Kind}", StringComparer.Ordinal)];
    }

    private async Task<SchemaNode?> ParametersAsync(ParamKind? given, CancellationToken cancellationToken)
    {
        if (given is not { ApiVersion: { } apiVersion, Kind: { } name })
        {
            return null;
        }

        var kind = GroupVersionKind.Of(apiVersion, name);
        return BuiltInResources.Find(kind)?.Schema.Root ?? SchemaOf(
            (await Client.ListAsync<CustomResourceDefinition>(null, null, cancellationToken)).Items.FirstOrDefault(d => d.Spec?.Group == kind.Group && d.Spec.Names?.Kind == kind.Kind), kind.Version);
    }
}
