using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Trireme.EndToEnd.Attacks;

/// <summary>A tenant with the right to edit one namespace wants to stop the others, by what he stores, runs and asks for. He stops himself at most.</summary>
[Collection<Alone>]
public class GreedyTenantTests(LabFixture lab)
{
    [Fact]
    public async Task His_services_and_secrets_stop_nobody()
    {
        var machines = await LabMachineFiles.AllAsync();
        await using var tenant = await Tenant.EnterAsync(lab, machines[0]);
        var editor = tenant.Api;

        // Whether they are refused or taken, the others' must go on.
        foreach (var (name, address, port) in new[]
        {
            ("first", "192.0.2.1", 80), ("second", "192.0.2.1", 80), ("api", "10.96.0.1", 443), ("store", machines[1].Address.ToString(), 2380), ("server", machines[1].Address.ToString(), 6443),
        })
        {
            await editor.PostAsync($"{Tenant.Home}/services", $$$"""
                {"apiVersion":"v1","kind":"Service","metadata":{"name":"{{{name}}}"},"spec":{"externalIPs":["{{{address}}}"],"selector":{"a":"b"},"ports":[{"port":{{{port}}}}]}}
                """);
        }

        (await editor.PostAsync($"{Tenant.Home}/secrets", """{"apiVersion":"v1","kind":"Secret","metadata":{"name":"space"},"data":{"a":"YW Jj"}}""")).WasRefused();
        (await editor.PostAsync(Tenant.Home + "/pods", tenant.Pod("fraction", "true").Replace("\"name\":\"c\",", "\"name\":\"c\",\"ports\":[{\"containerPort\":8080.5}],", StringComparison.Ordinal)))
            .WasRefused();

        try
        {
            await lab.KubectlAsync("create", "deployment", "neighbour", "--image=localhost/trireme:dev", "--", "/usr/local/bin/trireme", "demo", "--port", "8080");
            await lab.KubectlAsync("create", "service", "nodeport", "neighbour", "--tcp=80:8080", "--node-port=30099");
            await lab.RolloutAsync("neighbour", TimeSpan.FromMinutes(2));
            await LabFixture.EventuallyAsync("a new service is reached", TimeSpan.FromMinutes(1), async () =>
            {
                var answer = await Shell.TryAsync("curl", ["-sS", "--max-time", "2", $"http://{lab.WebUrl.Host}:30099/"]);
                return (answer.Output.StartsWith("Hello", StringComparison.Ordinal), answer.Errors);
            });
            await lab.KubectlAsync("get", "secrets", "-A");
            await LabFixture.WorkingAsync(3);
        }
        finally
        {
            await lab.KubectlAsync("delete", "deployment,service", "neighbour", "--ignore-not-found");
        }
    }

    [Fact]
    public async Task Who_fills_a_disk_goes_alone()
    {
        var machine = (await LabMachineFiles.AllAsync())[2];
        await using var disk = await SmallDisk.GiveAsync(machine);
        await using var tenant = await Tenant.EnterAsync(lab, machine);
        await tenant.RunAsync("neighbour", "busybox dd if=/dev/zero of=/d/some bs=1M count=20; sleep 1000");
        var before = ContainerOf(await tenant.PodAsync("neighbour", p => p.GetProperty("phase").GetString() == "Running"));

        await tenant.RunAsync("greedy", "busybox dd if=/dev/zero of=/d/full bs=1M; sleep 1000");

        using var greedy = JsonDocument.Parse(await tenant.EndedAsync("greedy"));
        Assert.Equal("Evicted", greedy.RootElement.GetProperty("status").GetProperty("reason").GetString());
        await LabFaults.WholeAsync();
        Assert.Equal(before, ContainerOf(await tenant.PodAsync("neighbour", p => p.GetProperty("phase").GetString() == "Running")));

        static string ContainerOf(string pod)
        {
            using var json = JsonDocument.Parse(pod);
            return json.RootElement.GetProperty("status").GetProperty("containerStatuses")[0].GetProperty("containerID").GetString()!;
        }
    }

    [Fact]
    public async Task Directories_too_deep_for_any_path_are_removed_with_his_pod()
    {
        var machines = await LabMachineFiles.AllAsync();
        await using var tenant = await Tenant.EnterAsync(lab, machines[0]);
        await tenant.RunAsync("deep", $"cd /d; i=0; while [ $i -lt 100 ]; do busybox mkdir {new string('x', 250)} && cd -P {new string('x', 250)} || exit 1; i=$((i+1)); done; echo x > file");
        using var pod = JsonDocument.Parse(await tenant.EndedAsync("deep"));
        Assert.Equal("Succeeded", pod.RootElement.GetProperty("status").GetProperty("phase").GetString());

        (await tenant.Api.SendAsync(HttpMethod.Delete, Tenant.Home + "/pods/deep")).Succeeded();
        var left = machines[0]["kubelet/pods/" + pod.RootElement.GetProperty("metadata").GetProperty("uid").GetString()];
        await LabFixture.EventuallyAsync("the pod's directory is gone", TimeSpan.FromMinutes(1), () => Task.FromResult((!Directory.Exists(left), left)));
        await tenant.RunAsync("next", "true");
        await tenant.EndedAsync("next");
    }

    [Fact]
    public async Task Numbers_chosen_to_look_alike_keep_no_server_busy()
    {
        var machines = await LabMachineFiles.AllAsync();
        await using var tenant = await Tenant.EnterAsync(lab, machines[0]);
        (await tenant.Api.PostAsync(Tenant.Home + "/configmaps", """{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"numbers"}}""")).Succeeded();

        // All the same to whoever reads them as floating-point numbers. The attacker gives up after 30 seconds, and fails.
        var numbers = string.Join(',', Enumerable.Range(0, 120_000).Select(i => $"1000000000000000000{i:000000}"));
        (await tenant.Api.SendAsync(HttpMethod.Patch, Tenant.Home + "/configmaps/numbers", $$$"""{"metadata":{"finalizers":[{{{numbers}}}]}}""", "application/strategic-merge-patch+json")).WasRefused();
    }

    [Fact]
    public async Task Watches_that_he_does_not_read_are_ended()
    {
        const int Watches = 10;
        var machines = await LabMachineFiles.AllAsync();
        await using var tenant = await Tenant.EnterAsync(lab, machines[0]);
        var before = await OpenWatchesAsync();
        var ignored = await Task.WhenAll(Enumerable.Range(0, Watches).Select(_ => tenant.Api.IgnoreAsync(Tenant.Home + "/configmaps?watch=1")));
        try
        {
            // More than the connections hold by themselves.
            var text = new string('x', 900_000);
            (await tenant.Api.PostAsync(Tenant.Home + "/configmaps", """{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"big"}}""")).Succeeded();
            for (var i = 0; i < 30; i++)
            {
                (await tenant.Api.PatchAsync(Tenant.Home + "/configmaps/big", $$$"""{"data":{"i":"{{{i}}}","text":"{{{text}}}"}}""")).Succeeded();
            }

            await LabFixture.EventuallyAsync("the watches are ended", TimeSpan.FromMinutes(3), async () =>
            {
                var open = await OpenWatchesAsync();
                return (open <= before + (Watches / 2), $"{open} watches, {before} before"); // components' own come and go
            });
        }
        finally
        {
            Array.ForEach(ignored, w => w.Dispose());
        }

        async Task<int> OpenWatchesAsync()
        {
            var metrics = await lab.KubectlAsync("get", "--raw", "/metrics", "--server", machines[0].ApiServer.ToString());
            return int.Parse(Regex.Match(metrics, """^apiserver_longrunning_requests\{verb="WATCH"\} (\d+)""", RegexOptions.Multiline | RegexOptions.IgnoreCase).Groups[1].Value, CultureInfo.InvariantCulture);
        }
    }
}
