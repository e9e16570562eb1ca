using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>Persistent volumes, their claims, and the kinds of storage.k8s.io.</summary>
internal static class StorageValidation
{
    public static void Claim(Place spec)
    {
        var size = Size(spec).At(spec["resources"].Key("storage"));
        Common(spec, "at least 1 access mode is required");
        spec["selector"].LabelSelector();
        _ = size.Require() && size.Positive();
        foreach (var source in spec.Given("dataSource", "dataSourceRef").Select(field => spec[field]))
        {
            source.RequireAll("name", "kind");
            source["namespace"].CheckIfSet(NameRules.Dns1123Label);
            _ = source["apiGroup"].IsEmpty
                ? source["kind"].At(source).InvalidIf(source["kind"].Text != "PersistentVolumeClaim", "must be 'PersistentVolumeClaim' when referencing the default apiGroup")
                : source["apiGroup"].Check(NameRules.Dns1123Subdomain);
        }

        spec.With(new ApiObject()).InvalidIf(spec["dataSource"].IsSet && spec["dataSourceRef"].IsSet && spec["dataSource"].Differs(spec["dataSourceRef"]), "must match dataSourceRef");
    }

    public static void UpdateClaim(Place claim, Place stored)
    {
        var (spec, old) = (claim["spec"].Without(), stored["spec"].Without());
        Size(spec).ForbiddenIf(
            (Size(spec).Amount ?? 0) is var size && size < Size(old).Amount && size <= (stored["status"]["capacity"]["storage"].Amount ?? 0), "field can not be less than status.capacity");

        // The old way to name a class may give way to the new one.
        var (named, before) = (claim["metadata"]["annotations"].Key(WellKnownAnnotations.StorageClass), stored["metadata"]["annotations"][WellKnownAnnotations.StorageClass]);
        named.InvalidIf(named.Differs(before) && (named.IsSet || before.Differs(spec["storageClassName"])), Checks.Immutable);

        // The binder sets the volume's name once; a retroactive default class may be set once.
        PodUpdateValidation.Undo(old, spec, [.. ((string[])["volumeName", "storageClassName"]).Where(once => !old[once].IsSet)]);
        if (stored["status"]["phase"].Text == "Bound")
        {
            PodUpdateValidation.Undo(spec["resources"]["requests"], old["resources"]["requests"], "storage");
            PodUpdateValidation.Undo(spec, old, "volumeAttributesClassName");
        }

        if (spec.Differs(old))
        {
            spec.Forbid("spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\n" + PrintedValue.Difference(old, spec));
        }
    }

    public static void Volume(Place volume)
    {
        var spec = volume["spec"];
        var (capacity, affinity, policy) = (spec["capacity"], spec["nodeAffinity"], spec["persistentVolumeReclaimPolicy"]);
        Common(spec, "");
        capacity.Require();
        capacity.UnsupportedIf(capacity.Count != 1 || !capacity["storage"].IsSet, "storage");
        foreach (var (_, amount) in capacity.Entries)
        {
            amount.With(new Quantity(amount.Text).LongValue).NotNegative("must be a valid resource quantity");
            amount.Positive();
        }

        policy.OneOfSchema();
        policy.ForbiddenIf(policy.Text == "Recycle" && spec["hostPath"]["path"].Text == "/", "may not be 'recycle' for a hostPath mount of '/'");
        _ = VolumeValidation.Source(spec, isPersistent: true) == "local" && affinity.Require("Local volume requires node affinity");
        if (affinity.IsSet && affinity["required"].Require("must specify required node constraints"))
        {
            SchedulingValidation.NodeSelector(affinity["required"]);
        }

        if (spec["volumeAttributesClassName"] is { IsSet: true } attributes)
        {
            attributes.Require("an empty string is disallowed");
            spec["csi"].Require("has to be specified when using volumeAttributesClassName");
        }
    }

    public static void UpdateVolume(Place volume, Place stored)
    {
        var (spec, old) = (volume["spec"].At(volume), stored["spec"]);
        var (source, before) = (Source(spec), Source(old));
        volume.Again(Volume);
        if (!before["csi"]["controllerExpandSecretRef"].IsSet)
        {
            PodUpdateValidation.Undo(source["csi"], before["csi"], "controllerExpandSecretRef");
        }

        if (source.Differs(before))
        {
            volume["spec"]["persistentvolumesource"].ForbiddenIf(true, "spec.persistentvolumesource is immutable after creation\n" + PrintedValue.Difference(before, source));
        }

        spec.Keep(old, "volumeMode");
        spec["nodeAffinity"].InvalidIf(old["nodeAffinity"].IsSet && spec["nodeAffinity"].Differs(old["nodeAffinity"]), Checks.Immutable + ", except for updating from beta label to GA");

        static Place Source(Place spec)
        {
            var schema = SchemaCatalog.Find("core.v1.PersistentVolumeSource")!;
            return new(spec.Without([.. spec.Schema!.Fields.Select(f => f.Name).Where(name => schema.Field(name) is null)]).Value, spec.Path, schema, spec.Errors, spec.Version);
        }
    }

    public static void StorageClass(Place root)
    {
        Provisioner(root["provisioner"]);
        _ = root["reclaimPolicy"].IsEmpty || root["reclaimPolicy"].OneOf("Delete", "Retain");
        root["volumeBindingMode"].OneOfSchema();
        root["allowedTopologies"].Repeated(term => term.Value!.ToString()).ForEach(term => term["matchLabelExpressions"].With("").DuplicateIf(true));
        foreach (var expressions in root["allowedTopologies"].Items.Select(term => term["matchLabelExpressions"]))
        {
            expressions.With("").DuplicateIf(expressions.IsEmpty);
            expressions.RequireUnique("key");
            foreach (var expression in expressions.Items)
            {
                expression["key"].Check(NameRules.QualifiedName);
                expression["values"].Require();
                expression["values"].RequireUnique();
            }
        }
    }

    public static void AttributesClass(Place root)
    {
        Provisioner(root["driverName"]);
        root["parameters"].Require("must contain at least one key/value pair");
    }

    public static void Attachment(Place root)
    {
        const string One = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
        var (spec, source) = (root["spec"], root["spec"]["source"]);
        spec["attacher"].DriverName();
        spec["nodeName"].Check(NameRules.Dns1123Subdomain);
        source["persistentVolumeName"].CheckIfSet(NameRules.Dns1123Subdomain);
        if (source.RequiredIf(source.Count == 0, One) && source.ForbiddenIf(source.Count > 1, One))
        {
            source.Each(["persistentVolumeName"], name => name.Require("must specify non empty persistentVolumeName"));
            source.Each(["inlineVolumeSpec"], inline => inline["csi"].Require("has to be specified in the context of inline volumes"));
        }
    }

    public static void Driver(Place root)
    {
        var spec = root["spec"];
        var (period, modes, tokens, inSecrets) = (spec["nodeAllocatableUpdatePeriodSeconds"], spec["volumeLifecycleModes"], spec["tokenRequests"], spec["serviceAccountTokenInSecrets"]);
        spec["fsGroupPolicy"].OneOf("File", "None", "ReadWriteOnceWithFSType");
        period.InvalidIf(period.Number < 10, "must be greater than or equal to 10 seconds");
        modes.Items.ForEach(mode => mode.At(modes).OneOf("Persistent", "Ephemeral"));
        tokens.RequireUnique("audience");
        tokens.Items.ForEach(token => token["expirationSeconds"].TokenLifetime());
        inSecrets.InvalidIf(inSecrets.IsSet && tokens.IsEmpty, "serviceAccountTokenInSecrets is set but no tokenRequests are specified");
    }

    public static void DriversOfNode(Place root)
    {
        root["spec"]["drivers"].RequireUnique("name");
        foreach (var driver in root["spec"]["drivers"].Items)
        {
            driver["name"].DriverName();
            driver["nodeID"].Require(id => id.Length > 256 ? ["must be 256 characters or less"] : []);
            driver["allocatable"]["count"].NotNegative();
            driver["topologyKeys"].Items.ForEach(key => key.At(driver).Require(NameRules.QualifiedName));
        }
    }

    /// <summary>Of a driver that stays only the number of its volumes may change.</summary>
    public static void UpdateDriversOfNode(Place root, Place stored)
    {
        var (drivers, before) = (root["spec"]["drivers"], stored["spec"]["drivers"].Items.ToLookup(driver => driver["name"].Text));
        string[] mutable = root.Version.Lacks("MutableCSINodeAllocatableCount") ? [] : ["allocatable"];
        foreach (var driver in drivers.Items)
        {
            driver.At(drivers).InvalidIf(before[driver["name"].Text].Any(old => driver.Without(mutable).Differs(old.Without(mutable))), Checks.Immutable);
        }
    }

    public static void Capacity(Place root)
    {
        root["nodeTopology"].LabelSelector();
        root["storageClassName"].Check(NameRules.Dns1123Subdomain);
        root["capacity"].NotNegative();
    }

    private static Place Size(Place spec) => spec["resources"]["requests"]["storage"];

    private static void Provisioner(Place name) => name.With(name.Text.ToLowerInvariant()).Require(NameRules.QualifiedName);

    private static void Common(Place spec, string withoutModes)
    {
        var modes = spec["accessModes"];
        modes.Require(withoutModes);
        var known = modes.Items.Where(mode => mode.At(modes).OneOfSchema()).Select(mode => mode.Text).ToHashSet();
        modes.ForbiddenIf(known.Count > 1 && known.Contains("ReadWriteOncePod"), "may not use ReadWriteOncePod with other access modes");
        spec["volumeMode"].OneOfSchema();
        spec.Each(["storageClassName", "volumeAttributesClassName"], name => _ = name.IsEmpty || name.Check(NameRules.Dns1123Subdomain));
    }
}
