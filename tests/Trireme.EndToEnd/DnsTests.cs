using System.Net;
using Trireme.EndToEnd.Traffic;
using Trireme.TestKit.Network;

namespace Trireme.EndToEnd;

/// <summary>A pod that asks its first name server only, and never twice.</summary>
public class DnsTests(LabFixture lab)
{
    // After this long, a resolver would ask again.
    private static readonly TimeSpan s_resolverTimeout = TimeSpan.FromSeconds(5);

    [Fact]
    public async Task No_lookup_fails_while_the_server_of_its_node_is_gone_nor_while_other_machines_are()
    {
        await LabFaults.WholeAsync();
        await lab.AskAsync(["-n", "kube-system", "rollout", "status", "deployment/coredns"]);
        await lab.KubectlAsync("run", "asker", "--image=localhost/trireme:dev", """--overrides={"spec":{"nodeName":"server-2"}}""", "--", "demo", "--port", "8053");
        await lab.AskAsync(["wait", "pod/asker", "--for=condition=Ready", "--timeout=120s"]);
        var process = (await Shell.RunAsync("pgrep", ["-f", "^/usr/local/bin/trireme demo --port 8053"])).Trim();
        var first = File.ReadLines($"/proc/{process}/root/etc/resolv.conf").First(line => line.StartsWith("nameserver", StringComparison.Ordinal)).Split(' ')[1];
        using (var pod = new NetworkNamespace(process))
        {
            await LabFixture.LabAsync("stop", "server-2", "supervisor");
            await LabFixture.LabAsync("kill", "server-2", "proxy");
            await ListensAsync(false);
            await LookUpAsync();
            await LabFixture.LabAsync("cont", "server-2", "supervisor");
            await ListensAsync(true);

            // Two of three replicas are out of reach.
            await LabFixture.LabAsync("cut", "server-2");
            await LookUpAsync();
            await LabFixture.LabAsync("heal", "server-2");

            async Task LookUpAsync()
            {
                for (var lookup = 0; lookup < 100; lookup++)
                {
                    using var socket = pod.Within(DnsLookup.CreateSocket);
                    await DnsLookup.CheckAsync(socket, new IPEndPoint(IPAddress.Parse(first), 53), s_resolverTimeout);
                }
            }
        }

        await LabFaults.WholeAsync();
        await lab.AskAsync(["delete", "pod", "asker", "--ignore-not-found"]);

        Task ListensAsync(bool wanted) => LabFixture.EventuallyAsync($"the node's server listens: {wanted}", LabFaults.Deadline, async () =>
        {
            var sockets = await Shell.RunAsync("ip", ["netns", "exec", $"trireme-{LabFixture.Name}-server-2", "ss", "-lun"]);
            return (sockets.Contains($"{first}:53", StringComparison.Ordinal) == wanted, sockets);
        });
    }
}
