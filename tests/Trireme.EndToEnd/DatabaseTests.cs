using System.Net;
using System.Text.RegularExpressions;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Debian's PostgreSQL under Patroni, which elects its leader through our API, and a shop before it, behind a Gateway: <c>examples/postgres</c> and <c>examples/shop</c>.</summary>
public class DatabaseTests(LabFixture lab, ITestOutputHelper output)
{
    private const string Space = "database";

    // A machine takes the order with it that is under way, and the next may be sent before the client or a proxy knows: once for each of the two hops.
    private const int InFlight = 3;

    [Fact]
    [Trait("Category", "Soak")]
    public async Task A_shop_loses_no_order_with_API_servers_the_leader_of_the_store_or_any_machine()
    {
        var example = Path.Combine(Repository.Root, "examples", "postgres");
        await LabFixture.LabAsync("load", (await Shell.RunAsync(Path.Combine(example, "image"), [], timeout: TimeSpan.FromMinutes(10))).Trim());
        await lab.KubectlAsync("create", "namespace", Space);
        await KubectlAsync("apply", "-f", Path.Combine(example, "postgres.yaml"));
        using var certificate = Gateways.Certificate(Buyer.Host);
        await lab.AskAsync(["apply", "-n", Space, "-f", "-"], $"{Gateways.Definitions}---\n{Gateways.Secret("shop-tls", certificate)}");
        await KubectlAsync("apply", "-f", Path.Combine(Repository.Root, "examples", "shop", "shop.yaml"));
        await WholeAsync();
        await KubectlAsync("wait", "gateways.gateway.networking.k8s.io/shop", "--for=condition=Programmed");
        var address = IPAddress.Parse(await KubectlAsync("get", "gateways.gateway.networking.k8s.io/shop", "-o", "jsonpath={.status.addresses[0].value}"));

        await using (var buyer = new Buyer(new IPEndPoint(address, 443), certificate))
        {
            await buyer.AwaitOrdersAsync(20);
            foreach (var server in LabFaults.Servers)
            {
                await BreakAsync("kill", server, "apiserver");
            }

            await BreakAsync("kill", await LabFaults.EtcdLeaderAsync(), "etcd");

            // The leader is cut off, then each machine loses power: the next leader last, so that there is one change of leader more and not three.
            await LoseAsync("cut", "heal", await LeadingMachineAsync());
            var leader = await LeadingMachineAsync();
            foreach (var machine in LabFaults.Servers.OrderBy(machine => machine == leader))
            {
                await LoseAsync("poweroff", "poweron", machine);
            }

            output.WriteLine($"{await buyer.VerifyAsync()} orders were confirmed, and all are there");

            async Task LoseAsync(string fault, string mend, string machine)
            {
                await BreakAsync(fault, machine);
                Assert.NotEqual(machine, await LeadingMachineAsync());
                await LabFixture.LabAsync(mend, machine);
                await WholeAsync();
                await GoesOnAsync($"{mend} {machine}", 5);
            }

            async Task BreakAsync(params string[] fault)
            {
                await LabFixture.LabAsync(fault);
                await GoesOnAsync(string.Join(' ', fault), 30);
            }

            async Task GoesOnAsync(string after, int orders)
            {
                var (gap, failures) = await buyer.AwaitOrdersAsync(orders);
                output.WriteLine($"{after}: longest gap {gap.TotalSeconds:0.00} s between orders, {failures.Count} failed {string.Join("; ", failures.Distinct())}");
                AssertOnlyInFlightFailed(failures);
            }
        }

        await lab.AskAsync(["delete", "namespace", Space, "--ignore-not-found"]);
        await Gateways.RemoveAsync(lab);
    }

    internal static void AssertOnlyInFlightFailed(IReadOnlyList<string> failures) =>
        Assert.True(failures.Count <= InFlight, $"{failures.Count} orders failed: {string.Join("; ", failures)}");

    private Task<string> KubectlAsync(params string[] arguments) => lab.AskAsync(["-n", Space, .. arguments]);

    private Task<string> LeadingMachineAsync() => KubectlAsync("get", "endpoints", "db", "-o", "jsonpath={.subsets[0].addresses[0].nodeName}");

    // Whoever was away follows the leader again.
    private async Task WholeAsync()
    {
        await LabFaults.WholeAsync();
        await KubectlAsync("rollout", "status", "deployment/shop", "--timeout=120s");
        await LabFixture.EventuallyAsync("the leader has two standbys", TimeSpan.FromMinutes(3), async () =>
        {
            const string Standbys = "select string_agg(sync_state, ' ' order by sync_state) from pg_stat_replication where state = 'streaming'";
            var seen = await Shell.TryAsync("kubectl", ["-n", Space, "exec", "db-0", "--", "psql", "-h", "db", "-Atc", Standbys], lab.Environment);
            if (seen.Output.Trim() == "async sync")
            {
                return (true, "");
            }

            // Why one does not follow, only it can say.
            var said = await Shell.TryAsync("kubectl", ["-n", Space, "logs", "-l", "app=db", "--prefix", "--tail=8", "--ignore-errors"], lab.Environment);
            var amiss = said.Output.Split('\n').Where(line => !line.Contains("the leader with the lock", StringComparison.Ordinal)).DistinctBy(line => Regex.Replace(line, @"(?<= .*)\d", ""));
            return (false, $"{seen.Output.Trim()} {seen.Errors}{string.Join('\n', amiss)}");
        });
    }
}
