using System.Text.Json;
using System.Text.RegularExpressions;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>A control plane grows and shrinks in place, on machines that run pods all the while.</summary>
[Collection<Alone>]
public class ScaleTests
{
    private const string Policy = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}";

    [Fact]
    public async Task One_server_becomes_three_then_five_with_one_that_stands_by_and_three_again_while_clients_write()
    {
        await using var lab = await OwnLab.UpAsync("e2e-scale", "--servers", "1", "--workers", "5");
        await lab.KubectlAsync("run", "stays", "--image=localhost/trireme:dev", """--overrides={"spec":{"nodeName":"worker-1"}}""", "--", "demo");
        await lab.KubectlAsync("wait", "pod/stays", "--for=condition=Ready", "--timeout=120s");
        string[] container = ["get", "pod", "stays", "-o", "jsonpath={.status.containerStatuses[0].containerID}"];
        var before = await lab.KubectlAsync(container);
        lab.Set("server-1", "replaceAfter", "20s");
        await File.WriteAllTextAsync(lab.PathOn("server-1", "audit-policy.yaml"), Policy);
        await lab.RunAsync("server-1", "phase", "upload-config");
        var ways = Regex.Matches(await lab.RunAsync("server-1", "token", "create", "--print-join-command"), @"--(server|ca-cert-hash) \S+").SelectMany(m => m.Value.Split(' '));
        var secrets = (await lab.RunAsync("server-1", "phase", "upload-certs")).Trim().Split('\n')[^1].Split(' ');
        string[] join = ["join", "--control-plane", "--no-service", "--no-install", .. ways, .. secrets];
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);

        await lab.RefusedAsync("Cannot demote", "server-1", "demote");
        await lab.RefusedAsync("certificate key cannot decrypt", "worker-1", [.. join[..^1], new string('0', 64)]);
        Assert.Contains("role: worker", await lab.RunAsync("worker-1", "config", "print"));

        // Zone a has server-1, worker-1 and worker-4; zone b worker-2 and worker-5; zone c worker-3.
        Assert.Contains("the loss of zone zone-a would stop writes", await OnAsync(join, "worker-1", "worker-2"));
        await ReachAsync("1 to 3", voters: 3, servers: 3);
        Assert.Equal(Policy, await File.ReadAllTextAsync(lab.PathOn("worker-2", "audit-policy.yaml")));
        await OnAsync(join, "worker-4", "worker-5");
        await ReachAsync("3 to 5", voters: 5, servers: 5);

        // The sixth is the first of its zone, and gets a vote of zone a.
        Assert.Contains("this server replaces that member", await OnAsync(join, "worker-3"));
        var six = await ReachAsync("a vote changes its zone", voters: 5, servers: 6, standingBy: 1);
        Assert.Equal("zone-a", Standby(six).GetProperty("zone").GetString());
        await lab.RunAsync("worker-2", "phase", "rotate-encryption-key");

        await lab.LabAsync("poweroff", "worker-5");
        await ReachAsync("a voter dies", voters: 5, servers: 5);
        Assert.Contains("before removing a lost member", await lab.RunAsync(Standby(six).GetProperty("name").GetString()!, "snapshot", "ls"));
        await lab.LabAsync("poweron", "worker-5");
        await ReachAsync("it returns", voters: 5, servers: 6, standingBy: 1);

        foreach (var machine in (string[])["worker-5", "worker-4", "worker-1"])
        {
            await lab.RunAsync(machine, "demote");
        }

        Assert.Equal(3, (await ReachAsync("6 to 3", voters: 3, servers: 3)).GetProperty("nodes").EnumerateArray().Count(n => n.GetProperty("server").GetBoolean()));
        Assert.Equal(["kubelet-client.key", "kubelet.key", "pod-secrets.key"], Directory.GetFiles(lab.PathOn("worker-1", "pki"), "*.key", SearchOption.AllDirectories).Select(Path.GetFileName).Order());
        Assert.Equal(before, await lab.KubectlAsync(container));
        await lab.KubectlAsync("exec", "stays", "--", "/usr/local/bin/trireme", "--version");

        async Task<string> OnAsync(string[] command, params string[] machines) => string.Concat(await Task.WhenAll(machines.Select(m => lab.RunAsync(m, command))));

        async Task<JsonElement> ReachAsync(string what, int voters, int servers, int standingBy = 0)
        {
            var status = await lab.AwaitAsync(voters, servers, standingBy);
            await writer.AwaitWritesAsync(20);
            await writer.ConcludeAsync($"servers: {what}");
            return status;
        }
    }

    private static JsonElement Standby(JsonElement status) => status.GetProperty("nodes").EnumerateArray().Single(n => n.GetProperty("standsBy").GetBoolean());
}
