using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>What is valid but probably not meant, or on its way out (KEP-1693).</summary>
public sealed class ObjectWarnings
{
    private const string NoSelector = "a null labelSelector results in matching no pod";

    private static readonly Dictionary<string, string> s_volumes = new()
    {
        ["gitRepo"] = "v1.11, and disabled by default in v1.33+",
        ["photonPersistentDisk"] = "v1.11, non-functional in v1.16+",
        ["scaleIO"] = "v1.16, non-functional in v1.22+",
        ["flocker"] = "v1.22, non-functional in v1.25+",
        ["storageos"] = "v1.22, non-functional in v1.25+",
        ["quobyte"] = "v1.22, non-functional in v1.25+",
        ["glusterfs"] = "v1.25, non-functional in v1.26+",
        ["cephfs"] = "v1.28, non-functional in v1.31+",
        ["rbd"] = "v1.28, non-functional in v1.31+",
    };

    private static readonly Dictionary<string, string> s_nodeLabels = new()
    {
        ["beta.kubernetes.io/arch"] = "deprecated since v1.14; use \"kubernetes.io/arch\" instead",
        ["beta.kubernetes.io/os"] = "deprecated since v1.14; use \"kubernetes.io/os\" instead",
        ["beta.kubernetes.io/instance-type"] = "deprecated since v1.17; use \"node.kubernetes.io/instance-type\" instead",
        ["failure-domain.beta.kubernetes.io/region"] = "deprecated since v1.17; use \"topology.kubernetes.io/region\" instead",
        ["failure-domain.beta.kubernetes.io/zone"] = $"deprecated since v1.17; use \"{WellKnownLabels.Zone}\" instead",
        ["node-role.kubernetes.io/master"] = $"use \"{WellKnownLabels.ControlPlane}\" instead",
    };

    private readonly Action<string> _warn;

    private ObjectWarnings(Action<string> warn) => _warn = warn;

    /// <summary>Tells <paramref name="warn"/> of each, for a valid object that is new or replaces <paramref name="old"/>.</summary>
    public static void Report(ApiDocument document, ApiDocument? old, ResourceDefinition resource, Action<string> warn)
    {
        var (warnings, root) = (new ObjectWarnings(warn), ObjectValidator.Root(document, resource));
        if (resource.IsCustom)
        {
            foreach (var name in document.Metadata.Finalizers.Except(old?.Metadata.Finalizers ?? []).Where(name => !MetadataValidation.IsQualifiedFinalizer(name)))
            {
                var form = name.Contains('.', StringComparison.Ordinal) ? " including a path (/)" : "";
                warn($"metadata.finalizers: \"{name}\": prefer a domain-qualified finalizer name{form} to avoid accidental conflicts with other finalizer writers");
            }
        }
        else if (old is null || (resource.Kind != "Pod" && (!resource.TracksGeneration || old.Metadata.Generation != document.Metadata.Generation)))
        {
            warnings.BuiltIn(resource.Kind, root, root["spec"], isNew: old is null);
        }
    }

    private void BuiltIn(string kind, Place root, Place spec, bool isNew)
    {
        if (isNew && kind is "Pod" or "Deployment" or "ReplicaSet" or "ReplicationController" or "Job" or "CronJob" && NameRules.Dns1123Label(root["metadata"]["name"].Text) is [_, ..] why)
        {
            var use = kind == "Pod" ? "the Pod's hostname" : "Pod names and hostnames";
            _warn($"metadata.name: this is used in {use}, which can result in surprising behavior; a DNS label is recommended: [{string.Join(' ', why)}]");
        }

        switch (kind)
        {
            case "Pod" or "PodTemplate" or "CronJob" or "Deployment" or "ReplicaSet" or "ReplicationController" or "Job" or "DaemonSet" or "StatefulSet":
                Pod(kind == "Pod" ? root : (kind == "PodTemplate" ? root : kind == "CronJob" ? spec["jobTemplate"]["spec"] : spec)["template"]);
                Say(spec["revisionHistoryLimit"].Number < 0, spec["revisionHistoryLimit"], "a negative value retains all historical revisions; a value >= 0 is recommended");
                spec["volumeClaimTemplates"].Items.ForEach(claim => Bytes(claim["spec"]["resources"]));
                break;
            case "Service":
                Service(spec);
                break;
            case "PersistentVolumeClaim":
                Bytes(spec["resources"]);
                break;
            case "PersistentVolume" when spec["persistentVolumeReclaimPolicy"] is var policy:
                Say(policy.Text == "Recycle", policy, "The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.");
                Volume(spec);
                break;
            case "EndpointSlice":
                Say(root["addressType"].Text == "FQDN", spec["addressType"], "FQDN endpoints are deprecated");
                break;
            case "Node":
                Say(spec["externalID"].IsSet, spec["externalID"], "this field is deprecated, and is unused by Kubernetes");
                break;
            case "Ingress" when isNew && root["metadata"]["annotations"][WellKnownAnnotations.IngressClass].IsSet && !spec["ingressClassName"].IsSet:
                _warn("annotation \"kubernetes.io/ingress.class\" is deprecated, please use 'spec.ingressClassName' instead");
                break;
            case "CSIDriver" when spec["tokenRequests"].IsSet && !spec["serviceAccountTokenInSecrets"].IsSet && !spec.Version.Lacks("CSIServiceAccountTokenSecrets"):
                _warn("spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to prevent possible logging of tokens in volume attributes");
                break;
            case "CustomResourceDefinition":
                spec["versions"].Items.SelectMany(version => SchemaValidation.All(version["schema"]["openAPIV3Schema"])).Select(schema => schema["format"].Text)
                    .Where(format => format.Length > 0 && !StringFormats.IsKnown(format)).ToList().ForEach(format => _warn($"unrecognized format \"{format}\""));
                break;
        }
    }

    private void Say(bool isSo, Place place, string text)
    {
        if (isSo)
        {
            _warn($"{place.Path}: {text}");
        }
    }

    private void Service(Place spec)
    {
        var (isHeadless, isName) = (spec["clusterIP"].Text == "None", spec["type"].Text == "ExternalName");
        (bool IsSo, string Text)[] all =
        [
            (isHeadless && spec["loadBalancerIP"].IsSet, "loadBalancerIP is ignored for headless services"),
            (isHeadless && spec["externalIPs"].IsSet, "externalIPs is ignored for headless services"),
            (isHeadless && spec["sessionAffinity"].Text != "None", "SessionAffinity is ignored for headless services"),
            (spec["externalIPs"].IsSet, "externalIPs is deprecated and may no longer be implemented in some clusters"),
            (isName && spec["externalIPs"].IsSet, "externalIPs is ignored when spec.type is \"ExternalName\""),
            (!isName && spec["externalName"].IsSet, "externalName is ignored when spec.type is not \"ExternalName\""),
            (spec["trafficDistribution"].Text == "PreferClose" && !spec.Version.Lacks("PreferSameTrafficDistribution"),
                "trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\""),
        ];
        Array.ForEach(Array.FindAll(all, warning => warning.IsSo), warning => _warn("spec." + warning.Text));
    }

    private void Pod(Place pod)
    {
        var spec = pod["spec"];
        var containers = PodValidation.Containers(spec);
        foreach (var (label, _) in spec["nodeSelector"].Entries)
        {
            Say(s_nodeLabels.TryGetValue(label.Text, out var advice), label, advice!);
        }

        foreach (var (key, _) in pod["metadata"]["annotations"].Entries)
        {
            Say(key.Text.Contains("seccomp.security.alpha.kubernetes.io/", StringComparison.Ordinal), key, "non-functional in v1.27+; use the \"seccompProfile\" field instead");
            Say(key.Text.StartsWith(SecurityValidation.AppArmorPrefix, StringComparison.Ordinal), key, "deprecated since v1.30; use the \"appArmorProfile\" field instead");
        }

        spec["topologySpreadConstraints"].Items.ForEach(Selection);
        spec["volumes"].Items.ForEach(Volume);
        spec["hostAliases"].Repeated(alias => alias["ip"].Text).ForEach(alias => Say(true, alias["ip"], $"duplicate ip {alias["ip"].Shown}"));
        spec["imagePullSecrets"].Repeated(secret => secret["name"].Text).ForEach(secret => Say(true, secret["name"], $"duplicate name {secret["name"].Shown}"));
        spec["imagePullSecrets"].Items.ForEach(secret => Say(secret["name"].IsEmpty, secret["name"], "invalid empty name \"\""));
        foreach (var container in containers)
        {
            Bytes(container["resources"]);
            container["env"].Repeated(variable => variable["name"].Text).ForEach(variable => Say(
                !variable["value"].Text.Contains($"$({variable["name"].Text})", StringComparison.Ordinal),
                variable,
                $"hides previous definition of {variable["name"].Shown}, which may be dropped when using apply"));
        }

        Ports([.. containers.SelectMany(container => container["ports"].Items)]);
        Say(spec["terminationGracePeriodSeconds"].Number < 0, spec["terminationGracePeriodSeconds"], "must be >= 0; negative values are invalid and will be treated as 1");
        SchedulingValidation.PodTerms(spec["affinity"]).ToList().ForEach(Selection);
    }

    private void Selection(Place term) => Say(!term["labelSelector"].IsSet, term["labelSelector"], NoSelector);

    private void Volume(Place volume)
    {
        foreach (var (kind, _) in volume.Value?.AsObject() ?? [])
        {
            if (s_volumes.TryGetValue(kind, out var since))
            {
                Say(true, volume[kind == "storageos" ? "storageOS" : kind], "deprecated in " + since);
            }

            foreach (var file in kind is "secret" or "configMap" ? volume[kind]["items"].Repeated(file => file["path"].Text).Take(8) : [])
            {
                var source = kind == "secret" ? $"Secret {volume[kind]["secretName"].Shown}" : $"ConfigMap {volume[kind]["name"].Shown}";
                _warn($"volume {volume["name"].Shown} ({source}): overlapping paths: {file["path"].Shown} with {file["path"].Shown}");
            }
        }
    }

    private void Bytes(Place resources)
    {
        foreach (var (name, amount) in resources["limits"].Entries.Concat(resources["requests"].Entries))
        {
            if (name.Text is "memory" or "ephemeral-storage" or "storage" && !decimal.IsInteger(amount.Amount ?? 0))
            {
                Say(true, amount, $"fractional byte value {amount.Shown} is invalid, must be an integer");
            }
        }
    }

    private void Ports(List<Place> ports)
    {
        foreach (var port in ports.Where(port => port["hostIP"].IsSet && !port["hostPort"].IsSet))
        {
            var fields = port.Shown.AsObject()!.Select(field => $"{field.Key}:{((ApiScalar)field.Value).Text}");
            Say(true, port, $"hostIP set without hostPort: {{{string.Join(' ', fields)}}}");
        }

        // Each with all before it; an answer has room for far fewer warnings than these.
        var alike = ports.Count < 2 ? [] : ports.GroupBy(port => (port["containerPort"].Number, port["protocol"].Text));
        foreach (var (first, port) in alike.SelectMany(same => same.SelectMany((port, index) => same.Take(index).Select(first => (first, port)))).Take(1000))
        {
            var isSameHostPort = !port["hostPort"].Differs(first["hostPort"]);
            var how = isSameHostPort && !port["hostIP"].Differs(first["hostIP"]) ? "duplicate"
                : !port["hostPort"].IsSet || !first["hostPort"].IsSet ? "overlapping"
                : isSameHostPort && port["hostIP"].IsSet != first["hostIP"].IsSet ? "dangerously ambiguous"
                : null;
            Say(how is not null, port, $"{how} port definition with {first.Path}");
        }

        foreach (var (first, port) in Twins(port => port["name"].Text))
        {
            Say(port["name"].IsSet, port, $"duplicate port name {port["name"].Shown} with {first.Path}, services and probes that select ports by name will use {first.Path}");
        }

        IEnumerable<(Place, Place)> Twins(Func<Place, string> key) => ports.Count < 2 ? [] : ports.GroupBy(key).SelectMany(same => same.Skip(1).Select(port => (same.First(), port)));
    }
}
