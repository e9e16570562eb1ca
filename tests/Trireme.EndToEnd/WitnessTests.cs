using System.Text.Json;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Two servers and a machine that only has a vote: either server may be lost, and the third holds nothing that is worth stealing.</summary>
public class WitnessTests
{
    private const string Name = "e2e-witness";

    [Fact]
    public async Task With_a_witness_two_servers_tolerate_the_loss_of_one()
    {
        await LabFixture.TriremeAsync("down", "--name", Name);
        try
        {
            await LabFixture.TriremeAsync("up", "--name", Name, "--servers", "2", "--witness", "--no-egress", "--no-install");
            var kubeconfig = (await LabFixture.TriremeAsync("kubeconfig", "--name", Name)).Trim();
            using (var status = JsonDocument.Parse(await LabFixture.TriremeAsync("status", "--name", Name, "-o", "json")))
            {
                Assert.Equal(1, status.RootElement.GetProperty("quorum").GetProperty("margin").GetInt32());
                Assert.Equal(2, status.RootElement.GetProperty("nodes").GetArrayLength());
            }

            // Of the cluster's secrets it has the authority of the store's certificates, and nothing that opens what is encrypted.
            using (var lab = JsonDocument.Parse(await LabFixture.TriremeAsync("lab", "ls", "--name", Name, "-o", "json")))
            {
                var witness = lab.RootElement.GetProperty("machines").EnumerateArray().Single(m => m.GetProperty("role").GetString() == "witness");
                Assert.Equal(["etcd"], witness.GetProperty("components").EnumerateArray().Select(c => c.GetProperty("name").GetString()).Where(c => c != "supervisor"));
                var pki = Path.Combine(witness.GetProperty("dataDir").GetString()!, "pki");
                Assert.Equal(
                    ["ca.crt", "etcd/ca.crt", "etcd/ca.key", "etcd/healthcheck-client.crt", "etcd/healthcheck-client.key", "etcd/peer.crt", "etcd/peer.key", "etcd/server.crt", "etcd/server.key"],
                    Directory.GetFiles(pki, "*", SearchOption.AllDirectories).Select(f => Path.GetRelativePath(pki, f)).Order(StringComparer.Ordinal));
            }

            await using var writer = new Writer(kubeconfig);
            foreach (var server in (string[])["server-1", "server-2"])
            {
                await writer.AwaitWritesAsync(20);
                await LabFixture.TriremeAsync("lab", "poweroff", server, "--name", Name);
                await writer.AwaitWritesAsync(20);
                await LabFixture.TriremeAsync("lab", "poweron", server, "--name", Name);
                await LabFixture.EventuallyAsync($"{server} is back", TimeSpan.FromMinutes(2), async () =>
                {
                    var status = await Shell.TryAsync(Repository.Program, ["status", "--name", Name, "-o", "json"]);
                    return (status.ExitCode == 0 && status.Output.Contains("\"healthy\": 3", StringComparison.Ordinal) && !status.Output.Contains("\"ready\": false", StringComparison.Ordinal),
                        status.Output + status.Errors);
                });
            }

            await writer.VerifyAsync();
        }
        finally
        {
            await LabFixture.TriremeAsync("down", "--name", Name);
        }
    }
}
