using System.Net;
using System.Text.RegularExpressions;
using Trireme.Cluster;
using Trireme.Cluster.Preflight;

namespace Trireme.EndToEnd;

public partial class KernelFeatureTests(LabFixture lab)
{
    // The kernel's nf_tables core has these, whatever its configuration.
    private static readonly string[] s_builtIn =
    [
        "bitwise",
        "byteorder",
        "cmp",
        "counter",
        "dynset",
        "exthdr",
        "immediate",
        "lookup",
        "meta",
        "payload",
        "range",
        "rt",
    ];

    [Fact]
    public async Task Preflight_tries_every_kind_of_rule_that_a_node_loads()
    {
        await lab.KubectlAsync("get", "nodes");
        var config = new MachineConfig { Name = "a", AdvertiseAddress = IPAddress.Loopback };
        var script = string.Join(
            '\n',
            KernelFeatures.Of(config).Where(feature => !feature.IsLink).Select(feature => feature.Script)
        );

        var tried = await KindsAsync(
            "unshare",
            "--net",
            "sh",
            "-c",
            """echo "$0" | nft -f - && nft --debug=netlink list ruleset""",
            script
        );
        var used = await KindsAsync("nft", "--debug=netlink", "list", "ruleset");

        Assert.Contains("masq", used);
        Assert.Empty(used.Except(tried).Except(s_builtIn));

        static async Task<HashSet<string>> KindsAsync(params string[] command) =>
            [
                .. Expression()
                    .Matches(
                        await LabFixture.TriremeAsync([
                            "lab",
                            "exec",
                            "server-1",
                            "--name",
                            LabFixture.Name,
                            "--",
                            .. command,
                        ])
                    )
                    .Select(match => match.Groups[1].Value),
            ];
    }

    [GeneratedRegex(@"^ +\[ (\w+)", RegexOptions.Multiline)]
    private static partial Regex Expression();
}
