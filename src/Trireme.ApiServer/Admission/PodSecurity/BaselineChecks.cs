using Trireme.Api.Documents;

namespace Trireme.ApiServer.Admission.PodSecurity;

/// <summary>What level <c>baseline</c> forbids: the known ways out of a container.</summary>
/// <remarks>https://kubernetes.io/docs/concepts/security/pod-security-standards/#baseline. Each check yields what it forbids and where, or nothing.</remarks>
internal static class BaselineChecks
{
    private static readonly HashSet<string> s_capabilities = new(StringComparer.Ordinal)
    {
        "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT",
    };

    /// <summary>With the minor version since which each is allowed.</summary>
    private static readonly Dictionary<string, int> s_sysctls = new(StringComparer.Ordinal)
    {
        ["kernel.shm_rmid_forced"] = 0,
        ["net.ipv4.ip_local_port_range"] = 0,
        ["net.ipv4.ip_unprivileged_port_start"] = 0,
        ["net.ipv4.ping_group_range"] = 0,
        ["net.ipv4.tcp_syncookies"] = 0,
        ["net.ipv4.ip_local_reserved_ports"] = 27,
        ["net.ipv4.tcp_fin_timeout"] = 29,
        ["net.ipv4.tcp_keepalive_intvl"] = 29,
        ["net.ipv4.tcp_keepalive_probes"] = 29,
        ["net.ipv4.tcp_keepalive_time"] = 29,
        ["net.ipv4.tcp_rmem"] = 32,
        ["net.ipv4.tcp_wmem"] = 32,
    };

    private static readonly string[] s_hostNamespaces = ["hostNetwork", "hostPID", "hostIPC"];
    private static readonly string[] s_seLinuxTypes = ["", "container_t", "container_init_t", "container_kvm_t"];

    /// <summary>Everything that is forbidden here and, where <paramref name="isRestricted"/>, not more strictly by the next level.</summary>
    public static IEnumerable<string> Run(PodSecurityPod pod, bool isRestricted)
    {
        foreach (var finding in (IEnumerable<string?>)
        [
            AppArmor(pod), isRestricted && pod.Minor >= 22 ? null : Capabilities(pod), HostNamespaces(pod), isRestricted ? null : HostPaths(pod), HostPorts(pod),
            pod.Minor >= 34 ? ProbeHosts(pod) : null, Privileged(pod), pod.HasOwnUsers && !isRestricted ? null : ProcMount(pod), SeLinux(pod),
            pod.Minor < 19 ? SeccompAnnotations(pod) : isRestricted ? null : Seccomp(pod), Sysctls(pod), HostProcess(pod),
        ])
        {
            if (finding is not null)
            {
                yield return finding;
            }
        }
    }

    private static string? HostNamespaces(PodSecurityPod pod)
    {
        List<string> set = [.. s_hostNamespaces.Where(f => pod.Spec.GetBoolean(f) == true).Select(f => f + "=true")];
        return set.Count == 0 ? null : $"host namespaces ({string.Join(", ", set)})";
    }

    private static string? Privileged(PodSecurityPod pod) =>
        pod.Where(c => PodSecurityPod.ContextOf(c).GetBoolean("privileged") == true) is { Count: > 0 } bad
            ? $"privileged ({PodSecurityPod.Name(bad)} must not set securityContext.privileged=true)"
            : null;

    private static string? Capabilities(PodSecurityPod pod)
    {
        var forbidden = new SortedSet<string>(StringComparer.Ordinal);
        var bad = pod.Where(c =>
        {
            List<string> added = [.. (PodSecurityPod.ContextOf(c).GetObject("capabilities")?.GetArray("add")?.Strings ?? []).Where(a => !s_capabilities.Contains(a))];
            forbidden.UnionWith(added);
            return added.Count > 0;
        });
        return bad.Count == 0
            ? null
            : $"non-default capabilities ({PodSecurityPod.Name(bad)} must not include {PodSecurityPod.Quote(forbidden)} in securityContext.capabilities.add)";
    }

    private static string? HostPaths(PodSecurityPod pod)
    {
        List<string> bad = [.. pod.Volumes.Where(v => v["hostPath"] is not null).Select(v => v.GetString("name") ?? "")];
        return bad.Count == 0 ? null : $"hostPath volumes ({PodSecurityPod.Name(bad, "volume")})";
    }

    private static string? HostPorts(PodSecurityPod pod)
    {
        var ports = new SortedSet<long>();
        var bad = pod.Where(c =>
        {
            List<long> used = [.. (c.GetArray("ports")?.Objects ?? []).Select(p => p.GetInt64("hostPort") ?? 0).Where(p => p != 0)];
            ports.UnionWith(used);
            return used.Count > 0;
        });
        return bad.Count == 0 ? null : $"hostPort ({PodSecurityPod.Name(bad)} {(bad.Count == 1 ? "uses" : "use")} hostPort{(ports.Count == 1 ? "" : "s")} {string.Join(", ", ports)})";
    }

    /// <summary>A probe of another host makes the kubelet ask on the pod's behalf (KEP-4559).</summary>
    private static string? ProbeHosts(PodSecurityPod pod)
    {
        var bad = pod.Where(c => ((ApiNode?[])[c["livenessProbe"], c["readinessProbe"], c["startupProbe"], c.Find("lifecycle", "postStart"), c.Find("lifecycle", "preStop")])
            .Any(h => ((ApiNode?[])[h?.Find("httpGet", "host"), h?.Find("tcpSocket", "host")]).Any(host => host?.AsString() is { Length: > 0 })));
        return bad.Count == 0 ? null : $"probe or lifecycle host ({PodSecurityPod.Name(bad)} must not set host in probes and lifecycle handlers)";
    }

    private static string? AppArmor(PodSecurityPod pod)
    {
        const string Prefix = "container.apparmor.security.beta.kubernetes.io/";
        List<string> bad =
        [
            .. pod.Annotations.Where(a => a.Key.StartsWith(Prefix, StringComparison.Ordinal)
                    && a.Value.AsString() is { } profile && profile is not ("" or "runtime/default") && !profile.StartsWith("localhost/", StringComparison.Ordinal))
                .Select(a => $"{a.Key}=\"{a.Value.AsString()}\""),
            .. pod.Containers.Select(PodSecurityPod.ContextOf).Prepend(pod.Context)
                .Select(c => c.GetObject("appArmorProfile")?.GetString("type")).Where(t => t is not (null or "" or "RuntimeDefault" or "Localhost")).Select(t => $"appArmorProfile.type=\"{t}\""),
        ];
        return bad.Count == 0 ? null : $"forbidden AppArmor profile{(bad.Count == 1 ? "" : "s")} ({string.Join(", ", bad)})";
    }

    private static string? SeLinux(PodSecurityPod pod)
    {
        List<string> bad = [];
        foreach (var options in pod.Containers.Select(PodSecurityPod.ContextOf).Prepend(pod.Context).Select(c => c.GetObject("seLinuxOptions")).OfType<ApiObject>())
        {
            if (options.GetString("type") is { } type && !s_seLinuxTypes.Contains(type) && (type != "container_engine_t" || pod.Minor < 31))
            {
                bad.Add($"type \"{type}\"");
            }

            foreach (var field in (string[])["user", "role"])
            {
                if (options.GetString(field) is { Length: > 0 } value)
                {
                    bad.Add($"{field} \"{value}\"");
                }
            }
        }

        return bad.Count == 0 ? null : $"seLinuxOptions (forbidden: {string.Join("; ", bad.Distinct(StringComparer.Ordinal))})";
    }

    private static string? ProcMount(PodSecurityPod pod) =>
        pod.Where(c => PodSecurityPod.ContextOf(c).GetString("procMount") is { } mount and not ("" or "Default")) is { Count: > 0 } bad
            ? $"procMount ({PodSecurityPod.Name(bad)} must not set securityContext.procMount to anything but \"Default\")"
            : null;

    private static string? Seccomp(PodSecurityPod pod)
    {
        static bool IsUnconfined(ApiObject context) => context.GetObject("seccompProfile")?.GetString("type") == "Unconfined";
        var bad = pod.Where(c => IsUnconfined(PodSecurityPod.ContextOf(c)));
        return IsUnconfined(pod.Context) ? "seccompProfile (pod must not set securityContext.seccompProfile.type to \"Unconfined\")"
            : bad.Count > 0 ? $"seccompProfile ({PodSecurityPod.Name(bad)} must not set securityContext.seccompProfile.type to \"Unconfined\")"
            : null;
    }

    /// <summary>How a profile was chosen before there was a field for it.</summary>
    private static string? SeccompAnnotations(PodSecurityPod pod)
    {
        var keys = pod.Containers.Select(c => "container.seccomp.security.alpha.kubernetes.io/" + c.GetString("name")).Append("seccomp.security.alpha.kubernetes.io/pod");
        List<string> bad =
        [
            .. keys.Distinct().Order(StringComparer.Ordinal).Select(key => (Key: key, Profile: pod.Annotations.GetString(key)))
                .Where(a => a.Profile is not (null or "runtime/default" or "docker/default") && !a.Profile.StartsWith("localhost/", StringComparison.Ordinal))
                .Select(a => $"{a.Key}=\"{a.Profile}\""),
        ];
        return bad.Count == 0 ? null : $"seccompProfile (forbidden annotation{(bad.Count == 1 ? "" : "s")} {string.Join(", ", bad)})";
    }

    private static string? Sysctls(PodSecurityPod pod)
    {
        List<string> bad = [.. (pod.Context.GetArray("sysctls")?.Objects ?? []).Select(s => s.GetString("name") ?? "").Where(n => !s_sysctls.TryGetValue(n, out var since) || since > pod.Minor)];
        return bad.Count == 0 ? null : $"forbidden sysctls ({string.Join(", ", bad)})";
    }

    private static string? HostProcess(PodSecurityPod pod)
    {
        static bool IsHostProcess(ApiObject context) => context.GetObject("windowsOptions")?.GetBoolean("hostProcess") == true;
        var bad = pod.Where(c => IsHostProcess(PodSecurityPod.ContextOf(c)));
        return IsHostProcess(pod.Context) ? "hostProcess (pod must not set securityContext.windowsOptions.hostProcess=true)"
            : bad.Count > 0 ? $"hostProcess ({PodSecurityPod.Name(bad)} must not set securityContext.windowsOptions.hostProcess=true)"
            : null;
    }
}
