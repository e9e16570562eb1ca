using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Trireme.EndToEnd.Pages;
using Trireme.TestKit;
using Trireme.TestKit.Containerd;

namespace Trireme.EndToEnd;

/// <summary>docs/guides/ip-families.md: a pod on one machine, and all ways to it from a pod on another and from outside.</summary>
[Collection<OwnLabs>]
public class IpFamilyTests
{
    private const string Image = "localhost/families:1";
    private const string Workload = $$$$"""
        {"apiVersion":"v1","kind":"List","items":[
          {"apiVersion":"v1","kind":"Service","metadata":{"name":"web"},"spec":{"type":"NodePort","ipFamilyPolicy":"PreferDualStack","selector":{"app":"web"},
            "ports":[{"port":80,"nodePort":30080}]}},
          {"apiVersion":"v1","kind":"Pod","metadata":{"name":"web","labels":{"app":"web"}},"spec":{"nodeName":"worker-1","containers":[{"name":"web","image":"{{{{Image}}}}",
            "args":["sh","-c","busybox mkdir /www; echo $IPS > /www/index.html; exec httpd -f -h /www"],"ports":[{"containerPort":80,"hostPort":8080}],
            "env":[{"name":"IPS","valueFrom":{"fieldRef":{"fieldPath":"status.podIPs"}} }],"readinessProbe":{"httpGet":{"port":80},"periodSeconds":1}}]}},
          {"apiVersion":"v1","kind":"Pod","metadata":{"name":"client"},"spec":{"nodeName":"server-1","containers":[{"name":"client","image":"{{{{Image}}}}","args":["sleep","1000"]}]}}]}
        """;

    [Theory]
    [InlineData("dual", new[] { AddressFamily.InterNetwork, AddressFamily.InterNetworkV6 })]
    [InlineData("ipv6", new[] { AddressFamily.InterNetworkV6 })]
    public async Task Pods_services_and_names_work_in_each_family(string kind, AddressFamily[] families)
    {
        var shape = PageCommand.Of("docs/guides/ip-families.md", "trireme up").With("dual", kind).Arguments[1..];
        await using var lab = await OwnLab.UpAsync("e2e-" + kind, [.. shape, "--servers", "1", "--workers", "1"]);
        using var directory = new TempDirectory();
        BusyboxImage.Write(directory["image.tar"], Image, "sh");
        await lab.LabAsync("load", directory["image.tar"]);
        await Shell.RunAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "create", "-f", "-"], input: Workload);
        await lab.KubectlAsync("wait", "pod/web", "pod/client", "--for=condition=Ready", "--timeout=120s");

        var items = JsonElement.Parse(await lab.KubectlAsync("get", "pod/web", "service/web", "-o", "json")).GetProperty("items");
        var pod = Addresses(items[0].GetProperty("status").GetProperty("podIPs").EnumerateArray().Select(a => a.GetProperty("ip")));
        var node = Addresses(items[0].GetProperty("status").GetProperty("hostIPs").EnumerateArray().Select(a => a.GetProperty("ip")));
        var service = Addresses(items[1].GetProperty("spec").GetProperty("clusterIPs").EnumerateArray());
        Assert.All([pod, node, service], addresses => Assert.Equal(families, addresses.Select(a => a.AddressFamily)));

        var page = string.Join(',', pod);
        var urls = pod.Concat(service).Select(a => $"http://{new IPEndPoint(a, 80)}").Concat(node.Select(a => $"http://{new IPEndPoint(a, 8080)}")).Append("http://web").ToList();
        await ExpectAsync(lab, string.Join("; ", urls.Select(url => $"busybox timeout 3 wget -qO- '{url}'")), said => said.Split('\n').Count(line => line == page) == urls.Count);
        var servers = (await lab.KubectlAsync("exec", "client", "--", "cat", "/etc/resolv.conf")).Split('\n').Where(l => l.StartsWith("nameserver ", StringComparison.Ordinal)).ToList();
        Assert.Equal(2, servers.Count);
        foreach (var server in servers.Select(line => line.Split(' ')[1]))
        {
            await ExpectAsync(
                lab,
                $"busybox nslookup web.default.svc.cluster.local {server}; busybox nslookup {service[^1]} {server}",
                said => service.All(a => said.Contains($"Address: {a}\n", StringComparison.Ordinal)) && said.Contains("name = web.default.svc.cluster.local", StringComparison.Ordinal));
        }

        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        foreach (var url in node.Select(a => new IPEndPoint(a, 30080)).Concat(pod.Select(a => new IPEndPoint(a, 80))).Select(a => new Uri($"http://{a}")))
        {
            Assert.Equal(page, (await http.GetStringAsync(url, TestContext.Current.CancellationToken)).Trim());
        }

        if (families.Length == 2)
        {
            await BrokenPodRouteIsAvoidedAsync(lab);
        }

        await InitAnewAsync(lab, families);
    }

    /// <summary>The worker loses its IPv6 route back to the server's pods, and nothing else.</summary>
    private static async Task BrokenPodRouteIsAvoidedAsync(OwnLab lab)
    {
        const string Verdicts = "/run/trireme-dns/verdicts";
        var cidrs = await lab.KubectlAsync(
            "get", "node", "server-1", "worker-1", "-o", "jsonpath={.items[*].spec.podCIDRs[1]}");
        var networks = cidrs.Trim().Split(' ').Select(cidr => IPNetwork.Parse(cidr)).ToList();
        var (server, worker) = (networks[0], networks[1]);
        await AwaitFileAsync(
            lab.PathOn("server-1", "proxy/probed-peers"),
            text => text.Contains($"{worker}=Reachable={server.BaseAddress}1", StringComparison.Ordinal));

        await ChangeRouteAsync("add");
        await AwaitFileAsync(Verdicts, text => text == $"{worker}=Unreachable");

        await ChangeRouteAsync("del");
        await AwaitFileAsync(Verdicts, text => text.Length == 0);

        async Task ChangeRouteAsync(string verb) =>
            (await lab.ExecAsync("worker-1", "ip", "-6", "route", verb, "blackhole", $"{server}", "metric", "1"))
                .Succeeded($"ip route {verb}");

        Task AwaitFileAsync(string path, Func<string, bool> holds) =>
            LabFixture.EventuallyAsync($"{path} shows the state of {worker}", LabFaults.Deadline, async () =>
            {
                var result = await lab.ExecAsync("server-1", "cat", path);
                return (holds(result.Output.Trim()), result.ToString());
            });
    }

    private static async Task InitAnewAsync(OwnLab lab, AddressFamily[] families)
    {
        var init = families.Length == 2
            ? PageCommand.Of("docs/guides/ip-families.md", "trireme init --pod-cidr 10.")
            : PageCommand.Of("docs/guides/ip-families.md", "trireme init --pod-cidr fd00:").With("2001:db8::11", lab.AddressOf("server-1"));
        await lab.WipeAsync();
        await lab.TypeAsync("server-1", init.And("--no-service --no-install"));
        await LabFixture.EventuallyAsync("the node has a pod range of each family", TimeSpan.FromMinutes(2), async () =>
        {
            var ranges = await Shell.TryAsync("kubectl", ["--kubeconfig", lab.PathOn("server-1", "admin.conf"), "get", "node", "server-1", "-o", "jsonpath={.spec.podCIDRs[*]}"]);
            return (ranges.Output.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(range => IPNetwork.Parse(range).BaseAddress.AddressFamily).SequenceEqual(families), ranges.ToString());
        });
    }

    private static List<IPAddress> Addresses(IEnumerable<JsonElement> texts) => [.. texts.Select(text => IPAddress.Parse(text.GetString()!))];

    private static Task ExpectAsync(OwnLab lab, string script, Func<string, bool> holds) => LabFixture.EventuallyAsync(script, LabFaults.Deadline, async () =>
    {
        var result = await Shell.TryAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "exec", "client", "--", "sh", "-c", script]);
        return (holds(result.Output), result.ToString());
    });
}
