using System.Globalization;
using System.Text.RegularExpressions;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Debian's PostgreSQL under Patroni, which elects its leader through our API: <c>examples/postgres</c>.</summary>
public class DatabaseTests(LabFixture lab, ITestOutputHelper output)
{
    private const string Space = "database";

    [Fact]
    public async Task Every_committed_row_outlives_API_servers_the_leader_of_the_store_and_machines()
    {
        var example = Path.Combine(Repository.Root, "examples", "postgres");
        await LabFixture.LabAsync("load", (await Shell.RunAsync(Path.Combine(example, "image"), [], timeout: TimeSpan.FromMinutes(10))).Trim());
        await lab.KubectlAsync("create", "namespace", Space);
        await KubectlAsync("apply", "-f", Path.Combine(example, "postgres.yaml"));
        var port = await KubectlAsync("patch", "service", "db", "-p", """{"spec":{"type":"NodePort"}}""", "-o", "jsonpath={.spec.ports[0].nodePort}");
        await WholeAsync();

        await using (var writer = new RowWriter(lab.WebUrl.Host, int.Parse(port, CultureInfo.InvariantCulture), "only-for-a-lab"))
        {
            await writer.AwaitRowsAsync(20);
            foreach (var server in LabFaults.Servers)
            {
                await BreakAsync("kill", server, "apiserver");
            }

            await BreakAsync("kill", await LabFaults.EtcdLeaderAsync(), "etcd");
            foreach (var (fault, mend) in new[] { ("poweroff", "poweron"), ("cut", "heal") })
            {
                await WholeAsync();
                var leader = await LeadingMachineAsync();
                await BreakAsync(fault, leader);
                Assert.NotEqual(leader, await LeadingMachineAsync());
                await LabFixture.LabAsync(mend, leader);
            }

            await WholeAsync();
            output.WriteLine($"{await writer.VerifyAsync()} rows were acknowledged, and all are there");

            async Task BreakAsync(params string[] fault)
            {
                await LabFixture.LabAsync(fault);
                output.WriteLine($"{string.Join(' ', fault)}: longest gap {(await writer.AwaitRowsAsync(40)).TotalSeconds:0.00} s between commits");
            }
        }

        await lab.AskAsync(["delete", "namespace", Space, "--ignore-not-found"]);
    }

    private Task<string> KubectlAsync(params string[] arguments) => lab.AskAsync(["-n", Space, .. arguments]);

    private Task<string> LeadingMachineAsync() => KubectlAsync("get", "endpoints", "db", "-o", "jsonpath={.subsets[0].addresses[0].nodeName}");

    // Whoever was away follows the leader again.
    private async Task WholeAsync()
    {
        await LabFaults.WholeAsync();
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
