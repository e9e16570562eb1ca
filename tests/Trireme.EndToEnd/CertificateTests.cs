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
            await lab.KubectlAsync("run", "holder", "--image=localhost/trireme:dev", "--", "demo");
            await lab.AskAsync(["apply", "-f", "-"], """
                {"apiVersion":"v1","kind":"Secret","type":"kubernetes.io/service-account-token","metadata":{"name":"robot","annotations":{"kubernetes.io/service-account.name":"default"}}}
                """);
            await lab.AskAsync(["wait", "pod/holder", "--for=condition=Ready", "--timeout=120s"]);
            await lab.AskAsync(["wait", "secret/robot", "--for=jsonpath={.data.token}"]);
            var stolen = await TokensAsync();

            // It knows the former authority only, as pods do that read it when they started.
            await using (var writer = new Writer(former))
            {
                await writer.AwaitWritesAsync(20);
                var said = await RotateAsync(server);
                Assert.Contains("still trusted", said, StringComparison.Ordinal);
                await writer.AwaitWritesAsync(20);
                await writer.ConcludeAsync("all certificate authorities are replaced");
                await AutomationTests.AwaitRecordedAsync("Rotate");
            }

            Assert.All(await Task.WhenAll(stolen.Select(IsGoodAsync)), Assert.True);
            Assert.Equal(lab.Kubeconfig, (await LabFixture.TriremeAsync("kubeconfig", "--name", LabFixture.Name)).Trim());
            await using (var writer = new Writer(lab.Kubeconfig))
            {
                await writer.AwaitWritesAsync(20);
                await RotateAsync(server, "--drop-former");
                await writer.AwaitWritesAsync(20);
                await writer.ConcludeAsync("all certificate authorities are replaced");
            }

            Assert.All(await Task.WhenAll(stolen.Select(IsGoodAsync)), Assert.False);
            Assert.All(await Task.WhenAll((await TokensAsync()).Select(IsGoodAsync)), Assert.True);
            await lab.KubectlAsync("delete", "pod/holder", "secret/robot");

            var refused = await Shell.TryAsync("kubectl", ["get", "nodes", "--kubeconfig", former]);
            Assert.Contains("Unauthorized", refused.Errors, StringComparison.Ordinal);
            foreach (var machine in await LabMachineFiles.AllAsync())
            {
                using var report = JsonDocument.Parse(await LabFixture.TriremeAsync("certs", "check", "-o", "json", "--data-dir", machine.DataDirectory));
                Assert.NotEqual(0, report.RootElement.GetProperty("certificates").GetArrayLength());
                Assert.All(report.RootElement.GetProperty("certificates").EnumerateArray(), c => Assert.Contains('@', c.GetProperty("issuer").GetString()!));
            }

            await LabFaults.WholeAsync();
        }
        finally
        {
            File.Delete(former);
        }
    }

    /// <summary>What the pod finds in its volume, and what the Secret holds.</summary>
    private async Task<string[]> TokensAsync()
    {
        var pod = (await lab.KubectlAsync("get", "pod", "holder", "-o", "jsonpath={.spec.nodeName} {.metadata.uid}")).Split(' ');
        var process = (await LabFaults.ProcessesAsync(pod[0]))["kubelet"];
        var volumes = $"/proc/{process}/root{(await LabMachineFiles.AllAsync()).Single(m => m.Name == pod[0])["kubelet/memory/volumes"]}/{pod[1]}";
        return
        [
            await File.ReadAllTextAsync(Directory.EnumerateFiles(volumes, "token", SearchOption.AllDirectories).First()),
            await lab.KubectlAsync("get", "secret", "robot", "-o", "go-template={{.data.token | base64decode}}"),
        ];
    }

    private async Task<bool> IsGoodAsync(string token) => await lab.AskAsync(
        ["create", "-f", "-", "-o", "jsonpath={.status.authenticated}"], $$$"""{"apiVersion":"authentication.k8s.io/v1","kind":"TokenReview","spec":{"token":"{{{token}}}"}}""") == "true";

    private static Task<string> RotateAsync(LabMachineFiles server, params string[] options) =>
        Shell.RunAsync(Repository.Program, ["certs", "rotate-ca", .. options, "--data-dir", server.DataDirectory], timeout: TimeSpan.FromMinutes(10));
}
