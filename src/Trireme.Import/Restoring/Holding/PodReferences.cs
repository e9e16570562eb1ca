using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>What a pod, or the template of a workload, uses.</summary>
internal static partial class PodReferences
{
    public static IEnumerable<ApiObject> Containers(ImportItem item) =>
        item.PodSpec.Objects("initContainers").Concat(item.PodSpec.Objects("containers"));

    public static bool Mounts(ImportItem item, IReadOnlyCollection<string> claims) =>
        item.PodSpec.Objects("volumes")
            .Any(volume => claims.Contains(volume.Text("persistentVolumeClaim", "claimName")))
        || claims.Any(claim => IsFromTemplate(item, claim));

    /// <summary>The field that says what a volume is, such as "hostPath".</summary>
    public static string SourceOf(ApiObject volume) =>
        volume.Select(field => field.Key).FirstOrDefault(name => name != "name") ?? "emptyDir";

    /// <summary>Whether a volume of this source holds nothing but an image, or what API objects give it.</summary>
    public static bool IsFromApiOrImage(string source) =>
        source is "persistentVolumeClaim" or "configMap" or "secret" or "projected" or "downwardAPI" or "image";

    /// <summary>Its ConfigMaps and Secrets.</summary>
    public static IEnumerable<(string Kind, string Name)> Configuration(ImportItem item)
    {
        var volumes = item.PodSpec.Objects("volumes").ToList();
        var sources = volumes
            .Concat(volumes.SelectMany(volume => volume.Objects("projected", "sources")))
            .Concat(Containers(item).SelectMany(container => container.Objects("envFrom")))
            .Concat(Containers(item).SelectMany(container => container.Objects("env")));
        return sources
            .SelectMany(source =>
                new (string Kind, string Name)[]
                {
                    ("ConfigMap", source.Text("configMap", "name")),
                    ("ConfigMap", source.Text("configMapRef", "name")),
                    ("ConfigMap", source.Text("valueFrom", "configMapKeyRef", "name")),
                    ("Secret", source.Text("secret", "secretName")),
                    ("Secret", source.Text("secret", "name")),
                    ("Secret", source.Text("secretRef", "name")),
                    ("Secret", source.Text("valueFrom", "secretKeyRef", "name")),
                }
            )
            .Where(reference => reference.Name is not ("" or "kube-root-ca.crt"));
    }

    /// <summary>The words of its commands and variables, among which the names of the Services that it calls are likely.</summary>
    public static IEnumerable<string> Words(ImportItem item) =>
        Containers(item)
            .SelectMany(container =>
                container
                    .Strings("command")
                    .Concat(container.Strings("args"))
                    .Concat(container.Objects("env").Select(variable => variable.Text("value")))
            )
            .SelectMany(text => DnsLabel().Matches(text))
            .Select(match => match.Value);

    private static bool IsFromTemplate(ImportItem set, string claim) =>
        set
            .Source.Spec.Objects("volumeClaimTemplates")
            .Select(template => $"{template.Text("metadata", "name")}-{set.Name}-")
            .Any(prefix =>
                claim.StartsWith(prefix, StringComparison.Ordinal) && claim[prefix.Length..].All(char.IsAsciiDigit)
            );

    [GeneratedRegex("[a-z0-9][a-z0-9-]*")]
    private static partial Regex DnsLabel();
}
