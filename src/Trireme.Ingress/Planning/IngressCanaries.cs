using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.Ingress.Routing;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Planning;

/// <summary>
/// Joins canary Ingresses to the rules of the same namespace, host and path. They get no rules of their own.
/// </summary>
internal sealed class IngressCanaries
{
    private const string Reason = "CanaryIgnored";

    private readonly References _references;
    private readonly Plan _plan;
    private readonly HashSet<IngressObject> _unused;
    private readonly Dictionary<
        (string? Namespace, string Host, string? Path),
        (IngressObject, IngressBackend?)
    > _byPath = [];

    public IngressCanaries(List<IngressObject> ingresses, References references, Plan plan)
    {
        var canaries = ingresses.FindAll(ingress => references.Classifier.AnnotationsOf(ingress).IsCanary);
        (_references, _plan, _unused) = (references, plan, [.. canaries]);
        foreach (var canary in canaries)
        {
            foreach (var (host, path) in RouteClassifier.PathsOf(canary))
            {
                _byPath.TryAdd((canary.Metadata.Namespace, host, IngressMatches.TextOf(path)), (canary, path.Backend));
            }

            foreach (
                var host in canary.Spec?.DefaultBackend is null
                    ? []
                    : RouteClassifier.HostsOf(canary).DefaultIfEmpty("")
            )
            {
                _byPath.TryAdd((canary.Metadata.Namespace, host, null), (canary, canary.Spec!.DefaultBackend));
            }
        }
    }

    public Canary? For(IngressObject primary, string host, string? path, Func<IngressBackend?, Backend> backendOf)
    {
        if (!_byPath.TryGetValue((primary.Metadata.Namespace, host, path), out var found))
        {
            return null;
        }

        var (canary, to) = found;
        var classifier = _references.Classifier;
        var nginx = classifier.AnnotationsOf(canary);
        _unused.Remove(canary);
        try
        {
            if (
                classifier.IsClosed(canary, host, to)
                || nginx.Restrictions.Except(classifier.AnnotationsOf(primary).Restrictions).Any()
            )
            {
                throw new UnsupportedValueException(
                    $"It has an access restriction that Ingress {primary.Metadata.Name} lacks"
                );
            }

            var total = Math.Max(100.0, nginx.Number("canary-weight-total") ?? 0);
            return new Canary(backendOf(to), (nginx.Number("canary-weight") ?? 0) / total, _references.NewDice())
            {
                Header = nginx["canary-by-header"],
                HeaderValue = (nginx["canary-by-header-value"], nginx["canary-by-header-pattern"]) switch
                {
                    ({ } value, _) => new TextMatch("", value, null),
                    (_, { } pattern) => new TextMatch("", "", _references.NginxPattern(canary, pattern)),
                    _ => null,
                },
                Cookie = nginx["canary-by-cookie"],
                IsSticky = nginx["affinity-canary-behavior"] != "legacy",
            };
        }
        catch (UnsupportedValueException e)
        {
            _plan.Warn(canary, Reason, $"The canary gets no requests. {e.Message}");
            return null;
        }
    }

    public void ReportUnused()
    {
        foreach (var canary in _unused)
        {
            _plan.Warn(
                canary,
                Reason,
                "No Ingress in this namespace serves the same host and path, or it has an older canary"
            );
        }
    }
}
