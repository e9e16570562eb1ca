using System.Text.RegularExpressions;
using Trireme.Api.Documents;

namespace Trireme.Api.Validation;

/// <summary>Security contexts, and what a pod shares with its machine.</summary>
internal static partial class SecurityValidation
{
    public const string AppArmorPrefix = "container.apparmor.security.beta.kubernetes.io/";
    private const string SysctlFormat = @"([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?";
    private const string NotOnWindows = "cannot be set for a windows pod";

    public static void Pod(Place spec)
    {
        var context = spec["securityContext"];
        Common(context, spec);
        context["supplementalGroups"].Items.ForEach(Id);
        context.Each(["fsGroupChangePolicy", "supplementalGroupsPolicy"], policy => policy.OneOfSchema());
        context["seLinuxChangePolicy"].OneOf("Recursive");
        context["shareProcessNamespace"].With(true).InvalidIf(spec["shareProcessNamespace"].IsTrue && spec["hostPID"].IsTrue, "ShareProcessNamespace and HostPID cannot both be enabled");

        // Which of them a pod may have is the node's decision.
        context["sysctls"].RequireUnique("name");
        foreach (var name in context["sysctls"].Items.Select(sysctl => sysctl["name"]).Where(name => name.Require()))
        {
            name.InvalidIf(name.Text.Length > 253 || !SysctlName().IsMatch(name.Text), $"must have at most 253 characters and match regex ^{SysctlFormat}$");
            name.InvalidIf(spec["hostNetwork"].IsTrue && name.Text.Split('.', '/')[0] == "net", "may not be specified when 'hostNetwork' is true");
            name.InvalidIf(spec["hostIPC"].IsTrue && SysctlOfIpc().IsMatch(name.Text), "may not be specified when 'hostIPC' is true");
        }

        if (spec["hostUsers"].IsFalse)
        {
            foreach (var (field, named) in new[] { ("hostNetwork", "hostNetwork"), ("hostPID", "HostPID"), ("hostIPC", "HostIPC") })
            {
                spec[named].ForbiddenIf(spec[field].IsTrue, "when `hostUsers` is false");
            }
        }

        if (spec["os"] is { IsSet: true } os && os["name"].Require() && os["name"].At(os).OneOf("linux", "windows") && os["name"].Text == "windows")
        {
            spec.Each(["hostUsers", "hostPID", "hostIPC", "shareProcessNamespace"], field => field.Forbid(NotOnWindows));
        }

        var onHost = PodValidation.Containers(spec).ConvertAll(container => HostProcess(container) ?? HostProcess(spec) ?? false);
        if (onHost.Contains(true))
        {
            spec.With("").InvalidIf(onHost.Contains(false), "If pod contains any hostProcess containers then all containers must be HostProcess containers");
            spec["hostNetwork"].InvalidIf(!spec["hostNetwork"].IsTrue, "hostNetwork must be true if pod contains any hostProcess containers");
        }

        static bool? HostProcess(Place owner) => owner.Value?.Find("securityContext", "windowsOptions", "hostProcess")?.AsBoolean();
    }

    public static void Container(Place context, Place pod)
    {
        if (!context.IsSet)
        {
            return;
        }

        Common(context, pod);
        context["procMount"].OneOfSchema();
        context["procMount"].InvalidIf(context["procMount"].Text == "Unmasked" && !pod["hostUsers"].IsFalse, "`hostUsers` must be false to use `Unmasked`");
        if (context["allowPrivilegeEscalation"].IsFalse)
        {
            context.InvalidIf(context["privileged"].IsTrue, "cannot set `allowPrivilegeEscalation` to false and `privileged` to true");
            context.InvalidIf(context["capabilities"]["add"].Texts.Contains("CAP_SYS_ADMIN"), "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN");
        }
    }

    private static void Common(Place context, Place pod)
    {
        var system = pod["os"]["name"].Text;
        context.Each(["runAsUser", "runAsGroup", "fsGroup"], Id);
        context.Each(["windowsOptions"], Windows);
        context["windowsOptions"].Forbid("windows options cannot be set for a linux pod", system == "linux");
        foreach (var name in system == "windows" && context.Value is ApiObject fields ? fields.Names : [])
        {
            context[name].Forbid(NotOnWindows, name is not ("windowsOptions" or "runAsNonRoot"));
        }

        foreach (var field in context.Given("seccompProfile", "appArmorProfile"))
        {
            var (type, file, what) = (context[field]["type"], context[field]["localhostProfile"], field == "seccompProfile" ? "seccomp" : "AppArmor");
            _ = type.Require($"type is required when {field} is set") && type.OneOfSchema();
            if (type.Text != "Localhost")
            {
                (what == "seccomp" ? context[field].At(file) : file).InvalidIf(file.IsSet, $"can only be set when {what} type is Localhost");
            }
            else if (file.Require($"must be set when {what} type is Localhost") && what == "seccomp")
            {
                file.RelativePath();
            }
            else
            {
                file.InvalidIf(file.Text.Trim() != file.Text, "must not be padded with whitespace");
            }
        }
    }

    private static void Id(Place id) => id.Between(0, int.MaxValue);

    private static void Windows(Place options)
    {
        const string Reserved = "\"/\\:;|=,+*?<>@[]";
        var user = options["runAsUserName"];
        options["gmsaCredentialSpecName"].CheckIfSet(NameRules.Dns1123Subdomain);
        options.Given("gmsaCredentialSpec", "runAsUserName").ForEach(field => options[field].InvalidIf(options[field].IsEmpty, field + " cannot be an empty string"));
        _ = user.InvalidIf(user.Text.Any(char.IsControl), "runAsUserName cannot contain control characters")
            && user.InvalidIf(user.Text.Count(c => c == '\\') > 1, "runAsUserName cannot contain more than one backslash")
            && user.InvalidIf(user.Text.Split('\\')[^1].Intersect(Reserved).Any(), "runAsUserName's User cannot contain the following characters: " + Reserved);
    }

    [GeneratedRegex("^" + SysctlFormat + @"\z")]
    private static partial Regex SysctlName();

    [GeneratedRegex("^(kernel[./](shm|msg|sem)|fs[./]mqueue[./])")]
    private static partial Regex SysctlOfIpc();
}
