using Trireme.Api.Documents;

namespace Trireme.Api.Validation;

/// <summary>Rules of APIServices.</summary>
internal static class ApiServiceValidation
{
    private const string Insecure = "insecureSkipTLSVerify";

    private static readonly FieldPath s_spec = FieldPath.Of("spec");

    public static void Validate(ApiDocument registration, List<FieldError> errors)
    {
        var spec = registration.Spec ?? [];
        var (group, version) = (spec.GetString("group") ?? "", spec.GetString("version") ?? "");
        if (registration.Metadata.Name is { Length: > 0 } name && name != $"{version}.{group}")
        {
            errors.Add(FieldError.Invalid(FieldPath.Of("metadata", "name"), name, $"must be `spec.version+\".\"+spec.group`: \"{version}.{group}\""));
        }

        if (group.Length > 0)
        {
            MetadataValidation.Report(NameRules.Dns1123Subdomain(group), s_spec.Child("group"), group, errors);
        }
        else if (version != "v1")
        {
            errors.Add(FieldError.Required(s_spec.Child("group"), "only v1 may have an empty group and it better be legacy kube"));
        }

        MetadataValidation.Report(NameRules.Dns1035Label(version), s_spec.Child("version"), version, errors);
        Priority(spec, "groupPriorityMinimum", 20000, errors);
        Priority(spec, "versionPriority", 1000, errors);
        Backend(spec, errors);
    }

    private static void Priority(ApiObject spec, string field, int greatest, List<FieldError> errors)
    {
        if ((spec[field]?.AsInt64() ?? 0) is var priority && (priority < 1 || priority > greatest))
        {
            errors.Add(FieldError.Invalid(s_spec.Child(field), priority, $"must be positive and less than {greatest}"));
        }
    }

    private static void Backend(ApiObject spec, List<FieldError> errors)
    {
        var bundleBytes = (spec.GetString("caBundle") ?? "").TrimEnd('=').Length * 3 / 4;
        var service = spec.GetObject("service");
        if (service is not null)
        {
            var path = s_spec.Child("service");
            Checks.RequireString(service, "namespace", path, errors);
            Checks.RequireString(service, "name", path, errors);
            if (service["port"]?.AsInt64() is { } port && NameRules.PortNumber(port) is [var wrong])
            {
                errors.Add(FieldError.Invalid(path.Child("port"), port, $"port is not valid: {wrong}"));
            }
        }
        else if (bundleBytes > 0)
        {
            errors.Add(FieldError.Invalid(s_spec.Child("caBundle"), $"{bundleBytes} bytes", "local APIServices may not have a caBundle"));
        }

        if (spec.GetBoolean(Insecure) == true && (service is null || bundleBytes > 0))
        {
            errors.Add(FieldError.Invalid(s_spec.Child(Insecure), spec[Insecure], service is null ? $"local APIServices may not have {Insecure}" : "may not be true if caBundle is present"));
        }
    }
}
