using System.IO.Enumeration;
using System.Text.RegularExpressions;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster;

/// <summary>Flags that the operator adds to a component's command line.</summary>
internal static partial class ExtraArguments
{
    // Identity, addresses, keys and data locations, and flags that have a setting of their own.
    private const string Managed = """
        help version *kubeconfig hostname-override node-ip *address port secure-port healthz-port *-dir store etcd-*
        tls-* *-ca-file *-cert-file *-key-file encryption-* kubelet-client-* kubelet-certificate-authority
        service-cluster-ip-range cluster-cidr cluster-domain allocate-node-cidrs node-cidr-mask-size* virtual-ip
        leader-elect leader-elect-resource-* container-runtime-endpoint cgroup-root authentication-config
        authorization-config audit-policy-file *-config-file runtime-config feature-gates max-pods pod-max-pids
        kube-reserved overlay node-local-dns conntrack-max reconcile-network
        """;

    // etcd has flags that destroy data, which no rollback restores. So it takes only those that are known to be safe.
    private const string EtcdTunables = """
        log-level metrics heartbeat-interval election-timeout snapshot-count max-snapshots max-wals max-request-bytes
        max-concurrent-streams backend-batch-* grpc-keepalive-* cipher-suites tls-min-version tls-max-version
        *warning-apply-duration *compaction-batch-limit
        """;

    public static string[] Split(string? text) =>
        text?.Split([' ', '\t', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries) ?? [];

    public static string NameOf(string flag) => flag.Split('=')[0];

    /// <exception cref="FormatException">A flag is malformed, or is not the operator's to set.</exception>
    public static string Checked(string component, string text)
    {
        foreach (var flag in Split(text))
        {
            if (!Flag().IsMatch(flag))
            {
                throw new FormatException("write each flag as --NAME=VALUE or --NAME, without spaces");
            }

            if (component == "etcd" && !Matches(EtcdTunables, flag))
            {
                throw new FormatException($"only these flags can be set: {string.Join(", ", Split(EtcdTunables))}");
            }

            if (component != "etcd" && Matches(Managed, flag))
            {
                throw new FormatException($"{NameOf(flag)} is managed by Trireme, or has a setting of its own");
            }
        }

        return text;
    }

    /// <summary>A command line with extra flags, which replace Trireme's own of the same name.</summary>
    public static List<string> Merge(IEnumerable<string> arguments, string[] extra)
    {
        // These add to Trireme's values: the zone label, the control plane taint and the issuer of existing tokens.
        string[] additive = ["--node-labels", "--register-with-taints", "--service-account-issuer"];
        var replaced = extra.Select(NameOf).Except(additive).ToHashSet();
        var merged = new List<string>();
        var isReplaced = false;
        foreach (var argument in arguments)
        {
            if (argument.StartsWith("--", StringComparison.Ordinal))
            {
                isReplaced = replaced.Contains(NameOf(argument));
            }

            if (!isReplaced)
            {
                merged.Add(argument);
            }
        }

        return [.. extra, .. merged];
    }

    /// <summary>The flags that another version accepts. During a rollback, others would stop its start.</summary>
    public static string[] KnownTo(string binary, string component, string[] extra)
    {
        if (extra.Length == 0)
        {
            return extra;
        }

        var child = new ChildProcess(binary, [component, "--help"], TimeSpan.FromSeconds(30));
        var help = child.RunAsync(CancellationToken.None).GetAwaiter().GetResult();
        var words = Split(help.Output.Replace(',', ' ')).ToHashSet();
        return help.Succeeded ? Array.FindAll(extra, flag => words.Contains(NameOf(flag))) : extra;
    }

    private static bool Matches(string patterns, string flag) =>
        Split(patterns).Any(pattern => FileSystemName.MatchesSimpleExpression("--" + pattern, NameOf(flag)));

    [GeneratedRegex(@"\A--[a-z][-a-z0-9]*(=\P{C}+)?\z")]
    private static partial Regex Flag();
}
