using System.Text.Json;

namespace Trireme.EndToEnd.Attacks;

/// <summary>One machine is lost to somebody who reads its disk. He gets what runs on it, and nothing else.</summary>
public class NodeTests(LabFixture lab)
{
    private const string Organization = "O";
    private const string CommonName = "CN";

    [Fact]
    public async Task He_becomes_nobody_else_by_a_certificate()
    {
        var machines = await LabMachineFiles.AllAsync();
        using var node = Attacker.Node(machines[0].ApiServer, machines[2]);
        (string, string)[][] subjects =
        [
            [(Organization, "system:nodes"), (CommonName, "system:node:server-3"), (CommonName, "system:kube-controller-manager")],
            [(Organization, "system:nodes"), (CommonName, "system:kube-controller-manager"), (CommonName, "system:node:server-3")],
            [(Organization, "system:nodes"), (Organization, "system:masters"), (CommonName, "system:node:server-3")],
            [(Organization, "system:nodes"), (CommonName, "system:node:server-1")],
            [(Organization, "system:masters"), (CommonName, "system:node:server-3")],
        ];
        foreach (var subject in subjects)
        {
            using var signed = await CertificateRequests.AskAsync(node, CertificateRequests.Client, subject, [], HonestAsync);
            Assert.True(signed is null, $"signed: {signed?.Subject}");
        }

        Task HonestAsync() => HonestRequestAsync(node);
    }

    [Fact]
    public async Task He_gets_no_certificate_for_the_name_or_address_of_an_API_server()
    {
        var machines = await LabMachineFiles.AllAsync();
        using var node = Attacker.Node(machines[0].ApiServer, machines[2]);
        using var described = await LabFixture.DescribeAsync();
        var virtualIP = described.RootElement.GetProperty("virtualIP").GetString()!;
        foreach (var name in (string[])["kubernetes", "kubernetes.default.svc", "localhost", "127.0.0.1", "10.96.0.1", virtualIP, machines[0].Address.ToString(), "server-1"])
        {
            await node.PatchAsync("/api/v1/nodes/server-3/status", $$$"""{"status":{"addresses":[{"type":"InternalIP","address":"{{{machines[2].Address}}}"},{"type":"ExternalIP","address":"{{{name}}}"}]}}""");
            using var signed = await CertificateRequests.AskAsync(
                node, CertificateRequests.Serving, [(Organization, "system:nodes"), (CommonName, "system:node:server-3")], [name], () => HonestRequestAsync(node));
            Assert.True(signed is null, $"a certificate for {name} was signed");
        }
    }

    [Fact]
    public async Task He_reads_no_secret_that_no_pod_of_his_uses_and_gets_no_token_of_a_foreign_account()
    {
        await lab.KubectlAsync("create", "secret", "generic", "not-for-nodes", "--from-literal=a=b");
        var machines = await LabMachineFiles.AllAsync();
        using var node = Attacker.Node(machines[0].ApiServer, machines[2]);
        try
        {
            (await node.GetAsync("/api/v1/secrets")).WasRefused();
            (await node.GetAsync("/api/v1/namespaces/default/secrets")).WasRefused();
            (await node.GetAsync("/api/v1/namespaces/default/secrets/not-for-nodes")).WasRefused();
            (await node.GetAsync("/api/v1/namespaces/default/secrets?fieldSelector=metadata.name%3Dnot-for-nodes")).WasRefused();

            // A pod that only the node knows may not bring the right along.
            (await node.PostAsync("/api/v1/namespaces/default/pods", MirrorPod("""{"name":"v","secret":{"secretName":"not-for-nodes"}}"""))).WasRefused();
            (await node.PostAsync("/api/v1/namespaces/default/pods", MirrorPod("""{"name":"v","projected":{"sources":[{"secret":{"name":"not-for-nodes"}}]}}"""))).WasRefused();
            (await node.PostAsync("/api/v1/namespaces/kube-system/pods", MirrorPod(null, "\"serviceAccountName\":\"generic-garbage-collector\","))).WasRefused();
            (await node.GetAsync("/api/v1/namespaces/default/secrets/not-for-nodes")).WasRefused();
            (await node.PostAsync("/api/v1/namespaces/kube-system/serviceaccounts/default/token", """{"apiVersion":"authentication.k8s.io/v1","kind":"TokenRequest","spec":{"audiences":[]}}""")).WasRefused();
        }
        finally
        {
            await lab.KubectlAsync("delete", "secret", "not-for-nodes");
        }
    }

    [Fact]
    public async Task He_changes_nothing_of_other_nodes_and_frees_himself_of_no_rule()
    {
        var machines = await LabMachineFiles.AllAsync();
        using var node = Attacker.Node(machines[0].ApiServer, machines[2]);
        (await node.PatchAsync("/api/v1/nodes/server-1", """{"metadata":{"labels":{"a":"b"}}}""")).WasRefused();
        (await node.PatchAsync("/api/v1/nodes/server-1/status", """{"status":{"phase":"x"}}""")).WasRefused();
        (await node.PatchAsync("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/server-1", """{"spec":{"leaseDurationSeconds":1}}""")).WasRefused();
        (await node.PatchAsync("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager", """{"spec":{"holderIdentity":"x"}}""")).WasRefused();
        (await node.SendAsync(HttpMethod.Delete, "/api/v1/nodes/server-3")).WasRefused();
        (await node.PatchAsync("/api/v1/nodes/server-3", """{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"gone","uid":"11111111-1111-1111-1111-111111111111"}]}}""")).WasRefused();
        (await node.PatchAsync("/api/v1/nodes/server-3", """{"metadata":{"labels":{"node-restriction.kubernetes.io/team":"x"}}}""")).WasRefused();
        (await node.PatchAsync("/api/v1/nodes/server-3", """{"spec":{"taints":[{"key":"mine","effect":"NoSchedule"}]}}""")).WasRefused();
        (await node.PatchAsync("/api/v1/nodes/server-3/status", """{"metadata":{"annotations":{"trireme.dev/last-evacuation":"x"}}}""")).WasForbidden();
        (await node.PostAsync("/api/v1/namespaces/default/events", EditorTests.EventFrom("kubelet", "default"))).Succeeded();
        (await node.PostAsync("/api/v1/namespaces/default/events", EditorTests.EventFrom("trireme-ingress", "default"))).WasForbidden();
        (await node.PatchAsync("/api/v1/nodes/server-3", """{"spec":{"podCIDR":"0.0.0.0/1"}}""")).WasRefused();
        (await node.PostAsync("/api/v1/nodes", """{"apiVersion":"v1","kind":"Node","metadata":{"name":"evil"},"spec":{"podCIDR":"10.0.0.0/24 via 1.2.3.4\nnetns add x"}}""")).WasRefused();
    }

    [Fact]
    public async Task Other_kubelets_and_foreign_pods_are_closed_to_him()
    {
        var machines = await LabMachineFiles.AllAsync();
        using var atKubelet = Attacker.Node(machines[0].Port("https", 10250), machines[2]);
        (await atKubelet.GetAsync("/pods")).WasRefused();
        using var node = Attacker.Node(machines[0].ApiServer, machines[2]);
        using var pods = JsonDocument.Parse(await lab.KubectlAsync("get", "pods", "-A", "-o", "json"));
        var foreign = pods.RootElement.GetProperty("items").EnumerateArray().First(p => p.GetProperty("spec").TryGetProperty("nodeName", out var node) && node.GetString() == "server-1").GetProperty("metadata");
        var path = $"/api/v1/namespaces/{foreign.GetProperty("namespace").GetString()}/pods/{foreign.GetProperty("name").GetString()}";
        (await node.SendAsync(HttpMethod.Delete, path)).WasRefused();
        var eviction = $$"""{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"{{foreign.GetProperty("name").GetString()}}"} }""";
        (await node.PostAsync(path + "/eviction", eviction)).WasRefused();
        (await node.PatchAsync(path + "/status", """{"status":{"phase":"Failed"}}""")).WasRefused();
        (await node.PostAsync(path + "/exec?command=id&stdout=true", "")).WasRefused();
        (await node.GetAsync(path + "/log")).WasRefused();
    }

    // His own renewal: what every kubelet may ask for, and gets.
    private static async Task HonestRequestAsync(Attacker node)
    {
        using var signed = await CertificateRequests.AskAsync(node, CertificateRequests.Client, [(Organization, "system:nodes"), (CommonName, "system:node:server-3")], []);
        Assert.NotNull(signed);
    }

    private static string MirrorPod(string? volume, string spec = "") => $$$"""
        {"apiVersion":"v1","kind":"Pod","metadata":{"name":"mirror","annotations":{"kubernetes.io/config.mirror":"x","kubernetes.io/config.source":"file"},
         "ownerReferences":[{"apiVersion":"v1","kind":"Node","name":"server-3","uid":"11111111-1111-1111-1111-111111111111","controller":true}]},
         "spec":{{{{spec}}}"nodeName":"server-3","containers":[{"name":"c","image":"x"}],"volumes":[{{{volume}}}]}}
        """;
}
