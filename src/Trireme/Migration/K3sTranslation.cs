using System.CommandLine;
using System.Globalization;
using System.Text;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Cluster;
using Trireme.Primitives;

namespace Trireme.Migration;

/// <summary>Turns the options of k3s into a file for <c>--config</c>, and names those that it leaves out.</summary>
internal sealed class K3sTranslation
{
    private static readonly string[] s_serverOptions = """
        cluster- service- tls-san etcd- datastore- disable kube-apiserver- kube-controller- kube-scheduler-
        flannel-backend secrets-encryption write-kubeconfig advertise-address agent-token embedded-registry
        """.Split(' ', '\n');

    private static readonly Dictionary<string, string> s_parts = new()
    {
        ["traefik"] = "ingress",
        ["servicelb"] = "load-balancer",
        ["coredns"] = "dns",
    };

    // The components' flags that are settings here.
    private static readonly Dictionary<string, string> s_flagSettings = new()
    {
        ["kubelet max-pods"] = "maxPods",
        ["kubelet pod-max-pids"] = "podMaxPIDs",
        ["apiserver runtime-config"] = "runtimeConfig",
        ["apiserver feature-gates"] = "featureGates",
        ["etcd quota-backend-bytes"] = "etcdQuota",
    };

    private readonly K3sConfig _k3s;
    private readonly Command _root;
    private readonly Dictionary<string, string> _settings = [];
    private readonly List<string> _omissions = [];

    /// <param name="k3s">The options, which the translation uses up.</param>
    /// <param name="root">The command tree, whose parsers judge the components' flags.</param>
    public K3sTranslation(K3sConfig k3s, Command root)
    {
        (_k3s, _root) = (k3s, root);
        _omissions.AddRange(k3s.Unreadable);
        var given = k3s.Keys;

        // The file does not say whether it is for a server or an agent, but only servers know these.
        if (k3s.Keys.Any(IsServerOption))
        {
            _settings["role"] = "server";
        }

        TranslateNode();
        TranslateNetwork();
        TranslateDatastore();
        TranslateSnapshots();
        TranslateFlags("kube-apiserver-arg", "apiserver", "apiServerArgs");
        TranslateFlags("kube-controller-manager-arg", "controller-manager", "controllerManagerArgs");
        TranslateFlags("kube-scheduler-arg", "scheduler", "schedulerArgs");
        TranslateFlags("kubelet-arg", "kubelet", "kubeletArgs");
        TranslateFlags("kube-proxy-arg", "proxy", "proxyArgs");
        TranslateFlags("etcd-arg", "etcd", "etcdArgs");
        IsRecognized = given.Count > k3s.Keys.Count || given.Any(key => K3sAdvice.For(key) is not null);
        foreach (var key in k3s.Keys)
        {
            Omit(key, K3sAdvice.For(key) ?? K3sAdvice.Default);
        }

        var combined = MachineConfig.ParseWishes(null, "").WithValues(_settings);
        _omissions.AddRange(combined.Contradictions().Select(problem => $"edit the result: {problem}"));
    }

    /// <summary>Whether any key is a known option of k3s.</summary>
    public bool IsRecognized { get; }

    /// <summary>What was not translated, and what to do instead. It has names, and no values.</summary>
    public IReadOnlyList<string> Omissions => _omissions;

    public string ToYaml()
    {
        var root = new ApiObject { { "apiVersion", MachineConfig.ApiVersion }, { "kind", MachineConfig.Kind } };
        foreach (var setting in ClusterSetting.All)
        {
            root.SetOrRemove(setting.Key, _settings.GetValueOrDefault(setting.Key));
        }

        var text = new StringBuilder("# Translated from k3s, for --config of init and join.\n");
        text.Append(YamlDocuments.ToYaml(root)).Append(_omissions.Count > 0 ? "\n# Not translated:\n" : "");
        return text.AppendJoin("", _omissions.Select(line => $"# - {TerminalText.Escape(line)}\n")).ToString();
    }

    private static bool IsServerOption(string key) =>
        key is not ("disable-default-registry-endpoint" or "disable-apiserver-lb" or "cluster-secret")
        && s_serverOptions.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal));

    // Only schedules with equal gaps are an interval.
    private static string? IntervalOf(string cron)
    {
        return cron.Split(' ', StringSplitOptions.RemoveEmptyEntries) switch
        {
            ["@hourly"] => "1h",
            ["@daily" or "@midnight"] => "24h",
            ["@every", var duration] => duration,
            [['*', '/', .. var step], "*", "*", "*", "*"] when Divides(step, 60) => $"{step}m",
            [var minute, "*", "*", "*", "*"] when IsNumber(minute) => "1h",
            [var minute, ['*', '/', .. var step], "*", "*", "*"] when IsNumber(minute) && Divides(step, 24) =>
                $"{step}h",
            [var minute, var hour, "*", "*", "*"] when IsNumber(minute) && IsNumber(hour) => "24h",
            _ => null,
        };

        static bool IsNumber(string text) => text.All(char.IsAsciiDigit);

        static bool Divides(string text, int whole) =>
            int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var step)
            && step > 0
            && whole % step == 0;
    }

    private void TranslateNode()
    {
        Set("node-name", "name", _k3s.Take("node-name")?.ToLowerInvariant());
        var addresses = _k3s.TakeList("node-ip");
        var advertised = _k3s.Take("advertise-address");
        Set(
            addresses.Count > 0 ? "node-ip" : "advertise-address",
            "advertiseAddress",
            addresses.FirstOrDefault(advertised)
        );
        Set("node-ip", "secondAddress", addresses.ElementAtOrDefault(1));
        if (advertised is not null && addresses is [var first, ..] && first != advertised)
        {
            Omit("advertise-address", "a machine has one advertiseAddress, which was taken from node-ip");
        }

        const string Zone = WellKnownLabels.Zone + "=";
        var labels = _k3s.TakeList("node-label").ToLookup(label => label.StartsWith(Zone, StringComparison.Ordinal));
        Set("node-label", "zone", labels[true].LastOrDefault()?[Zone.Length..]);
        AddFlag("node-label", "kubelet", "kubeletArgs", "node-labels", string.Join(',', labels[false]));

        var taints = _k3s.TakeList("node-taint");
        var isReserved = taints.RemoveAll(taint =>
            taint.Split('=', ':') is [WellKnownLabels.ControlPlane, .., "NoSchedule"]
        );
        Set("node-taint", "role", isReserved > 0 ? "server" : null);
        Set("node-taint", "schedulable", isReserved > 0 ? "false" : null);
        AddFlag("node-taint", "kubelet", "kubeletArgs", "register-with-taints", string.Join(',', taints));
        AddFlag("resolv-conf", "kubelet", "kubeletArgs", "resolv-conf", _k3s.Take("resolv-conf"));
        if (_k3s.Keys.Contains("embedded-registry"))
        {
            Set("embedded-registry", "imageMirror", _k3s.TakeSwitch("embedded-registry") ? "true" : "false");
        }
    }

    private void TranslateNetwork()
    {
        Set("cluster-cidr", "podCIDR", string.Join(',', _k3s.TakeList("cluster-cidr")));
        Set("service-cidr", "serviceCIDR", string.Join(',', _k3s.TakeList("service-cidr")));
        Set("cluster-domain", "clusterDomain", _k3s.Take("cluster-domain"));
        const string Ports = "service-node-port-range";
        AddFlag(Ports, "apiserver", "apiServerArgs", Ports, _k3s.Take(Ports));

        var disabled = new List<string>();
        foreach (var name in _k3s.TakeList("disable"))
        {
            if (s_parts.TryGetValue(name, out var part))
            {
                disabled.Add(part);
            }
            else
            {
                Omit($"disable {Printable(name)}", "Trireme has no such part to switch off");
            }
        }

        var lacksPolicies = _k3s.TakeSwitch("disable-network-policy");
        var backend = _k3s.Take("flannel-backend");
        disabled.AddRange(_k3s.TakeSwitch("disable-kube-proxy") ? ["service-proxy"] : []);
        disabled.AddRange(lacksPolicies || backend == "none" ? ["network-policy"] : []);
        disabled.AddRange(backend == "none" ? ["pod-network"] : []);
        Set("disable", MachineConfig.DisableKey, string.Join(',', disabled.Distinct()));
        if (backend == "none" && !lacksPolicies)
        {
            Omit("network policies", "Trireme enforces them only on its own pod network: use one that enforces them");
        }

        var isEncrypted = backend is "wireguard-native" or "wireguard" or "ipsec";
        Set("flannel-backend", "overlay", isEncrypted || backend == "vxlan" ? "always" : null);
        if (isEncrypted)
        {
            Omit("flannel-backend", "tunnels are encrypted only if all machines have wireguard-tools installed");
        }
        else if (backend is not (null or "none" or "vxlan" or "host-gw"))
        {
            Omit("flannel-backend", "see the setting overlay");
        }
    }

    private void TranslateDatastore()
    {
        if (_k3s.Take("datastore-endpoint") is not { } endpoint)
        {
            return;
        }

        if (!endpoint.StartsWith("http", StringComparison.Ordinal))
        {
            Omit("datastore-endpoint", "Trireme runs its own etcd, and uses no SQL database");
        }
        else if (Set("datastore-endpoint", "etcdServers", endpoint))
        {
            Set("datastore-cafile", "etcdCAFile", _k3s.Take("datastore-cafile"));
            Set("datastore-certfile", "etcdCertFile", _k3s.Take("datastore-certfile"));
            Set("datastore-keyfile", "etcdKeyFile", _k3s.Take("datastore-keyfile"));
            Omit("the data in etcd", "'trireme init' needs an empty etcd, so change etcdServers if k3s still uses it");
        }
    }

    private void TranslateSnapshots()
    {
        const string Schedule = "etcd-snapshot-schedule-cron";
        var cron = _k3s.Take(Schedule);
        var interval = _k3s.TakeSwitch("etcd-disable-snapshots") ? "0" : IntervalOf(cron ?? "");
        Set(Schedule, "snapshotInterval", interval);
        if (cron is not null && interval is null)
        {
            Omit(Schedule, "set snapshotInterval, as snapshots have an interval and no schedule");
        }

        Set("etcd-snapshot-retention", "snapshotKeep", _k3s.Take("etcd-snapshot-retention"));
        var usesS3 = _k3s.TakeSwitch("etcd-s3");
        if (!usesS3 || _k3s.Take("etcd-s3-bucket") is not { } bucket)
        {
            if (usesS3)
            {
                Omit("etcd-s3", "set snapshotTarget, as the files name no bucket");
            }

            Set("etcd-snapshot-dir", "snapshotTarget", _k3s.Take("etcd-snapshot-dir"));
            return;
        }

        var scheme = _k3s.TakeSwitch("etcd-s3-insecure") ? Uri.UriSchemeHttp : Uri.UriSchemeHttps;
        var (host, region) = (_k3s.Take("etcd-s3-endpoint"), _k3s.Take("etcd-s3-region"));
        string?[] parameters =
        [
            host is null or "s3.amazonaws.com" ? null : $"endpoint={scheme}://{host.Split("://")[^1]}",
            region is null ? null : $"region={region}",
            _k3s.Take("etcd-s3-bucket-lookup-type") == "dns" ? "addressing=virtual" : null,
        ];
        var folder = $"s3://{bucket}/{_k3s.Take("etcd-s3-folder")?.Trim('/')}".TrimEnd('/');
        var target = $"{folder}?{string.Join('&', parameters.OfType<string>())}".TrimEnd('?');
        if (target.Contains('@', StringComparison.Ordinal))
        {
            Omit("etcd-s3", "set snapshotTarget, without a user or password");
            return;
        }

        Set("etcd-s3", "snapshotTarget", target);
    }

    private void TranslateFlags(string option, string component, string key)
    {
        // k3s does not split these at commas, and takes a name alone as true.
        foreach (var parts in _k3s.TakeAll(option).Select(flag => flag.TrimStart('-').Split('=', 2)))
        {
            var (name, value) = (parts[0], parts.ElementAtOrDefault(1) ?? "true");
            var label = $"{option} {Printable(name.TrimEnd('+', '-'))}";
            if (name is [.., '+' or '-'] || value.Length == 0)
            {
                Omit(label, $"give its whole value in {key}");
            }
            else if (s_flagSettings.TryGetValue($"{component} {name}", out var setting))
            {
                Set(label, setting, value);
            }
            else if ((component, name) is ("kubelet", "kube-reserved"))
            {
                TranslateReservation(label, value);
            }
            else
            {
                AddFlag(label, component, key, name, value);
            }
        }
    }

    private void TranslateReservation(string label, string value)
    {
        foreach (var parts in value.Split(',', StringSplitOptions.TrimEntries).Select(entry => entry.Split('=', 2)))
        {
            var key = parts[0] switch
            {
                "cpu" => "reservedCPU",
                "memory" => "reservedMemory",
                "pid" => "reservedPIDs",
                _ => null,
            };
            if (key is null || parts.Length < 2)
            {
                Omit($"{label} {Printable(parts[0])}", K3sAdvice.Default);
                continue;
            }

            Set(label, key, parts[1]);
        }
    }

    private void AddFlag(string label, string component, string key, string name, string? value)
    {
        if (string.IsNullOrEmpty(value))
        {
            return;
        }

        // etcd is not a subcommand. Its setting has a list of the flags that it may get.
        var flag = $"--{name}={value}";
        var isParsed =
            component == "etcd" || _root.Parse([component, flag]).Errors.Count <= _root.Parse([component]).Errors.Count;
        if (isParsed && !flag.Any(char.IsWhiteSpace) && IsValid(key, flag))
        {
            _settings[key] = $"{_settings.GetValueOrDefault(key)} {flag}".TrimStart();
            return;
        }

        Omit(label, K3sAdvice.For(name) ?? $"Trireme sets this flag itself, or its {component} does not take it");
    }

    private bool Set(string label, string key, string? value)
    {
        if (string.IsNullOrEmpty(value))
        {
            return false;
        }

        if (!IsValid(key, value))
        {
            Omit(label, $"its value is not valid for {key}");
            return false;
        }

        _settings[key] = value;
        return true;
    }

    private void Omit(string label, string advice) => _omissions.Add($"{label}: {advice}");

    private static string Printable(string name) => K3sConfig.IsName(name) ? name : MachineConfig.Hidden;

    private static bool IsValid(string key, string value)
    {
        try
        {
            _ = MachineConfig.Normalize(key, value);
            return true;
        }
        catch (ConfigurationException)
        {
            return false; // its message quotes the value, which may be a password
        }
    }
}
