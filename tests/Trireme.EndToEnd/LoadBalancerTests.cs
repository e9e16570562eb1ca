using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Trireme.EndToEnd;

/// <summary>The host is a client on the lab's link: its table of neighbours says which machine holds an address.</summary>
public class LoadBalancerTests(LabFixture lab, ITestOutputHelper output)
{
    private const string ArpTable = "/proc/net/arp";

    [Fact]
    public async Task The_address_of_a_load_balancer_leaves_a_machine_that_hangs_or_is_cut_off_and_is_held_once_afterwards()
    {
        await LabFaults.WholeAsync();
        await lab.AskAsync(["apply", "-f", "-"], """
            {"apiVersion":"apps/v1","kind":"DaemonSet","metadata":{"name":"front"},"spec":{"selector":{"matchLabels":{"app":"front"}},"template":{"metadata":{"labels":{"app":"front"}},
            "spec":{"terminationGracePeriodSeconds":1,"containers":[{"name":"c","image":"localhost/trireme:dev","args":["demo","--port","8080"]}]}}}}
            """);
        await lab.AskAsync(["rollout", "status", "daemonset/front", "--timeout=120s"]);

        // The last of the pool: the machines' logs say nothing of it yet.
        var address = new IPAddress([.. IPAddress.Parse(lab.WebUrl.Host).GetAddressBytes()[..3], 249]);
        await lab.AskAsync(["apply", "-f", "-"], $$$"""
            {"apiVersion":"v1","kind":"Service","metadata":{"name":"front"},"spec":{"type":"LoadBalancer","loadBalancerIP":"{{{address}}}","externalTrafficPolicy":"Local",
            "selector":{"app":"front"},"ports":[{"port":80,"targetPort":8080}]}}
            """);
        await lab.AskAsync(["wait", "service/front", "--for=condition=trireme.dev/AddressAssigned", "--timeout=60s"]);
        using var http = new HttpClient(new SocketsHttpHandler { PooledConnectionLifetime = TimeSpan.Zero, UseProxy = false }) { Timeout = TimeSpan.FromSeconds(2) };
        await ServedAsync();

        using var other = new TcpClient();
        Assert.Equal(SocketError.ConnectionRefused, (await Assert.ThrowsAsync<SocketException>(() => other.ConnectAsync(address, 6443))).SocketErrorCode);

        foreach (var (fault, mend, component) in new (string, string, string[])[] { ("stop", "cont", ["proxy"]), ("cut", "heal", []) })
        {
            await using var pause = fault == "stop" ? await AutomationPause.BeginAsync() : null;
            var holder = Holder()!;
            await LabFixture.LabAsync([fault, holder, .. component]);
            var clock = Stopwatch.StartNew();
            await TestKit.Eventually.HoldsAsync(() => HasMoved(File.ReadLines(ArpTable), address, holder), "another machine holds the address");
            output.WriteLine($"{fault} {holder} {string.Concat(component)}: another machine had the address after {clock.Elapsed.TotalSeconds:0.00} s");
            await ServedAsync();
            await LabFixture.LabAsync([mend, holder, .. component]);
            await LabFixture.EventuallyAsync("one machine holds the address, the one that the client knows", LabFaults.Deadline, async () =>
            {
                var holders = (await Attacks.LabMachineFiles.AllAsync()).Where(Holds).Select(m => m.Name).ToList();
                return (holders.SequenceEqual([Holder()]), $"{string.Join(' ', holders)}; the client knows {Holder()}");
            });
        }

        await lab.AskAsync(["delete", "daemonset/front", "service/front", "--ignore-not-found"]);
        await LabFaults.WholeAsync();

        string? Holder() => HolderIn(File.ReadLines(ArpTable), address);

        bool Holds(Attacks.LabMachineFiles machine) => File.ReadLines(machine["logs/proxy.log"]).LastOrDefault(line => line.Contains("Addresses announced on", StringComparison.Ordinal))
            ?.Contains($"{address}", StringComparison.Ordinal) == true;

        Task ServedAsync() => AwaitServedAsync(http, new Uri($"http://{address}/"), LabFaults.Deadline);
    }

    internal static bool HasMoved(IEnumerable<string> arpTable, IPAddress address, string from) => HolderIn(arpTable, address) is { } now && now != from;

    internal static Task AwaitServedAsync(HttpClient http, Uri url, TimeSpan within) => LabFixture.EventuallyAsync("the Service answers", within, async () =>
    {
        var asking = http.GetStringAsync(url);
        await ((Task)asking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return (asking.IsCompletedSuccessfully, asking.Exception?.Message ?? "no answer");
    });

    // The last byte of a lab machine's hardware address is its number.
    private static string? HolderIn(IEnumerable<string> arpTable, IPAddress address) =>
        arpTable.Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)).FirstOrDefault(row => row[0] == $"{address}")
            is [_, _, not "0x0", var hardware, ..] ? $"server-{int.Parse(hardware[^2..], NumberStyles.HexNumber, CultureInfo.InvariantCulture)}" : null;
}
