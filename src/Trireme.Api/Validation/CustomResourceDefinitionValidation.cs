using Trireme.Api.Documents;

namespace Trireme.Api.Validation;

/// <summary>CustomResourceDefinitions, but for their schemas: <see cref="SchemaValidation"/>.</summary>
internal static class CustomResourceDefinitionValidation
{
    private const string SimplePath = "must be a simple json path starting with .";
    private static readonly string[] s_parts = ["schema", "subresources", "additionalPrinterColumns", "selectableFields"];

    public static void Create(Place root) => root["metadata"].Each(["name", "generateName"], name =>
        name.InvalidIf(name.Text != $"{root["spec"]["names"]["plural"].Text}.{root["spec"]["group"].Text}", "must be spec.names.plural+\".\"+spec.group"));

    public static void Validate(Place root)
    {
        var (spec, names, group) = (root["spec"], root["spec"]["names"], root["spec"]["group"]);
        _ = group.Require(text => Joined(NameRules.Dns1123Subdomain(text))) && group.InvalidIf(!group.Text.Contains('.', StringComparison.Ordinal), "should be a domain with at least one dot");
        _ = spec["scope"].Require() && spec["scope"].OneOf("Cluster", "Namespaced");
        Array.ForEach(["plural", "singular"], field => names[field].Require(Label));
        Array.ForEach(["kind", "listKind"], field => names[field].Require(KindName));
        names.Each(["shortNames", "categories"], list => list.Items.ForEach(name => name.Check(Label)));
        names["listKind"].InvalidIf(!names["kind"].IsEmpty && !names["kind"].Differs(names["listKind"]), "kind and listKind may not be the same");
        spec["preserveUnknownFields"].InvalidIf(spec["preserveUnknownFields"].IsTrue, "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead");
        Versions(spec);
        Conversion(spec["conversion"]);
        Stored(root["status"]["storedVersions"], spec["versions"].Items);
    }

    public static void Update(Place root, Place old)
    {
        var isEstablished = StatusValidation.Holds(old, "Established");
        root["spec"].Keep(old["spec"], isEstablished ? ["group", "scope"] : ["group"]);
        root["spec"]["names"].Keep(old["spec"]["names"], isEstablished ? ["plural", "kind"] : ["plural"]);
    }

    public static IReadOnlyList<string> KindName(string kind) => [.. Label(kind.ToLowerInvariant()).Select(why => "may have mixed case, but should otherwise match: " + why)];

    private static string[] Label(string name) => Joined(NameRules.Dns1035Label(name));

    private static string[] Joined(IReadOnlyList<string> problems) => problems.Count == 0 ? [] : [string.Join(',', problems)];

    private static void Versions(Place spec)
    {
        // Kubernetes names what all versions have in common by the fields of its first API.
        var versions = spec["versions"].Items;
        var common = Array.FindAll(s_parts, part => !versions.Exists(version => version[part].Differs(versions[0][part])));
        foreach (var (index, version) in versions.Index())
        {
            var (schema, warning) = (version["schema"]["openAPIV3Schema"], version["deprecationWarning"]);
            version["name"].Check(Label);
            _ = index > 0 || version["name"].IsEmpty || version["name"].At(spec["version"]).Check(Label);
            warning.InvalidIf(warning.IsSet && !version["deprecated"].IsTrue, "can only be set for deprecated versions");
            schema.Require();
            Part("schema").Each(["openAPIV3Schema"], SchemaValidation.Validate);
            Part("subresources").Each(["scale"], Scale);
            Part("additionalPrinterColumns").Items.ForEach(Column);
            Selectable(Part("selectableFields"), schema);

            Place Part(string name) => !common.Contains(name) ? version[name] : index > 0 ? version.With(null) : version[name].At(spec[name == "schema" ? "validation" : name]);
        }

        var (isRepeated, stored) = (spec["versions"].Repeated(version => version["name"].Text).Count > 0, versions.Count(version => version["storage"].IsTrue));
        if (isRepeated || stored != 1)
        {
            var shown = spec["versions"] with { Value = spec["versions"].IsSet ? new ApiArray(versions.Select(version => version.Without(common).Value!)) : null };
            shown.InvalidIf(isRepeated, "must contain unique version names");
            shown.InvalidIf(stored != 1, "must have exactly one version marked as storage version");
        }
    }

    private static void Stored(Place stored, List<Place> versions)
    {
        // Of a storage version without a name that has been said, and the rest would only follow from it.
        var isNamed = !versions.Exists(version => version["storage"].IsTrue && version["name"].IsEmpty);
        if (isNamed && stored.InvalidIf(stored.IsEmpty, "must have at least one stored version"))
        {
            foreach (var name in versions.Where(version => version["storage"].IsTrue).Select(version => version["name"].Text).Except(stored.Texts))
            {
                stored.InvalidIf(true, "must have the storage version " + name);
            }

            foreach (var gone in stored.Items.ExceptBy(versions.Select(version => version["name"].Text), name => name.Text))
            {
                gone.InvalidIf(true, $"missing from spec.versions; {gone.Text} was previously a storage version, and must remain in spec.versions until a storage migration"
                    + $" ensures no data remains persisted in {gone.Text} and removes {gone.Text} from status.storedVersions");
            }
        }
    }

    private static void Conversion(Place conversion)
    {
        var (strategy, webhook) = (conversion["strategy"], conversion["webhook"]);
        var (client, versions) = (webhook["clientConfig"].At(conversion["webhookClientConfig"]), webhook.At(conversion)["conversionReviewVersions"]);
        _ = strategy.Require() && strategy.OneOf("None", "Webhook");
        if (strategy.Text != "Webhook")
        {
            Array.ForEach([client, versions], field => field.ForbiddenIf(!field.IsEmpty, "should not be set when strategy is not set to Webhook"));
            return;
        }

        if (client.Require("required when strategy is set to Webhook"))
        {
            WebhookValidation.Client(client);
        }

        if (versions.Require())
        {
            WebhookValidation.ReviewVersions(versions);
        }
    }

    private static void Scale(Place scale)
    {
        _ = scale["specReplicasPath"].Require() && Under(scale["specReplicasPath"], ".spec");
        _ = scale["statusReplicasPath"].Require() && Under(scale["statusReplicasPath"], ".status");
        _ = scale["labelSelectorPath"].IsEmpty || Under(scale["labelSelectorPath"], ".spec", ".status");

        static bool Under(Place path, params string[] roots) => path.InvalidIf(path.Text[0] != '.', SimplePath) && path.InvalidIf(
            !roots.Any(root => path.Text.StartsWith(root + ".", StringComparison.Ordinal)), $"should be a json path under {(roots.Length > 1 ? "either " : "")}{string.Join(" or ", roots)}");
    }

    private static void Column(Place column)
    {
        const string Types = "boolean,date,integer,number,string";
        const string Formats = "byte,date,date-time,double,float,int32,int64,password";
        column["name"].Require();
        _ = column["type"].Require("must be one of " + Types) && column["type"].InvalidIf(!Types.Split(',').Contains(column["type"].Text), "must be one of " + Types);
        column["format"].CheckIfSet(format => Formats.Split(',').Contains(format) ? [] : ["must be one of " + Formats]);
        column["jsonPath"].At(column["JSONPath"]).Require(path => path[0] == '.' ? [] : [SimplePath]);
    }

    private static void Selectable(Place fields, Place schema)
    {
        fields.RequireUnique("jsonPath");
        fields.MaxItems(8);
        fields.Items.ForEach(field => field["jsonPath"].Require(path =>
            path.Split('.').Skip(1).Aggregate(schema.Value, (owner, name) => owner?.Find("properties", name) ?? owner?["additionalProperties"]) switch
            {
                _ when path[0] != '.' => ["is an invalid path: expected [ or . but got: " + path.Split('.')[0]],
                null => ["is an invalid path: does not refer to a valid field"],
                _ when path.StartsWith(".metadata.", StringComparison.Ordinal) => ["must not point to fields in metadata"],
                var found when found["type"]?.AsString() is "string" or "boolean" or "integer" => [],
                _ => ["must point to a field of type string, boolean or integer. Enum string fields and strings with formats are allowed."],
            }));
    }
}
