using System.Text.RegularExpressions;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>The sources of volumes, of pods and persistent ones.</summary>
internal static partial class VolumeValidation
{
    private const string Absolute = "must be an absolute path";

    // Of several the first counts, and the others are complained of.
    private static readonly string[] s_ofPods =
    [
        "emptyDir", "hostPath", "gitRepo", "gcePersistentDisk", "awsElasticBlockStore", "secret", "nfs", "iscsi", "glusterfs", "flocker", "persistentVolumeClaim", "rbd", "cinder",
        "cephfs", "quobyte", "downwardAPI", "fc", "flexVolume", "configMap", "azureFile", "vsphereVolume", "photonPersistentDisk", "portworxVolume", "azureDisk", "storageos",
        "projected", "scaleIO", "local", "csi", "ephemeral", "image",
    ];

    private static readonly string[] s_persistent = [.. s_ofPods[1..5].Union(["glusterfs", "flocker", "nfs", "rbd", "quobyte", "cephfs"]).Union(s_ofPods)];

    /// <returns>The valid ones by their names.</returns>
    public static Dictionary<string, Place> Volumes(Place volumes)
    {
        var valid = new Dictionary<string, Place>();
        foreach (var volume in volumes.Items)
        {
            var (before, name) = (volume.Errors.Count, volume["name"]);
            Source(volume, isPersistent: false);
            name.Require(NameRules.Dns1123Label);
            if (name.DuplicateIf(valid.ContainsKey(name.Text)) && volume.Errors.Count == before)
            {
                valid[name.Text] = volume;
            }
        }

        return valid;
    }

    /// <returns>The name of the source that counts.</returns>
    public static string? Source(Place volume, bool isPersistent)
    {
        var given = volume.Given(isPersistent ? s_persistent : s_ofPods);
        if (!volume.RequiredIf(given.Count == 0, "must specify a volume type"))
        {
            return null;
        }

        // Kubernetes takes a flexVolume beside an earlier source of a PersistentVolume, and checks both.
        if (isPersistent && given.IndexOf("flexVolume") > 0 && given.Remove("flexVolume"))
        {
            Source(volume.Without([.. given]), isPersistent);
        }

        // Kubernetes spells two of them thus.
        given[1..].ForEach(extra => volume[extra switch { "cephfs" => "cephFS", "downwardAPI" => "downwarAPI", _ => extra }].ForbiddenIf(true, "may not specify more than 1 volume type"));
        var (kind, source) = (given[0], volume[given[0]]);
        source = kind == "gcePersistentDisk" ? source.At(volume["persistentDisk"]) : source;
        foreach (var field in source.Schema?.Fields ?? [])
        {
            if (field is { Required: true, Schema.Kind: SchemaKind.String or SchemaKind.List, Name: not "registry" } && kind is not ("csi" or "projected"))
            {
                source[field.Name].Require();
            }
        }

        Mode(source["defaultMode"]);
        Specific(kind, source, isPersistent);
        return kind;
    }

    private static void Specific(string kind, Place source, bool isPersistent)
    {
        switch (kind)
        {
            case "emptyDir":
                source["sizeLimit"].ForbiddenIf(source["sizeLimit"].Amount < 0, "SizeLimit field must be a valid resource quantity");
                break;
            case "hostPath" or "local":
                source["path"].NoBacksteps();
                source["type"].OneOfSchema();
                break;
            case "secret" or "configMap" or "downwardAPI":
                _ = kind == "downwardAPI" || source[kind == "secret" ? "secretName" : "name"].Require();
                Files(kind, source);
                break;
            case "projected":
                Projected(source);
                break;
            case "nfs":
                source["path"].InvalidIf(!source["path"].Text.StartsWith('/'), Absolute);
                break;
            case "csi":
                source["driver"].DriverName();
                _ = !isPersistent || source["volumeHandle"].Require();
                foreach (var secret in source.Given("controllerPublishSecretRef", "controllerExpandSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef"))
                {
                    source[secret]["name"].Require(NameRules.Dns1123Subdomain);
                    _ = !isPersistent || source[secret]["namespace"].Require(NameRules.Dns1123Label);
                }

                break;
            case "ephemeral" when source["volumeClaimTemplate"].Require():
                source["volumeClaimTemplate"]["metadata"].TemplateMetadata();
                StorageValidation.Claim(source["volumeClaimTemplate"]["spec"]);
                break;
            default:
                OfVendor(kind, source, isPersistent);
                break;
        }
    }

    /// <summary>The kinds that CSI has replaced.</summary>
    private static void OfVendor(string kind, Place source, bool isPersistent)
    {
        source["partition"].Between(1, 255);
        source["directory"].RelativePath();
        source.Each(["endpointsNamespace", "volumeNamespace"], name => name.Check(NameRules.Dns1123Label));
        source.Each(["cachingMode", "kind", "pullPolicy"], choice => choice.OneOfSchema());
        if (kind is "cinder" or "storageos" or "iscsi" && source["secretRef"].IsSet && (isPersistent || kind != "iscsi"))
        {
            source["secretRef"].RequireAll(isPersistent && kind != "iscsi" ? ["name", "namespace"] : ["name"]);
        }

        switch (kind)
        {
            case "iscsi":
                source["lun"].Between(0, 255);
                source["secretRef"].RequiredIf(!source["secretRef"].IsSet && (source["chapAuthDiscovery"].IsTrue || source["chapAuthSession"].IsTrue));
                foreach (var name in new[] { source["iqn"], source["initiatorName"].At(source["initiatorname"]) }.Where(name => !name.IsEmpty))
                {
                    var hint = isPersistent || name.Text is ['i', 'q', 'n', ..] or ['e', 'u', 'i', ..] or ['n', 'a', 'a', ..] ? "" : " starting with iqn, eui, or naa";
                    name.InvalidIf(!IscsiName().IsMatch(name.Text), "must be valid format" + hint);
                }

                break;
            case "fc" when source["targetWWNs"] is var targets:
                targets.RequiredIf(targets.IsEmpty && source["wwids"].IsEmpty, "must specify either targetWWNs or wwids, but not both");
                targets.InvalidIf(targets.IsSet && source["wwids"].IsSet, "targetWWNs and wwids can not be specified simultaneously");
                _ = targets.IsSet && source["lun"].Require("lun is required if targetWWNs is specified") && source["lun"].Between(0, 255);
                break;
            case "flocker":
                source.RequiredIf(source.Count == 0, "one of datasetName and datasetUUID is required");
                source.With("resource").InvalidIf(source.Count > 1, "datasetName and datasetUUID can not be specified simultaneously");
                source["datasetName"].InvalidIf(source["datasetName"].Text.Contains('/', StringComparison.Ordinal), "must not contain '/'");
                break;
            case "quobyte" when source["registry"] is var registry:
                const string Pairs = "must be a host:port pair or multiple pairs separated by commas";
                _ = registry.Require(Pairs) && registry.InvalidIf(!registry.Text.Split(',').All(pair => pair.Contains(':', StringComparison.Ordinal)), Pairs);
                break;
            case "azureDisk":
                var form = source["kind"].Text == "Managed"
                    ? "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}"
                    : "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd";
                source["diskURI"].UnsupportedIf(!source["diskURI"].Text.StartsWith(form.Split('{')[0], StringComparison.Ordinal), form);
                break;
            case "scaleIO" or "storageos":
                _ = source["volumeName"].Require() && kind == "storageos" && source["volumeName"].Check(NameRules.Dns1123Label);
                break;
        }
    }

    private static void Projected(Place volume)
    {
        var paths = new HashSet<string>();
        foreach (var source in volume["sources"].Items)
        {
            source.ForbiddenIf(source.Count > 1, "may not specify more than 1 volume type per source");
            foreach (var kind in source.Given("secret", "configMap", "downwardAPI"))
            {
                _ = kind == "downwardAPI" || source[kind]["name"].Require();
                Files(kind, source[kind]);
                foreach (var file in source[kind]["items"].Items.Where(file => !file["path"].IsEmpty && !paths.Add(file["path"].Text)))
                {
                    volume.With(source[kind]["name"].Value ?? file["path"].Value).InvalidIf(true, "conflicting duplicate paths");
                }
            }

            if (source["serviceAccountToken"] is { IsSet: true } token)
            {
                token["expirationSeconds"].TokenLifetime();
                FilePath(token["path"].At(volume["path"]));
            }

            foreach (var kind in source.Given("clusterTrustBundle", "podCertificate"))
            {
                var files = kind == "podCertificate" ? PodCertificateValidation.Projection(source[kind]) : [TrustBundleValidation.Projection(source[kind])];
                foreach (var path in files)
                {
                    FilePath(path);
                    path.At(volume).InvalidIf(!paths.Add(path.Text), "conflicting duplicate paths");
                }
            }
        }
    }

    private static void Files(string kind, Place source)
    {
        foreach (var item in source["items"].Items)
        {
            var file = kind == "downwardAPI" ? item.At(source) : item;
            FilePath(file["path"]);
            Mode(file["mode"]);
            if (kind != "downwardAPI")
            {
                file["key"].Require();
            }
            else if (file.Given("fieldRef", "resourceFieldRef").Count is var count && file.RequiredIf(count == 0, "one of fieldRef and resourceFieldRef is required"))
            {
                file.With("resource").InvalidIf(count > 1, "fieldRef and resourceFieldRef can not be specified simultaneously");
                EnvironmentValidation.Downward(file, isFile: true);
            }
        }
    }

    private static void FilePath(Place path)
    {
        path.Require();
        path.RelativePath();
        path.InvalidIf(path.Text is ['.', '.', ..] and not [_, _, '/', ..], "must not start with '..'");
    }

    private static void Mode(Place mode) => mode.InvalidIf(mode.Number is < 0 or > 511, "must be a number between 0 and 0777 (octal), both inclusive");

    /// <summary>RFC 3720, 3.2.6.3, and RFC 3980.</summary>
    [GeneratedRegex(@"\A(iqn\.[0-9]{4}-[0-9]{2}\.[-.A-Za-z0-9]+:[^,;*&$|\s]+|eui\.[A-Za-z0-9]{16}|naa\.[A-Za-z0-9]{32})\z")]
    private static partial Regex IscsiName();
}
