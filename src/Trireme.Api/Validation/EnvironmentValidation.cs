namespace Trireme.Api.Validation;

/// <summary>The variables of a container, and what they and files can be told of the pod.</summary>
internal static class EnvironmentValidation
{
    private const string OnlyOne = "may not have more than one field specified at a time";
    private const string ByteUnits = "1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei";
    private static readonly string[] s_inFiles = ["metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"];
    private static readonly string[] s_inVariables = [.. s_inFiles[2..], "spec.nodeName", "spec.serviceAccountName", "status.hostIP", "status.hostIPs", "status.podIP", "status.podIPs"];
    private static readonly string[] s_known = [.. s_inFiles, .. s_inVariables, "spec.restartPolicy", "spec.schedulerName", "status.phase"];

    public static void Validate(Place container, Dictionary<string, Place> volumes)
    {
        foreach (var variable in container["env"].Items)
        {
            variable["name"].Require(NameRules.EnvironmentVariable);
            if (variable["valueFrom"] is { IsSet: true } source)
            {
                _ = source.With("").InvalidIf(source.Count == 0, "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`")
                    && source.With("").InvalidIf(variable["value"].IsSet, "may not be specified when `value` is not empty") && source.With("").InvalidIf(source.Count > 1, OnlyOne);
                Source(source, volumes);
            }
        }

        foreach (var source in container["envFrom"].Items)
        {
            var given = source.Given("configMapRef", "secretRef");
            source["prefix"].CheckIfSet(NameRules.EnvironmentVariable);
            given.ForEach(field => source[field]["name"].Require(NameRules.Dns1123Subdomain));
            container["envFrom"].With("").InvalidIf(given.Count != 1, given.Count == 0 ? "must specify one of: `configMapRef` or `secretRef`" : OnlyOne);
        }
    }

    /// <summary>The <c>fieldRef</c> and <c>resourceFieldRef</c> of a variable or a file.</summary>
    public static void Downward(Place source, bool isFile)
    {
        if (source["fieldRef"] is { IsSet: true } reference && reference["fieldPath"] is var path && path.Require())
        {
            var parts = path.Text.EndsWith("']", StringComparison.Ordinal) && path.Text[..^2].Split("['", 2) is [_, _] split ? split : null;
            var problem = reference["apiVersion"].Text != "v1" ? "unsupported pod version: " + reference["apiVersion"].Text
                : parts is [not ("metadata.labels" or "metadata.annotations"), _] ? "field label does not support subscript: " + path.Text
                : parts is null && !s_known.Contains(path.Text) ? "field label not supported: " + path.Text : null;
            _ = problem is not null ? path.InvalidIf(true, "error converting fieldPath: " + problem)
                : parts is null ? path.OneOf(isFile ? s_inFiles : s_inVariables)
                : reference.With(parts[1]).Check(key => NameRules.QualifiedName(parts[0] == "metadata.labels" ? key : key.ToLowerInvariant()));
        }

        if (source["resourceFieldRef"] is { IsSet: true } amount)
        {
            var resource = amount["resource"];
            var name = resource.Text.Split('.', 2) is ["limits" or "requests", var rest] ? rest.StartsWith("hugepages-", StringComparison.Ordinal) ? "hugepages" : rest : "";
            if ((!isFile || amount["containerName"].Require()) && resource.Require()
                && (name == "hugepages" || resource.OneOf("limits.cpu", "limits.ephemeral-storage", "limits.memory", "requests.cpu", "requests.ephemeral-storage", "requests.memory")))
            {
                var units = name == "cpu" ? "1m and 1" : ByteUnits;
                resource.At(amount["divisor"]).InvalidIf(
                    amount["divisor"].Amount is not (null or 0) && !units.Split(',', ' ').Contains(amount["divisor"].Text),
                    $"only divisor's values {units} are supported with the {(name == "ephemeral-storage" ? "local ephemeral storage" : name)} resource");
            }
        }
    }

    private static void Source(Place source, Dictionary<string, Place> volumes)
    {
        Downward(source, isFile: false);
        foreach (var field in source.Given("configMapKeyRef", "secretKeyRef"))
        {
            source[field]["name"].Check(NameRules.Dns1123Subdomain);
            source[field]["key"].Require(NameRules.ConfigMapKey);
        }

        if (source["fileKeyRef"] is { IsSet: true } file)
        {
            var name = file["volumeName"];
            file["key"].Require(NameRules.EnvironmentVariable);
            name.Require(NameRules.Dns1123Label);
            _ = file["path"].Require() && file["path"].NoBacksteps();
            _ = name.NotFoundIf(!volumes.TryGetValue(name.Text, out var volume)) && name.InvalidIf(!volume["emptyDir"].IsSet, "referenced volume must be of type emptyDir");
        }
    }
}
