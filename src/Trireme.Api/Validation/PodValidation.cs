using System.Text.RegularExpressions;
using Trireme.Api.Pods;

namespace Trireme.Api.Validation;

/// <summary>Pods, and the templates of everything that makes them.</summary>
internal static partial class PodValidation
{
    private const string SearchFormat = @"_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?(\._?[a-z0-9]([-_a-z0-9]*[a-z0-9])?)*";

    /// <summary>Of all three lists.</summary>
    public static List<Place> Containers(Place spec) => [.. spec["initContainers"].Items, .. spec["containers"].Items, .. spec["ephemeralContainers"].Items];

    public static void Pod(Place pod)
    {
        var spec = pod["spec"];
        Annotations(pod["metadata"]["annotations"], spec);
        Spec(spec);

        // A template may leave these to whoever makes pods of it.
        Containers(spec).ForEach(c => c["image"].InvalidIf(c["image"].Text.Trim() != c["image"].Text, "must not have leading or trailing whitespace"));
        spec["volumes"].Items.ForEach(volume => _ = volume.Count == 2 && volume["image"].IsSet && volume["image"]["reference"].Require());
        foreach (var source in spec["serviceAccountName"].IsSet ? [] : spec["volumes"].Items.SelectMany(volume => volume["projected"]["sources"].Items))
        {
            source["serviceAccountToken"].Forbid("must not be specified when serviceAccountName is not set");
        }
    }

    public static void Create(Place pod)
    {
        pod["spec"]["ephemeralContainers"].Forbid("cannot be set on create");
        pod["spec"]["nodeName"].Forbid("cannot be set until all schedulingGates have been cleared", pod["spec"]["schedulingGates"].IsSet);
    }

    public static void Template(Place template)
    {
        TemplateMetadata(template);
        Spec(template["spec"]);
        template["spec"]["ephemeralContainers"].Forbid("ephemeral containers not allowed in pod template");
    }

    public static void TemplateMetadata(Place template)
    {
        var annotations = template["metadata"]["annotations"].At(template["annotations"]);
        template["metadata"]["labels"].At(template["labels"]).Labels();
        annotations.Annotations();
        Annotations(annotations, template["spec"]);
    }

    private static void Annotations(Place annotations, Place spec)
    {
        if (annotations.IsSet)
        {
            var (mirror, cost) = (annotations.Key(PodStates.MirrorAnnotation), annotations.Key(WellKnownAnnotations.PodDeletionCost));
            mirror.InvalidIf(mirror.IsSet && spec["nodeName"].IsEmpty, "must set spec.nodeName if mirror pod annotation is set");
            cost.InvalidIf(cost.IsSet && (cost.Text is ['+', ..] or ['0', _, ..] || !int.TryParse(cost.Text, out _)), "must be a 32bit integer");
        }
    }

    private static void Spec(Place spec)
    {
        new ContainerValidation(spec, VolumeValidation.Volumes(spec["volumes"])).Validate();
        spec["restartPolicy"].OneOf("Always", "OnFailure", "Never");
        spec["activeDeadlineSeconds"].Between(1, int.MaxValue);
        spec.Each(["nodeName", "serviceAccountName", "priorityClassName", "runtimeClassName"], name => name.Check(NameRules.Dns1123Subdomain));
        spec["readinessGates"].Items.ForEach(gate => gate["conditionType"].Check(NameRules.QualifiedName));
        spec["resourceClaims"].RequireUnique("name");
        foreach (var claim in spec["resourceClaims"].Items)
        {
            var sources = claim.Given("resourceClaimName", "resourceClaimTemplateName");
            claim["name"].Require(NameRules.Dns1123Label);
            claim.InvalidIf(sources.Count > 1, "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified");
            claim.InvalidIf(sources.Count == 0, "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`");
            sources.ForEach(source => claim[source].Check(NameRules.Dns1123Subdomain));
        }

        HostNames(spec);
        Dns(spec);
        ResourceValidation.OfPod(spec);
        SchedulingValidation.Pod(spec);
        SecurityValidation.Pod(spec);
    }

    private static void HostNames(Place spec)
    {
        const int KernelsLongest = 64;
        spec.Each(["hostname", "subdomain"], name => name.Check(NameRules.Dns1123Label));
        if (spec["hostnameOverride"] is { IsSet: true } chosen)
        {
            Array.ForEach(["setHostnameAsFQDN", "hostNetwork"], rival => chosen.Forbid($"may not be specified when {rival} is true", spec[rival].IsTrue));
            chosen.MaxBytes(KernelsLongest);
            chosen.Check(NameRules.Dns1123Subdomain);
        }

        foreach (var alias in spec["hostAliases"].Items)
        {
            alias["ip"].Address();
            alias["hostnames"].Items.ForEach(name => name.Check(NameRules.Dns1123Subdomain));
        }
    }

    private static void Dns(Place spec)
    {
        var (config, isOwn) = (spec["dnsConfig"], spec["dnsPolicy"].Text == "None");
        spec["dnsPolicy"].OneOf("ClusterFirstWithHostNet", "ClusterFirst", "Default", "None");
        if (!config.IsSet)
        {
            config.RequiredIf(isOwn, "must provide `dnsConfig` when `dnsPolicy` is None");
            return;
        }

        var (servers, searches) = (config["nameservers"], config["searches"]);
        servers.RequiredIf(isOwn && servers.IsEmpty, "must provide at least one DNS nameserver when `dnsPolicy` is None");
        servers.InvalidIf(servers.Count > 3, "must not have more than 3 nameservers");
        servers.Items.ForEach(server => server.Address());
        searches.InvalidIf(searches.Count > 32, "must not have more than 32 search paths");
        searches.InvalidIf(string.Join(' ', searches.Texts).Length > 2048, "must not have more than 2048 characters (including spaces) in the search list");

        // Underscores and the root are allowed here (KEP-4427).
        searches.Items.ForEach(search => _ = search.Text == "." || search.With(search.Text.TrimEnd('.')).Check(Search));
        config["options"].Items.ForEach(option => option.RequiredIf(option["name"].IsEmpty, "must not be empty"));
    }

    private static string[] Search(string name) => name.Length > NameRules.SubdomainMaxLength ? [NameRules.MaxLength(NameRules.SubdomainMaxLength)]
        : SearchName().IsMatch(name) ? []
        : ["a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or '.', and must start and end with an alphanumeric character"
            + $" (e.g. 'example.com', regex used for validation is '{SearchFormat}')"];

    [GeneratedRegex("^" + SearchFormat + @"\z")]
    private static partial Regex SearchName();
}
