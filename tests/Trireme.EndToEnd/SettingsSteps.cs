using System.Text.Json;
using Trireme.EndToEnd.Pages;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Changes the settings of a lab of two servers and a witness while a client writes.</summary>
internal static class SettingsSteps
{
    private const string Server = "server-1";
    private const string Policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n";

    public static async Task RunAsync(OwnLab lab, Writer writer)
    {
        await AwaitRevisionAsync(lab, 0);
        var before = await ProcessesAsync(lab);
        var policy = lab.PathOn(Server, "../policy.yaml");
        await File.WriteAllTextAsync(policy, Policy.Replace("level", "levle", StringComparison.Ordinal));
        await lab.RefusedAsync("levle", Server, "config", "set", "--from-file", $"auditPolicy={policy}");
        await lab.RefusedAsync("--no-such-flag", Server, "config", "set", "kubeletArgs=--no-such-flag");

        await File.WriteAllTextAsync(policy, Policy);
        writer.Begin();
        var set = PageCommand.Of("docs/guides/configuration.md", "trireme config set").With("policy.yaml", policy);
        await lab.TypeAsync(Server, set);
        await lab.KubectlAsync(
            "wait",
            "nodes",
            "--all",
            "--for=jsonpath={.status.capacity.pods}=200",
            "--timeout=120s"
        );
        Assert.Equal(Policy, await File.ReadAllTextAsync(lab.PathOn("server-2", "audit-policy.yaml")));
        await lab.RunAsync("server-2", "config", "check");
        Assert.Contains("\"maxPods\"", await LabFixture.TriremeAsync(["config", "schema"]), StringComparison.Ordinal);
        var after = await ProcessesAsync(lab);
        Assert.Equal(["kubelet", "kubelet"], after.Except(before).Select(process => process.Name));

        // The flag parses, and then stops the API server from starting.
        var settings = lab.PathOn(Server, "../settings.yaml");
        await File.WriteAllTextAsync(settings, "apiServerArgs: [--token-auth-file=/missing]\n");
        await lab.RefusedAsync("rolled back", Server, "config", "apply", "-f", settings);
        await AwaitRevisionAsync(lab, 1);
        Assert.Equal(["apiserver"], (await ProcessesAsync(lab)).Except(after).Select(process => process.Name));
        await lab.AwaitAsync(voters: 3, servers: 2);
        await writer.ConcludeAsync("a settings change rolls out, and a bad one rolls back");
    }

    private static Task AwaitRevisionAsync(OwnLab lab, int revision) =>
        LabFixture.EventuallyAsync(
            $"all machines have settings revision {revision}",
            TimeSpan.FromMinutes(2),
            async () =>
            {
                var status = await lab.RunAsync(Server, "config", "status", "-o", "json");
                var machines = JsonElement.Parse(status).GetProperty("machines").EnumerateArray();
                return (machines.Count(m => m.GetProperty("revision").GetRawText() == $"{revision}") == 3, status);
            }
        );

    // The elected components are left out: on a starved host they may lose their Lease and exit.
    private static async Task<List<(string Name, string Pid)>> ProcessesAsync(OwnLab lab) =>
        [
            .. JsonElement
                .Parse(await lab.LabAsync("ls", "-o", "json"))
                .GetProperty("machines")
                .EnumerateArray()
                .SelectMany(machine => machine.GetProperty("components").EnumerateArray())
                .Where(c => c.GetProperty("name").GetString() is "etcd" or "apiserver" or "kubelet" or "containerd")
                .Select(c => (c.GetProperty("name").GetString()!, c.GetProperty("pid").GetRawText())),
        ];
}
