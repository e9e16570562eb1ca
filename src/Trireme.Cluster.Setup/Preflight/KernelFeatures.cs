using System.Net.Sockets;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Preflight;

/// <summary>Something that a node needs of its kernel, and how to try it.</summary>
/// <param name="Options">The kernel's build options.</param>
/// <param name="Effect">What fails without it.</param>
/// <param name="Script">Input for <c>nft</c>, or for <c>ip</c> if <see cref="IsLink"/>.</param>
public sealed record KernelFeature(string Options, string Effect, string Script)
{
    public bool IsLink { get; init; }

    /// <summary>Whether a node is still usable and safe without it.</summary>
    public bool IsOptional { get; init; }
}

/// <summary>Loads each kind of rule and device in a network namespace that vanishes with its process.</summary>
/// <remarks>KernelFeatureTests compares these rules with those of a running node.</remarks>
public static class KernelFeatures
{
    public const string Check = "kernel";

    private const string Services = "Services cannot work";

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    public static IEnumerable<KernelFeature> Of(MachineConfig config)
    {
        yield return new("VETH, BRIDGE", "pods get no network", "link add type veth\nlink add type bridge")
        {
            IsLink = true,
            IsOptional = !config.Runs(BuiltIn.PodNetwork),
        };
        yield return new("NF_TABLES_INET, NFT_CT", Services, Rules("inet", "ct state new notrack"));
        foreach (var family in config.PodRanges.Families.Union([config.AdvertiseAddress.AddressFamily]))
        {
            foreach (
                var feature in OfFamily(family).Where(f => f.Effect != Services || config.Runs(BuiltIn.ServiceProxy))
            )
            {
                yield return feature;
            }
        }

        KernelFeature[] optional =
        [
            new("NFT_FIB_INET", "network policies fail", Rules("inet", "fib saddr . iif oif missing drop")),
            new("NF_TABLES_BRIDGE", "pods can forge addresses", Rules("bridge", "ether type arp drop")),
            new("VXLAN", "tunnels need WireGuard", "link add type vxlan id 1 dstport 1") { IsLink = true },
        ];
        foreach (var feature in optional)
        {
            yield return feature with
            {
                IsOptional = true,
            };
        }

        if (config is { SpeaksVrrp: true, VirtualIP.AddressFamily: AddressFamily.InterNetwork })
        {
            const string Effect = "the virtual IP does not answer without a quorum";
            yield return new("NF_TABLES_ARP", Effect, Rules("arp", "arp operation request drop", "input"))
            {
                IsOptional = true,
            };
        }
    }

    /// <summary>Finds nothing where a program is missing, which the check of packages reports.</summary>
    internal static async Task<List<PreflightFinding>> FindMissingAsync(
        MachineConfig config,
        Func<string, string?> findProgram,
        CancellationToken cancellationToken
    )
    {
        if (
            !config.IsNode
            || !Environment.IsPrivilegedProcess
            || (findProgram("unshare"), findProgram("nft"), findProgram("ip")) is not ({ } unshare, { } nft, { } ip)
        )
        {
            return [];
        }

        if (await TryAsync(["--net", "true"], "") is { FirstErrorLine: { } obstacle })
        {
            return [new(Check, false, $"Cannot try the kernel's features: {obstacle}", [])];
        }

        List<PreflightFinding> findings = [];
        foreach (var group in Of(config).GroupBy(feature => feature.IsLink))
        {
            string[] command = group.Key ? ["--net", ip, "-batch", "-"] : ["--net", nft, "-f", "-"];

            // One process is enough where nothing is missing.
            var all = await TryAsync(command, string.Join('\n', group.Select(feature => feature.Script)));
            foreach (var feature in group.Where(_ => !all.Succeeded))
            {
                if (await TryAsync(command, feature.Script) is { FirstErrorLine: { } error })
                {
                    findings.Add(Finding(feature, error));
                }
            }
        }

        return findings;

        Task<ProcessResult> TryAsync(string[] command, string script) =>
            new ChildProcess(unshare, command, s_timeout) { Input = script + "\n" }.RunAsync(cancellationToken);
    }

    private static PreflightFinding Finding(KernelFeature feature, string error) =>
        new(
            Check,
            !feature.IsOptional,
            $"The kernel lacks {feature.Options}, so {feature.Effect} ({error.Split("Error: ")[^1]}). "
                + "Install its extra modules, or reboot if it was just updated",
            []
        );

    private static KernelFeature[] OfFamily(AddressFamily family)
    {
        var (ip, name) = (family.ForNft(), family.Name().ToUpperInvariant());
        var type = $"{family.Name().ToLowerInvariant()}_addr";
        var target = family == AddressFamily.InterNetwork ? "192.0.2.1" : "2001:db8::1";
        return
        [
            new($"NFT_NAT for {family.Name()}", Services, Rules(ip, $"dnat to {target}", "prerouting", "nat")),
            new($"NFT_MASQ for {family.Name()}", Services, Rules(ip, "masquerade fully-random", "postrouting", "nat")),
            new($"NFT_FIB_{name}", Services, Rules(ip, "fib daddr type local accept")),
            new("NFT_NUMGEN", Services, Rules(ip, "numgen random mod 2 == 0 accept")),
            new($"NFT_REJECT_{name}", Services, Rules(ip, "meta l4proto tcp reject with tcp reset", "input")),
            new(
                "NFT_CONNLIMIT",
                "etcd's ports cannot be protected",
                $"table {ip} t {{ set s {{ type {type}; size 1; flags dynamic; }}; }}\n"
                    + Rules(ip, $"add @s {{ {ip} saddr ct count over 1 }} drop", "input")
            ),
            new(
                "NFT_SOCKET or NFT_LIMIT",
                "node-local DNS is not used",
                Rules(ip, "socket wildcard 0 limit rate 1/minute accept")
            )
            {
                IsOptional = true,
            },
        ];
    }

    private static string Rules(string family, string rule, string hook = "prerouting", string type = "filter") =>
        $"table {family} t {{ chain {type}-{hook} {{ type {type} hook {hook} priority 0; {rule}; }}; }}";
}
