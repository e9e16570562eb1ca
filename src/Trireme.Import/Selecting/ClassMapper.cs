using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Routes;
using Trireme.Api.Volumes;
using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Import.Selecting;

/// <summary>Gives the source's class names the settings of the target's classes.</summary>
/// <remarks>
/// Claims and Ingresses are not rewritten. A claim's class is immutable, so the next <c>helm upgrade</c> or
/// <c>kubectl apply</c> of the user's unchanged files would fail.
/// </remarks>
internal static class ClassMapper
{
    private const string Nginx = "k8s.io/ingress-nginx";
    private const string SslRedirect = "nginx.ingress.kubernetes.io/ssl-redirect";

    private static readonly string[] s_localProvisioners =
    [
        "rancher.io/local-path",
        "k8s.io/minikube-hostpath",
        "microk8s.io/hostpath",
    ];

    /// <summary>Maps the classes of one kind, and adds those that objects name but the source does not show.</summary>
    /// <exception cref="ConfigurationException">A requested mapping is impossible.</exception>
    public static void Map(
        List<ImportItem> items,
        ResourceInfo resource,
        List<ApiDocument> available,
        IReadOnlyDictionary<string, string> requested
    )
    {
        var kind = resource.Kind;
        var defined = items.Where(item => item.Kind == kind).Select(item => item.Name).ToList();
        var used = items.SelectMany(item => item.Classes).Where(c => c.Kind == kind).Select(c => c.Name).ToList();
        if (requested.Keys.Except(defined).Except(used).FirstOrDefault() is { } unknown)
        {
            throw new ConfigurationException($"Nothing to import defines or uses the {kind} \"{unknown}\"");
        }

        items.AddRange(
            requested
                .Where(pair => pair.Key != pair.Value)
                .Select(pair => pair.Key)
                .Except(defined)
                .Select(name => new ImportItem(
                    resource,
                    new ApiDocument(resource.ApiVersion, kind) { Metadata = { Name = name } }
                ))
        );
        foreach (var item in items.Where(item => item.Kind == kind && !item.IsSkipped))
        {
            var existing = available.Find(c => c.Metadata.Name == item.Name);
            if (!requested.TryGetValue(item.Name, out var name))
            {
                // An earlier run's choice stands, with or without its flag.
                item.MappedTo = existing is null
                    ? BuiltInFor(item, available)
                    : EarlierChoice(item, existing, available);
            }
            else if (name != item.Name)
            {
                item.MappedTo = available.Find(c => c.Metadata.Name == name)
                    ?? throw new ConfigurationException(
                        $"The target has no {kind} \"{name}\". It has: {string.Join(", ", available.Select(c => c.Metadata.Name))}"
                    );
                if (existing is not null && Implementation(existing) != Implementation(item.MappedTo))
                {
                    throw new ConfigurationException(
                        $"Cannot map {item.Name} to {name}: the target already has a different {kind} \"{item.Name}\". Delete it first"
                    );
                }
            }
        }
    }

    /// <summary>Keeps the redirect to HTTPS that ingress-nginx applies to TLS hosts without being asked.</summary>
    public static void KeepHttpsRedirects(List<ImportItem> items)
    {
        var replaced = items.Where(ReplacesNginx).Select(item => (item.Kind, item.Name)).ToHashSet();
        foreach (
            var ingress in items.Where(item =>
                item.Classes.Any(replaced.Contains) && item.Source.Spec.Objects("tls").Any()
            )
        )
        {
            ingress.Source.Metadata.SetAnnotation(SslRedirect, ingress.Annotation(SslRedirect) ?? "true");
        }
    }

    /// <summary>Keeps the classes apart that had different controllers, and so different addresses.</summary>
    public static void KeepClassSettings(List<ImportItem> items, List<ApiDocument> target)
    {
        var mapped = items.FindAll(item =>
            item.Kind == "IngressClass" && item.MappedTo?.Spec.Text("controller") == ClusterDefaults.IngressController
        );
        foreach (var item in mapped)
        {
            var staysShared =
                (mapped.Count == 1 || item.Annotation(WellKnownAnnotations.IsDefaultIngressClass) == "true")
                && item.MappedTo!.Metadata.GetAnnotation(IngressClassSettings.AddressKey)
                    is null
                        or IngressClassSettings.SharedAddress;
            (string Key, string? Value)[] settings =
            [
                (
                    IngressClassSettings.AddressKey,
                    staysShared ? IngressClassSettings.SharedAddress : IngressClassSettings.AutomaticAddress
                ),
                (IngressClassSettings.ExternalNamesKey, ReplacesNginx(item) ? "true" : null),
            ];

            // A class that an earlier run created keeps what it has.
            var existing = target.Find(found => found.Kind == item.Kind && found.Metadata.Name == item.Name);
            foreach (var (key, value) in settings)
            {
                if ((existing is null ? value : existing.Metadata.GetAnnotation(key)) is { } kept)
                {
                    item.MappedAnnotations[key] = kept;
                }
            }
        }
    }

    public static bool ReplacesNginx(ImportItem item) =>
        item.MappedTo is not null && Implementation(item.Source) == Nginx;

    private static ApiDocument? EarlierChoice(ImportItem item, ApiDocument existing, List<ApiDocument> available) =>
        Implementation(existing) == Implementation(item.Source)
            ? null
            : Oldest(available.Where(c => HasSameSettings(c, existing)));

    private static bool HasSameSettings(ApiDocument first, ApiDocument second) =>
        first
            .Root.Concat(second.Root)
            .All(pair => pair.Key == "metadata" || ApiNode.DeepEquals(first[pair.Key], second[pair.Key]));

    private static ApiDocument? BuiltInFor(ImportItem item, List<ApiDocument> available)
    {
        var implementation = Implementation(item.Source);
        var isReplaced =
            implementation == Nginx
            || s_localProvisioners.Contains(implementation)
            || SystemObjects.IsBundledWithK3s(item);
        return isReplaced
            ? Oldest(
                available.Where(c => Implementation(c) is LocalVolumes.Provisioner or ClusterDefaults.IngressController)
            )
            : null;
    }

    private static ApiDocument? Oldest(IEnumerable<ApiDocument> classes) =>
        classes.MinBy(c => c.Metadata.CreationTimestamp);

    private static string Implementation(ApiDocument definition) =>
        definition.Root.GetString("provisioner") ?? definition.Spec.Text("controller");
}
