using System.Text.RegularExpressions;
using Trireme.Api.Models;
using Trireme.Api.Models.Networking.V1;

namespace Trireme.Api.Routes;

/// <summary>Something in an Ingress, Gateway or route that does not work as written.</summary>
/// <param name="Message">A sentence for the user.</param>
/// <param name="Closes">Whether requests are refused because of it.</param>
public sealed record RouteProblem(string Message, bool Closes);

public sealed partial class RouteClassifier
{
    private const int MaxCheckedPatterns = 100;

    private readonly Dictionary<Ingress, NginxAnnotations> _annotations = [];
    private readonly HashSet<(string? Namespace, string Host)> _regexHosts;

    /// <summary>Whether a path is that of one HTTP-01 token. No annotation applies to such a path.</summary>
    public static bool IsAcmeChallenge(string? path) => AcmeChallenge().IsMatch(path ?? "");

    /// <summary>The paths of an Ingress with their hosts.</summary>
    public static IEnumerable<(string Host, HTTPIngressPath Path)> PathsOf(Ingress ingress) =>
        (ingress.Spec?.Rules ?? []).SelectMany(rule => rule.Http?.Paths ?? [], (rule, path) => (rule.Host ?? "", path));

    /// <summary>Everything in an object that does not work; nothing if Trireme does not serve it.</summary>
    /// <remarks>Referenced Secrets are not read.</remarks>
    public IReadOnlyList<RouteProblem> Problems(IKubernetesObject candidate) =>
        Unenforced(candidate) is { Count: > 0 } restrictions
            ? [new(AccessRestrictions.Explain(restrictions), true), .. AnnotationProblems(candidate)]
            : [.. AnnotationProblems(candidate)];

    /// <summary>The problems of single annotations and paths.</summary>
    public IEnumerable<RouteProblem> AnnotationProblems(IKubernetesObject candidate)
    {
        var isServed = IsServed(candidate);
        var canTrustProxies = candidate is IngressClass || (isServed && candidate.Kind == "Gateway");
        if (canTrustProxies && new ProxyTrust(candidate.Metadata).Problem is { } problem)
        {
            yield return new(problem, false);
        }

        var ofClass = candidate switch
        {
            IngressClass own when IsOurs(own) => new IngressClassSettings(own.Metadata).Problems(),
            Ingress member => ClassProblems(member),
            _ => [],
        };
        foreach (var classProblem in ofClass)
        {
            yield return classProblem;
        }

        if (!isServed)
        {
            yield break;
        }

        var isWaived = AccessRestrictions.AreWaived(candidate.Metadata);
        foreach (var annotation in Rejected(candidate).Where(a => !(a.Restricts && isWaived)))
        {
            yield return new(annotation.ToString(), annotation.Restricts);
        }

        if (candidate is Ingress ingress)
        {
            var closes = AnnotationsOf(ingress).Restrictions.Any();
            var patterns = PathsOf(ingress)
                .Where(p => (closes || UsesRegex(ingress, p.Host)) && !IsAcmeChallenge(p.Path.Path))
                .Select(p => p.Path.Path ?? "/")
                .Where(path => !LinearPattern.IsLiteral(path))
                .Distinct()
                .Take(MaxCheckedPatterns);
            foreach (var path in patterns.Where(path => !LinearPattern.IsValid(LinearPattern.OfPath(path))))
            {
                var effect = closes ? "answers 503" : "is matched as plain text";
                yield return new($"path {path} {effect}: it must be {LinearPattern.Form}", closes);
            }
        }
    }

    /// <summary>The annotations for other controllers that do not apply.</summary>
    public IEnumerable<RejectedAnnotation> Rejected(IKubernetesObject route)
    {
        var others =
            from annotation in route.Metadata.Annotations ?? []
            let value = annotation.Value ?? ""
            where
                RouteAnnotations.IsForAnotherController(annotation.Key)
                && !(route is Ingress && NginxAnnotations.IsNginx(annotation.Key))
                && !RouteAnnotations.RequiresHttps(annotation.Key, value, hasTls: true)
            select new RejectedAnnotation(
                annotation.Key,
                "is not supported",
                RouteAnnotations.Restricts(annotation.Key, value)
            );
        return others
            .Concat(route is Ingress ingress ? AnnotationsOf(ingress).Rejected : [])
            .OrderBy(a => a.Key, StringComparer.Ordinal);
    }

    /// <summary>The ingress-nginx annotations of an Ingress, parsed once.</summary>
    public NginxAnnotations AnnotationsOf(Ingress ingress) =>
        _annotations.TryGetValue(ingress, out var known) ? known : _annotations[ingress] = new(ingress);

    /// <summary>Whether any Ingress of the namespace turns the paths of a host into regular expressions.</summary>
    public bool UsesRegex(Ingress ingress, string host) => _regexHosts.Contains((ingress.Metadata.Namespace, host));

    private static bool IsAcmeSolver(Ingress ingress) =>
        ingress.Spec?.DefaultBackend is null
        && PathsOf(ingress).Any()
        && PathsOf(ingress).All(p => IsAcmeChallenge(p.Path.Path));

    private IEnumerable<string> RestrictingKeys(IKubernetesObject route) =>
        Rejected(route).Where(a => a.Restricts).Select(a => a.Key);

    private IEnumerable<(string? Namespace, string Host)> RegexHostsOf(Ingress ingress)
    {
        var nginx = AnnotationsOf(ingress);
        return PathsOf(ingress)
            .Where(p => !nginx.IsCanary && !IsAcmeChallenge(p.Path.Path))
            .Where(p => nginx.Flag("use-regex") == true || nginx.RewriteOf(p.Path.Path ?? "/") is not null)
            .Select(p => (ingress.Metadata.Namespace, p.Host));
    }

    [GeneratedRegex(@"^/\.well-known/acme-challenge/[a-zA-Z0-9_-]+\z")]
    private static partial Regex AcmeChallenge();
}
