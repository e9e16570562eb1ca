using System.Globalization;
using System.Net;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Maintenance: machines are emptied one after the other.</summary>
public class DrainTests(LabFixture lab, ITestOutputHelper output)
{
    // A resolver asks twice by default, and waits five seconds each time.
    private static readonly TimeSpan s_resolverPatience = TimeSpan.FromSeconds(10);

    [Fact]
    public async Task Every_server_can_be_drained_in_turn_while_cluster_DNS_answers()
    {
        await AwaitDnsAsync();
        await lab.KubectlAsync("-n", "kube-system", "expose", "deployment", "coredns", "--name=drain-probe", "--type=NodePort", "--port=53", "--protocol=UDP");
        try
        {
            var port = await lab.KubectlAsync("-n", "kube-system", "get", "service", "drain-probe", "-o", "jsonpath={.spec.ports[0].nodePort}");
            await using var probe = new ServiceProbe(new IPEndPoint(IPAddress.Parse(lab.WebUrl.Host), int.Parse(port, CultureInfo.InvariantCulture)));
            await probe.BeginAsync();
            foreach (var server in LabFaults.Servers)
            {
                // The next one is drained at once, though the replica that comes back to the one before may still be starting.
                output.WriteLine(await lab.KubectlAsync("drain", server, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=300s"));
                await lab.KubectlAsync("uncordon", server);
            }

            var gap = await probe.CheckAsync(s_resolverPatience);
            output.WriteLine($"Longest gap of cluster DNS: {gap.TotalSeconds:0.00} s");
        }
        finally
        {
            await lab.KubectlAsync(["uncordon", .. LabFaults.Servers]);
            await lab.KubectlAsync("-n", "kube-system", "delete", "service", "drain-probe");
            await AwaitDnsAsync();
        }
    }

    [Fact]
    public async Task Every_machine_would_follow_a_shutdown()
    {
        await LabFaults.WholeAsync();
        await LabFixture.EventuallyAsync("the plan has all servers and no warning", LabFaults.Deadline, async () =>
        {
            var plan = await Shell.TryAsync(Repository.Program, ["shutdown", "--all", "--dry-run", "--name", LabFixture.Name]);
            return (plan is { ExitCode: 0, Errors: "" } && LabFaults.Servers.All(plan.Output.Contains), plan.Output + plan.Errors);
        });
    }

    private Task<string> AwaitDnsAsync() => lab.AskAsync(["-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=120s"]);
}
