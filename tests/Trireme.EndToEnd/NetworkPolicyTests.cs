using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.TestKit.Network;

namespace Trireme.EndToEnd;

/// <summary>Policies with the rights, the runtime and the bridge of real machines.</summary>
public class NetworkPolicyTests(LabFixture lab)
{
    private const string Policy = """
        apiVersion: networking.k8s.io/v1
        kind: NetworkPolicy
        metadata: {name: fence, labels: {test: fence}}
        spec:
          podSelector: {matchLabels: {run: fenced}}
          policyTypes: [Ingress, Egress]
          ingress: [{from: [{podSelector: {matchLabels: {run: friend}}}], ports: [{port: http}]}]
          egress:
          - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]
            ports: [{port: 53, protocol: UDP}]
        """;

    private static readonly (string Name, string Node, int Port)[] s_pods = [("fenced", "server-1", 8061), ("friend", "server-2", 8062), ("neighbour", "server-1", 8063)];
    private static readonly byte[] s_query = [0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 10, .. "kubernetes"u8, 7, .. "default"u8, 3, .. "svc"u8, 7, .. "cluster"u8, 5, .. "local"u8, 0, 0, 1, 0, 1];

    [Fact]
    public async Task A_fenced_pod_gets_ready_resolves_names_and_is_reached_by_its_friend_alone()
    {
        try
        {
            await lab.AskAsync(["apply", "-f", "-"], string.Join("\n---\n", s_pods.Select(Manifest).Prepend(Policy)));
            await lab.AskAsync(["wait", "pods", "-l", "test=fence", "--for=condition=Ready", "--timeout=120s"]);
            using var fenced = await FindAsync(0);
            using var friend = await FindAsync(1);
            using var neighbour = await FindAsync(2);

            await UntilAsync("the friend comes in", () => friend.ReachesAsync(fenced));
            await UntilAsync("others reach each other", () => neighbour.ReachesAsync(friend));
            await UntilAsync("the node's DNS server answers", fenced.ResolvesAsync);

            // The friend is the control: on a stalled host, every connection times out.
            await UntilAsync("nothing else passes", async () =>
                await Task.WhenAll(friend.ReachesAsync(fenced), neighbour.ReachesAsync(fenced), fenced.ReachesAsync(friend), fenced.ReachesAsync(neighbour)) is [true, false, false, false]);
            await UntilAsync("the pod is held to its address", async () => (await TablesAsync("server-1", "ruleset", "bridge")).Contains($"\" . {fenced.Address.Address}", StringComparison.Ordinal));

            await lab.AskAsync(["delete", "networkpolicy", "fence", "--ignore-not-found"]);
            await UntilAsync("the neighbour comes in", () => neighbour.ReachesAsync(fenced));
        }
        finally
        {
            await lab.AskAsync(["delete", "networkpolicies,pods", "-l", "test=fence"]);
        }

        foreach (var server in LabFaults.Servers)
        {
            await UntilAsync($"{server} has no table of policies", async () => !(await TablesAsync(server, "tables")).Contains("trireme-policy", StringComparison.Ordinal));
        }
    }

    private static string Manifest((string Name, string Node, int Port) pod) => $$"""
        apiVersion: v1
        kind: Pod
        metadata: {name: {{pod.Name}}, labels: {run: {{pod.Name}}, test: fence} }
        spec:
          nodeName: {{pod.Node}}
          terminationGracePeriodSeconds: 1
          containers:
          - name: demo
            image: localhost/trireme:dev
            args: [demo, --port, "{{pod.Port}}"]
            ports: [{name: http, containerPort: {{pod.Port}} }]
            readinessProbe: {tcpSocket: {port: http}, periodSeconds: 1}
        """;

    private static Task<string> TablesAsync(string machine, params string[] what) => Shell.RunAsync("ip", ["netns", "exec", $"trireme-{LabFixture.Name}-{machine}", "nft", "list", .. what]);

    private static Task UntilAsync(string what, Func<Task<bool>> holds) => LabFixture.EventuallyAsync(what, LabFaults.Deadline, async () => (await holds(), "it is not so"));

    private async Task<Inside> FindAsync(int pod)
    {
        var address = await lab.AskAsync(["get", "pod", s_pods[pod].Name, "-o", "jsonpath={.status.podIP}"]);
        var process = await Shell.RunAsync("pgrep", ["-f", $"^/usr/local/bin/trireme demo --port {s_pods[pod].Port}"]);
        return new Inside(new NetworkNamespace(process.Trim()), new IPEndPoint(IPAddress.Parse(address.Trim()), s_pods[pod].Port));
    }

    private sealed record Inside(NetworkNamespace Network, IPEndPoint Address) : IDisposable
    {
        public Task<bool> ReachesAsync(Inside other) => TryAsync(SocketType.Stream, (socket, stop) => socket.ConnectAsync(other.Address, stop).AsTask());

        public Task<bool> ResolvesAsync() => TryAsync(SocketType.Dgram, async (socket, stop) =>
        {
            await socket.SendToAsync(s_query, new IPEndPoint(ClusterDefaults.NodeLocalDns, 53), stop);
            await socket.ReceiveAsync(new byte[512], stop);
        });

        public void Dispose() => Network.Dispose();

        private async Task<bool> TryAsync(SocketType type, Func<Socket, CancellationToken, Task> attempt)
        {
            using var socket = Network.Within(() => new Socket(AddressFamily.InterNetwork, type, ProtocolType.Unspecified));
            using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(1));
            try
            {
                await attempt(socket, patience.Token);
                return true;
            }
            catch (Exception e) when (e is OperationCanceledException or SocketException)
            {
                return false;
            }
        }
    }
}
