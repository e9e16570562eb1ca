using Trireme.Api.Schema;
using Trireme.Cel;
using Trireme.Cel.Values;

namespace Trireme.Api.Expressions;

/// <summary>What the expressions of one admission policy (KEP-3488, KEP-3962), or of a webhook's conditions, can name.</summary>
/// <param name="hasParameters">Whether the policy has a paramKind.</param>
/// <param name="mutates">Whether it may make <c>Object{}</c> and <c>JSONPatch{}</c>.</param>
public sealed class AdmissionEnvironment(bool hasParameters, bool mutates)
{
    private static readonly CelType s_strings = CelType.List(CelType.String);
    private static readonly CelType s_labels = CelType.Map(CelType.String, CelType.String);
    private static readonly CelType s_kind = Object("kubernetes.GroupVersionKind", "group version kind");
    private static readonly CelType s_resource = Object("kubernetes.GroupVersionResource", "group version resource");

    private static readonly CelType s_request = Object(
        "kubernetes.AdmissionRequest", "subResource requestSubResource name namespace operation", ("kind", s_kind), ("requestKind", s_kind), ("resource", s_resource), ("requestResource", s_resource),
        ("userInfo", Object("kubernetes.UserInfo", "username uid", ("groups", s_strings), ("extra", CelType.Map(CelType.String, s_strings)))), ("dryRun", CelType.Bool), ("options", CelType.Dyn));

    private static readonly CelType s_namespace = Object(
        "kubernetes.Namespace", "",
        ("metadata", Object(
            "kubernetes.NamespaceMetadata", "name generateName namespace UID resourceVersion", ("labels", s_labels), ("annotations", s_labels), ("finalizers", s_strings),
            ("creationTimestamp", CelType.Dyn), ("deletionTimestamp", CelType.Dyn), ("deletionGracePeriodSeconds", CelType.Int), ("generation", CelType.Int))),
        ("spec", Object("kubernetes.NamespaceSpec", "", ("finalizers", s_strings))), ("status", Object("kubernetes.NamespaceStatus", "phase", ("conditions", CelType.List(CelType.Dyn)))));

    private static readonly CelType s_patch = Object("JSONPatch", "op from path", ("value", CelType.Dyn));

    private readonly OrderedDictionary<string, CelProgram> _variables = [];

    /// <summary>What <c>object</c> and <c>oldObject</c> are checked against; null for a program that is to run, which takes any.</summary>
    public SchemaNode? ObjectSchema { get; init; }

    /// <summary>The same for <c>params</c>.</summary>
    public SchemaNode? ParameterSchema { get; init; }

    /// <summary>The version whose functions there are.</summary>
    public EmulatedVersion Version { get; init; }

    /// <summary>The policy's own, in their order.</summary>
    public IReadOnlyList<KeyValuePair<string, CelProgram>> Variables => _variables;

    /// <summary>Adds a variable, for all that is compiled from now on. Of two with one name the first counts.</summary>
    public CelProgram Declare(string name, string expression)
    {
        var program = Compile(expression);
        _variables.TryAdd(name, program);
        return program;
    }

    /// <summary>A variable's place among <see cref="Variables"/>; -1 for none.</summary>
    public int IndexOf(string name) => _variables.IndexOf(name);

    /// <summary>A program that is given object, oldObject, request, namespaceObject, params, variables, authorizer and authorizer.requestResource, in this order.</summary>
    /// <param name="expression">Its text.</param>
    /// <param name="isMessage">Messages may not ask the authorizer.</param>
    public CelProgram Compile(string expression, bool isMessage = false) => new CelEnvironment(
        KubernetesLibrary.Functions, ("object", TypeOf(ObjectSchema)), ("oldObject", TypeOf(ObjectSchema)), ("request", s_request), ("namespaceObject", s_namespace),
        (hasParameters ? "params" : "", TypeOf(ParameterSchema)), ("variables", CelType.Object("kubernetes.variables", name => _variables.GetValueOrDefault(name)?.Type)),
        (isMessage ? "" : "authorizer", AccessCheck.Authorizer), (isMessage ? "" : "authorizer.requestResource", AccessCheck.OfResource))
    {
        Absent = KubernetesLibrary.AbsentIn(Version),
        Objects = name => !mutates ? null : name == s_patch.Name ? s_patch : name.Split('.')[0] == "Object" ? CelType.Object(name, _ => CelType.Dyn) : null,
    }.Compile(expression);

    private static CelType TypeOf(SchemaNode? schema) => schema is null ? CelType.Dyn : DocumentShape.Of(schema).PublishedType;

    private static CelType Object(string name, string texts, params (string Name, CelType Type)[] others) =>
        CelType.Object(name, field => texts.Split(' ').Contains(field) ? CelType.String : Array.Find(others, f => f.Name == field).Type);
}
