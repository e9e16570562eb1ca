namespace Trireme.Api.Validation;

/// <summary>StorageVersionMigrations: what is to be rewritten, and that an end is one.</summary>
internal static class MigrationValidation
{
    public static void Validate(Place root)
    {
        var (resource, group) = (root["spec"]["resource"]["resource"], root["spec"]["resource"]["group"]);
        _ = resource.Require("resource is required to be set") && resource.Check(NameRules.Dns1035Label);
        _ = group.IsEmpty || group.Check(NameRules.Dns1123Subdomain);
    }

    public static void Status(Place root, Place old)
    {
        var (conditions, version) = (root["status"]["conditions"], root["status"]["resourceVersion"]);
        version.InvalidIf(!old["status"]["resourceVersion"].IsEmpty && version.Differs(old["status"]["resourceVersion"]), Checks.Immutable);
        conditions.RequireUnique("type");
        conditions.InvalidIf(StatusValidation.Holds(root, "Succeeded") && StatusValidation.Holds(root, "Failed"), "Both success and failed conditions cannot be true at the same time");
        foreach (var (type, word) in new[] { ("Succeeded", "Success"), ("Failed", "Failed") })
        {
            conditions.InvalidIf(StatusValidation.Holds(old, type) && !StatusValidation.Holds(root, type), $"{word} condition cannot be set to false once it is true");
        }
    }
}
