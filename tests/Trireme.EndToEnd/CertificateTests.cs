using System.Text.Json;
using Trireme.EndToEnd.Attacks;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Certificates and the authorities that sign them are replaced under a cluster that is in use.</summary>
public class CertificateTests(LabFixture lab)
{
    [Fact]
    public async Task All_authorities_are_replaced_while_clients_write()
    {
        var server = (await LabMachineFiles.AllAsync()).Single(m => m.Name == "server-2");
        var former = lab.Kubeconfig + ".former";
        File.Copy(lab.Kubeconfig, former, overwrite: true);
        try
        {
            // It knows the former authority only, as pods do that read it when they started.
            await using (var writer = new Writer(former))
            {
                await writer.AwaitWritesAsync(20);
                var said = await RotateAsync(server);
                Assert.Contains("still trusted", said, StringComparison.Ordinal);
                await writer.AwaitWritesAsync(20);
                await writer.ConcludeAsync("all certificate authorities are replaced");
            }

            Assert.Equal(lab.Kubeconfig, (await LabFixture.TriremeAsync("kubeconfig", "--name", LabFixture.Name)).Trim());
            await using (var writer = new Writer(lab.Kubeconfig))
            {
                await writer.AwaitWritesAsync(20);
                await RotateAsync(server, "--drop-former");
                await writer.AwaitWritesAsync(20);
                await writer.ConcludeAsync("all certificate authorities are replaced");
            }

            var refused = await Shell.TryAsync("kubectl", ["get", "nodes", "--kubeconfig", former]);
            Assert.Contains("Unauthorized", refused.Errors, StringComparison.Ordinal);
            foreach (var machine in await LabMachineFiles.AllAsync())
            {
                using var report = JsonDocument.Parse(await LabFixture.TriremeAsync("certs", "check", "-o", "json", "--data-dir", machine.DataDirectory));
                Assert.All(report.RootElement.GetProperty("certificates").EnumerateArray(), c => Assert.Contains('@', c.GetProperty("issuer").GetString()!));
            }

            await LabFaults.WholeAsync();
        }
        finally
        {
            File.Delete(former);
        }
    }

    private static Task<string> RotateAsync(LabMachineFiles server, params string[] options) =>
        Shell.RunAsync(Repository.Program, ["certs", "rotate-ca", .. options, "--data-dir", server.DataDirectory], timeout: TimeSpan.FromMinutes(10));
}
