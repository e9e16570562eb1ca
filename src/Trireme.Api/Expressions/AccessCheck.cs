using Trireme.Cel.Functions;
using Trireme.Cel.Values;

namespace Trireme.Api.Expressions;

/// <summary>A question to the authorizer, as an expression builds it: <c>authorizer.group('').resource('pods').check('get')</c>.</summary>
/// <param name="Ask">Answers it for a verb.</param>
public sealed record AccessCheck(Func<AccessCheck, string, (bool IsAllowed, string Reason)> Ask) : OpaqueValue(Authorizer)
{
    // Two in one expression, and no third.
    private const int Cost = 350_000;

    private static readonly CelType s_decision = Named("Decision");

    public static CelType Authorizer { get; } = Named("Authorizer");

    public static CelType OfResource { get; } = Named("ResourceCheck");

    /// <summary>For whom it is asked; null for the user of the request.</summary>
    public (string Namespace, string Name)? ServiceAccount { get; init; }

    /// <summary>Empty for a resource.</summary>
    public string Path { get; init; } = "";

    public string Group { get; init; } = "";

    public string Resource { get; init; } = "";

    public string Subresource { get; init; } = "";

    public string Namespace { get; init; } = "";

    public string Name { get; init; } = "";

    public string FieldSelector { get; init; } = "";

    public string LabelSelector { get; init; } = "";

    internal static void AddTo(Library l)
    {
        var (path, group) = (Named("PathCheck"), Named("GroupCheck"));
        Array.ForEach([Authorizer, OfResource, s_decision, path, group], type => l.Add(type.Name.Split('.')[^1], type));
        l.Add(".serviceAccount(Authorizer, string, string): Authorizer", a => a[0].As<AccessCheck>() with { ServiceAccount = (a[1].Text, a[2].Text) });
        l.Add(".path(Authorizer, string): PathCheck", a => a[0].As<AccessCheck>() with { Type = path, Path = Given(a[1], "path") });
        l.Add(".group(Authorizer, string): GroupCheck", a => a[0].As<AccessCheck>() with { Type = group, Group = a[1].Text });
        l.Add(".resource(GroupCheck, string): ResourceCheck", a => a[0].As<AccessCheck>() with { Type = OfResource, Resource = Given(a[1], "resource") });
        l.Add(".subresource(ResourceCheck, string): ResourceCheck", a => a[0].As<AccessCheck>() with { Subresource = a[1].Text });
        l.Add(".namespace(ResourceCheck, string): ResourceCheck", a => a[0].As<AccessCheck>() with { Namespace = a[1].Text });
        l.Add(".name(ResourceCheck, string): ResourceCheck", a => a[0].As<AccessCheck>() with { Name = a[1].Text });
        l.Add(".fieldSelector(ResourceCheck, string): ResourceCheck", a => a[0].As<AccessCheck>() with { FieldSelector = a[1].Text });
        l.Add(".labelSelector(ResourceCheck, string): ResourceCheck", a => a[0].As<AccessCheck>() with { LabelSelector = a[1].Text });
        l.Add(".check(ResourceCheck, string): Decision | .check(PathCheck, string): Decision", a => new Decision(a[0].As<AccessCheck>().Ask(a[0].As<AccessCheck>(), a[1].Text)), (_, _) => Cost);
        l.Add(".allowed(Decision): bool", a => a[0].As<Decision>().Answer.IsAllowed);
        l.Add(".reason(Decision): string", a => a[0].As<Decision>().Answer.Reason);

        // Our authorizers answer from memory.
        l.Add(".errored(Decision): bool", _ => false);
        l.Add(".error(Decision): string", _ => "");
    }

    private static string Given(Value text, string what) => string.IsNullOrWhiteSpace(text.Text) ? throw new CelException($"{what} must not be empty") : text.Text;

    private static CelType Named(string name) => new("kubernetes.authorization." + name, ValueKind.Opaque);

    private sealed record Decision((bool IsAllowed, string Reason) Answer) : OpaqueValue(s_decision);
}
