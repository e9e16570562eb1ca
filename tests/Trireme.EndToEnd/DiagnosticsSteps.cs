namespace Trireme.EndToEnd;

/// <summary>Scrapes a lab of two servers and a witness, reads its logs and collects a support bundle.</summary>
internal static class DiagnosticsSteps
{
    private const string Planted = "plantedword";

    public static async Task RunAsync(OwnLab lab)
    {
        await ScrapeAsync(lab);
        await lab.KubectlAsync("create", "secret", "generic", "planted", $"--from-literal=password={Planted}");
        await File.WriteAllTextAsync(lab.PathOn("witness-1", "logs/bird.log"), $"leaked {Planted}\n");
        await UntilAsync($"[witness-1 bird] leaked {Planted}", () => lab.TryAsync("server-1", "logs", "bird", "-A"));

        var bundle = lab.PathOn("server-1", "bundle.tar.gz");
        await UntilAsync("leaked [redacted]", async () =>
        {
            File.Delete(bundle);
            await lab.RunAsync("server-1", "support-bundle", "--file", bundle);
            return await Shell.TryAsync("tar", ["-xOf", bundle, "trireme-support/machines/witness-1/logs/bird.log"]);
        });
        Assert.DoesNotContain(Planted, await Shell.RunAsync("tar", ["-xOf", bundle]), StringComparison.Ordinal);
    }

    private static async Task ScrapeAsync(OwnLab lab)
    {
        await lab.KubectlAsync("apply", "-f", Path.Combine(Repository.Root, "examples/monitoring/rbac.yaml"));
        var token = (await lab.KubectlAsync("-n", "monitoring", "create", "token", "prometheus")).Trim();
        var server = lab.AddressOf("server-2");
        foreach (
            var component in new[] { "supervisor", "etcd", "scheduler", "controller-manager", "proxy", "containerd" }
        )
        {
            await UntilAsync("# TYPE ", () => GetAsync($"/metrics/{component}"));
        }

        await UntilAsync("etcd_server_has_leader{job=\"etcd\",node=\"witness-1\"} 1", () =>
            GetAsync("/metrics/witnesses")
        );
        await UntilAsync($"{lab.AddressOf("server-1")}:7446", () => GetAsync("/metrics/targets"));
        await UntilAsync("Unauthorized", () => GetAsync("/logs"));

        Task<ShellResult> GetAsync(string path) =>
            Shell.TryAsync(
                "curl",
                [
                    "-sS",
                    "--noproxy",
                    "*",
                    "--cacert",
                    lab.PathOn("server-1", "pki/ca.crt"),
                    "--oauth2-bearer",
                    token,
                    $"https://{server}:7446{path}",
                ]
            );
    }

    private static Task UntilAsync(string expected, Func<Task<ShellResult>> run) =>
        LabFixture.EventuallyAsync(expected, TimeSpan.FromMinutes(2), async () =>
        {
            var result = await run();
            return (result.Output.Contains(expected, StringComparison.Ordinal), result.ToString());
        });
}
