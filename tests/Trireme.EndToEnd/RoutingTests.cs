using System.Text.RegularExpressions;
using Trireme.EndToEnd.Checks;

namespace Trireme.EndToEnd;

/// <summary>The virtual address and a load balancer's by BGP. The witness's machine is the router, and the clients' too.</summary>
[Collection<OwnLabs>]
public class RoutingTests
{
    private const string Router = "witness-1";
    private const string Pool = "198.51.100.10";

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(2);
    private static readonly string[] s_servers = ["server-1", "server-2"];

    [Fact]
    public async Task A_router_leads_to_the_servers_that_are_well_and_a_damaged_witness_heals()
    {
        await using var lab = await OwnLab.UpAsync("e2e-routed", "--servers", "2", "--witness");
        var address = new Uri(await lab.KubectlAsync("config", "view", "--minify", "-o", "jsonpath={.clusters[0].cluster.server}")).Host;
        await lab.KubectlAsync("-n", "kube-system", "patch", "configmap", "trireme-load-balancer", "-p", $$$"""{"data":{"addresses":"{{{Pool}}}"}}""");
        await lab.KubectlAsync("-n", "kube-system", "expose", "deployment", "coredns", "--name=names", "--type=LoadBalancer", "--port=53");

        await PodsReachEachOtherAcrossTheRouterAsync(lab);

        // All are off for the new setting, and the witness does not come back whole.
        await Task.WhenAll(s_servers.Append(Router).Select(machine => lab.LabAsync("poweroff", machine)));
        await File.WriteAllBytesAsync(lab.PathOn(Router, "etcd/member/snap/db"), [.. Enumerable.Repeat((byte)0x55, 1 << 16)]);
        Array.ForEach(s_servers, server => lab.Set(server, "virtualIPMode", "routed"));
        Array.ForEach(s_servers, server => lab.Set(server, "bgpPeers", $"{lab.AddressOf(Router)}=64513"));
        await Task.WhenAll(s_servers.Append(Router).Select(machine => lab.LabAsync("poweron", machine)));

        // All machines share the processors: BFD is given more patience than a router would need.
        var config = lab.PathOn(Router, "../bird.conf");
        await File.WriteAllTextAsync(config, $$"""
            protocol device {}
            protocol bfd { interface "eth0" { interval 600 ms; }; }
            protocol kernel { merge paths; ipv4 { export all; }; }
            template bgp server { local as 64513; bfd; error wait time 1, 2; ipv4 { import all; export none; }; }
            {{string.Concat(s_servers.Select(server => $"protocol bgp from server {{ neighbor {lab.AddressOf(server)} as 64512; }}\n"))}}
            """);
        (await lab.ExecAsync(Router, "/usr/sbin/bird", "-c", config, "-s", config + ".ctl")).Succeeded("bird");
        await ApiIsAtAsync(s_servers);
        await ServiceIsAtAsync(s_servers);
        await lab.AwaitAsync(voters: 3, servers: 2);
        Assert.NotEmpty(Directory.GetDirectories(lab.PathOn(Router, "former")));

        await lab.LabAsync("stop", "server-1", "supervisor");
        await ApiIsAtAsync("server-2");
        await lab.LabAsync("cont", "server-1", "supervisor");
        await ApiIsAtAsync(s_servers);

        // It dies without a word, and BGP alone would wait for four minutes.
        await lab.LabAsync("cut", "server-2");
        await ApiIsAtAsync("server-1");
        await ServiceIsAtAsync("server-1");

        // A static route keeps the lost server, as one that is never withdrawn would.
        const string Stale = "198.51.100.11";
        var (alive, lost) = (lab.AddressOf("server-1"), lab.AddressOf("server-2"));
        (await lab.ExecAsync(Router, "ip", "route", "add", Stale, "nexthop", "via", alive, "nexthop", "via", lost)).Succeeded("ip route add");
        await Violation.IsFoundAsync($"via {lost}", () => LeadsToAsync(Stale, ["server-1"], TimeSpan.Zero, "true"));

        Task ApiIsAtAsync(params string[] servers) => LeadsToAsync(
            address, servers, s_timeout, "kubectl", "--kubeconfig", lab.Kubeconfig, "--request-timeout=3s", "annotate", "namespace", "default", $"by={string.Join(',', servers)}", "--overwrite");

        Task ServiceIsAtAsync(params string[] servers) => LeadsToAsync(Pool, servers, s_timeout, "timeout", "1", "bash", "-c", $"< /dev/tcp/{Pool}/53");

        Task LeadsToAsync(string target, string[] servers, TimeSpan within, params string[] use) => LabFixture.EventuallyAsync($"{target} is at {string.Join(" and ", servers)}", within, async () =>
        {
            var route = (await lab.ExecAsync(Router, "ip", "route", "show", target)).Output;
            if (!Regex.Matches(route, @"via (\S+)").Select(m => m.Groups[1].Value).Order().SequenceEqual(servers.Select(lab.AddressOf)))
            {
                return (false, route);
            }

            var used = await lab.ExecAsync(Router, use);
            return (used.ExitCode == 0, used.ToString());
        });
    }

    /// <summary>Until their next start the servers share no link: each reaches the other through the router, which refuses packets for pods.</summary>
    private static async Task PodsReachEachOtherAcrossTheRouterAsync(OwnLab lab)
    {
        var router = lab.AddressOf(Router);
        var pod = await lab.KubectlAsync("get", "pods", "-n", "kube-system", "--field-selector=status.phase=Running", "-o", "jsonpath={range .items[*]}{.spec.nodeName} {.status.podIP},{end}");
        var (there, target) = pod.Split(',')[0].Split(' ') is [var node, var address] ? (node, address) : throw new InvalidOperationException($"no pod runs: {pod}");
        var here = s_servers.Single(s => s != there);
        await RunAsync(Router, "echo 1 > /proc/sys/net/ipv4/ip_forward; for c in all eth0; do echo 0 > /proc/sys/net/ipv4/conf/$c/send_redirects; done");
        await Task.WhenAll(s_servers.Select(server => RunAsync(server, $"""
            echo 1 > /proc/sys/net/ipv4/conf/eth0/promote_secondaries
            ip address add {lab.AddressOf(server)}/32 dev eth0
            ip route add {lab.AddressOf(s_servers.Single(s => s != server))} via {router}
            ip route add {router[..router.LastIndexOf('.')]}.0/24 dev eth0 metric 1 src {lab.AddressOf(server)}
            ip address del {lab.AddressOf(server)}/24 dev eth0
            """)));

        // A proxy looks at its link every 15 seconds, and when it starts.
        await lab.LabAsync("kill", here, "proxy");

        // From the machine, and from each of its pods.
        var ping = $"ping -c 1 -W 1 -s 1300 {target}";
        await LabFixture.EventuallyAsync($"{here} and its pods reach {target} through a tunnel", TimeSpan.FromMinutes(2), async () =>
        {
            var tried = await lab.ExecAsync(
                here, "sh", "-ec", $"ip route get {target} | grep 'dev trireme-'; {ping}; for pod in $(find /run/netns -name 'cni-*'); do nsenter --net=$pod {ping}; done");
            return (tried.ExitCode == 0, tried.ToString());
        });

        async Task RunAsync(string machine, string script) => (await lab.ExecAsync(machine, "sh", "-ec", script)).Succeeded(script);
    }
}
