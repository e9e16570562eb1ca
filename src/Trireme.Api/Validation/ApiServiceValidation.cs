namespace Trireme.Api.Validation;

/// <summary>APIServices: which server answers for a version of a group.</summary>
internal static class ApiServiceValidation
{
    public static void Validate(Place root)
    {
        var (spec, name) = (root["spec"], root["metadata"]["name"]);
        var (group, version, insecure, bundleBytes) = (spec["group"], spec["version"], spec["insecureSkipTLSVerify"], spec["caBundle"].Text.TrimEnd('=').Length * 3 / 4);
        name.InvalidIf(name.IsSet && name.Text != $"{version.Text}.{group.Text}", $"must be `spec.version+\".\"+spec.group`: \"{version.Text}.{group.Text}\"");
        group.CheckIfSet(NameRules.Dns1123Subdomain);
        _ = version.Text == "v1" || group.Require("only v1 may have an empty group and it better be legacy kube");
        version.Check(NameRules.Dns1035Label);
        foreach (var (priority, most) in new[] { (spec["groupPriorityMinimum"], 20000), (spec["versionPriority"], 1000) })
        {
            priority.InvalidIf(priority.Number < 1 || priority.Number > most, $"must be positive and less than {most}");
        }

        if (spec["service"].IsSet)
        {
            WebhookValidation.Service(spec["service"]);
            insecure.InvalidIf(insecure.IsTrue && bundleBytes > 0, "may not be true if caBundle is present");
        }
        else
        {
            spec["caBundle"].With($"{bundleBytes} bytes").InvalidIf(bundleBytes > 0, "local APIServices may not have a caBundle");
            insecure.InvalidIf(insecure.IsTrue, "local APIServices may not have insecureSkipTLSVerify");
        }
    }
}
