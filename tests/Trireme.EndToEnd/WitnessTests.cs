using System.Text.Json;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Two servers and a machine that only has a vote: either server may be lost, and the third holds nothing that is worth stealing.</summary>
[Collection<OwnLabs>]
public class WitnessTests
{
    [Fact]
    public async Task With_a_witness_two_servers_tolerate_the_loss_of_one_are_upgraded_and_fence_each_other()
    {
        await using var lab = await OwnLab.UpAsync("e2e-witness", "--servers", "2", "--witness");
        var status = await lab.AwaitAsync(voters: 3, servers: 2);
        Assert.Equal((1, 2), (status.GetProperty("quorum").GetProperty("margin").GetInt32(), status.GetProperty("nodes").GetArrayLength()));

        // Of the cluster's secrets it has the authority of the store's certificates, and nothing that opens what is encrypted.
        Assert.Equal(["etcd", "supervisor"], (await ProcessesOfWitnessAsync(lab)).Keys.Order());
        var pki = lab.PathOn("witness-1", "pki");
        Assert.Equal(
            ["ca.crt", "etcd/ca.crt", "etcd/ca.key", "etcd/healthcheck-client.crt", "etcd/healthcheck-client.key", "etcd/peer.crt", "etcd/peer.key", "etcd/server.crt", "etcd/server.key"],
            Directory.GetFiles(pki, "*", SearchOption.AllDirectories).Select(f => Path.GetRelativePath(pki, f)).Order(StringComparer.Ordinal));

        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        await SettingsSteps.RunAsync(lab, writer);

        // The switch of the other machine is in this test's hand: the program asks for it, and waits.
        var fence = lab.PathOn("server-1", "fence");
        await File.WriteAllTextAsync(fence, "#!/bin/sh\ntouch \"$0.$1\"\nuntil [ -e \"$0.off\" ]; do sleep 0.2; done\n");
        File.SetUnixFileMode(fence, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        lab.Set("server-1", "fenceProgram", fence);
        lab.Set("server-1", "fenceAfter", "1s");

        await UpgradeAsync(lab);
        await writer.ConcludeAsync("two servers and a witness are upgraded");

        await lab.LabAsync("poweroff", "server-1");
        await writer.AwaitWritesAsync(20);
        await lab.LabAsync("poweron", "server-1");
        await lab.AwaitAsync(voters: 3, servers: 2);
        await writer.ConcludeAsync("one of two servers with a witness loses power");
        await FenceAsync(lab, fence, writer);
        await DiagnosticsSteps.RunAsync(lab);
    }

    private static async Task UpgradeAsync(OwnLab lab)
    {
        var other = lab.PathOn("server-1", "other");
        File.Copy(Repository.Executable, other);
        await File.AppendAllTextAsync(other, "another");
        await LabFixture.EventuallyAsync("the witness says what it runs", LabFaults.Deadline, async () =>
        {
            var plan = await lab.TryAsync("server-1", "upgrade", "plan");
            return (plan.ExitCode == 0 && !plan.Output.Contains("manually", StringComparison.Ordinal), plan.ToString());
        });
        await lab.RunAsync("server-1", "upgrade", "apply", "--program", other);

        Assert.Equal(UpgradeTests.Hash(other), UpgradeTests.Hash($"/proc/{(await ProcessesOfWitnessAsync(lab))["supervisor"]}/exe"));
        await lab.KubectlAsync("wait", "-n", "kube-system", "deployment/coredns", "--for=jsonpath={.spec.template.metadata.annotations.trireme\\.dev/program}");
        await LabFixture.EventuallyAsync("cluster DNS is replaced on both nodes", TimeSpan.FromMinutes(2), async () =>
        {
            var marks = await lab.KubectlAsync("get", "pods", "-n", "kube-system", "--field-selector=status.phase=Running", "-o", "jsonpath={.items[*].metadata.annotations.trireme\\.dev/program}");
            return (marks.Split(' ').Length == 2, marks);
        });
    }

    private static async Task FenceAsync(OwnLab lab, string fence, Writer writer)
    {
        await lab.KubectlAsync("cordon", "server-1");
        await Shell.RunAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "apply", "-f", "-"], input: """
            {"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"once"},"spec":{"selector":{"matchLabels":{"app":"once"}},
             "template":{"metadata":{"labels":{"app":"once"}},"spec":{"containers":[{"name":"c","image":"localhost/trireme:dev","args":["demo"]}]}}}}
            """);
        await RunsOnAsync("server-2");
        await lab.KubectlAsync("uncordon", "server-1");

        writer.Begin();
        await lab.LabAsync("cut", "server-2");
        await LabFixture.EventuallyAsync("server-1 wants the other off", TimeSpan.FromMinutes(2), () => Task.FromResult((File.Exists(fence + ".server-2"), "")));
        await RunsOnAsync("server-2");
        await lab.LabAsync("poweroff", "server-2");
        await File.WriteAllTextAsync(fence + ".off", "");
        await RunsOnAsync("server-1");
        await writer.ConcludeAsync("a machine is cut off and fenced, and its StatefulSet's pod runs elsewhere");

        await lab.LabAsync("heal", "server-2");
        await lab.LabAsync("poweron", "server-2");
        await SeeAsync("server-2", "node/server-2", "{.metadata.name}{.spec.taints}");

        Task RunsOnAsync(string machine) => SeeAsync($"{machine} Running", "pod/once-0", "{.spec.nodeName} {.status.phase}");

        Task SeeAsync(string expected, string what, string path) => LabFixture.EventuallyAsync($"{what}: {expected}", TimeSpan.FromMinutes(2), async () =>
        {
            var seen = await Shell.TryAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "get", what, "-o", "jsonpath=" + path]);
            return (seen.Output == expected, seen.ToString());
        });
    }

    private static async Task<Dictionary<string, int>> ProcessesOfWitnessAsync(OwnLab lab) =>
        JsonElement.Parse(await lab.LabAsync("ls", "-o", "json")).GetProperty("machines").EnumerateArray().Single(m => m.GetProperty("role").GetString() == "witness")
            .GetProperty("components").EnumerateArray().ToDictionary(c => c.GetProperty("name").GetString()!, c => c.GetProperty("pid").GetInt32());
}
