using Trireme.Bench.Macro;
using Trireme.Storage.Etcd;

namespace Trireme.Bench.Compare;

/// <summary>A new etcd cluster and one contender's components, with the same settings for every contender.</summary>
internal sealed class ControlPlane : IDisposable
{
    private const string AuditPolicy = """
        apiVersion: audit.k8s.io/v1
        kind: Policy
        omitStages: [RequestReceived]
        rules:
        - {level: None, verbs: [get, list, watch]}
        - level: None
          resources: [{group: coordination.k8s.io}, {group: events.k8s.io}, {group: "", resources: [events]}]
        - {level: Metadata}
        """;

    private readonly string[] _endpoints;

    public ControlPlane(FileInfo etcd, int members)
    {
        Credentials.Write(Processes.Folder);
        File.WriteAllText(PathOf("audit.yaml"), AuditPolicy);
        Client = new ClusterUnderTest(PathOf("kubeconfig"));
        _endpoints = [.. Enumerable.Range(0, members).Select(n => $"https://127.0.0.1:{2400 + n}")];
        var peers = Enumerable.Range(0, members).Select(n => $"https://127.0.0.1:{2500 + n}").ToList();
        for (var n = 0; n < members; n++)
        {
            var flags = $"""
                --name=m{n} --initial-cluster={string.Join(',', peers.Select((url, i) => $"m{i}={url}"))}
                --listen-client-urls={_endpoints[n]} --advertise-client-urls={_endpoints[n]}
                --listen-peer-urls={peers[n]} --initial-advertise-peer-urls={peers[n]}
                --cert-file=tls.crt --key-file=tls.key --trusted-ca-file=ca.crt --client-cert-auth
                --peer-cert-file=tls.crt --peer-key-file=tls.key --peer-trusted-ca-file=ca.crt
                --snapshot-count=10000 --log-level=warn
                """;
            Processes.Start("etcd", [etcd.FullName, .. flags.Split()]);
        }
    }

    public static IReadOnlyList<string> Components { get; } = ["apiserver", "controller-manager", "scheduler"];

    public ProcessSet Processes { get; } = new();

    public ClusterUnderTest Client { get; }

    public EtcdOptions Etcd =>
        new()
        {
            Endpoints = [.. _endpoints.Select(url => new Uri(url))],
            Tls = new(PathOf("ca.crt"), PathOf("tls.crt"), PathOf("tls.key")),
        };

    public async Task StartAsync(Contender contender, CancellationToken cancellationToken)
    {
        const string ClientFlags = "--kubeconfig=kubeconfig --secure-port=0";
        Start(
            "apiserver",
            $"""
            --etcd-servers={string.Join(',', _endpoints)}
            --etcd-cafile=ca.crt --etcd-certfile=tls.crt --etcd-keyfile=tls.key
            --bind-address=127.0.0.1 --advertise-address=192.0.2.1 --service-cluster-ip-range=10.96.0.0/16
            --client-ca-file=ca.crt --tls-cert-file=tls.crt --tls-private-key-file=tls.key
            --service-account-key-file=tls.pub --service-account-signing-key-file=tls.key
            --service-account-issuer=https://bench --audit-policy-file=audit.yaml --audit-log-path=audit.log
            """
        );
        await AwaitAsync("/readyz", cancellationToken);
        Start("controller-manager", $"{ClientFlags} --root-ca-file=ca.crt --node-monitor-grace-period=50s");
        Start("scheduler", ClientFlags);
        await AwaitAsync("/api/v1/namespaces/default/serviceaccounts/default", cancellationToken);
        await AwaitAsync(
            "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler",
            cancellationToken
        );
        await Measurements.PrepareAsync(Client).WaitAsync(cancellationToken);

        void Start(string component, string flags) =>
            Processes.Start(component, [.. contender.Command(component), .. flags.Split()]);
    }

    public void Dispose()
    {
        Client.Dispose();
        Processes.Dispose();
    }

    private string PathOf(string name) => Path.Combine(Processes.Folder, name);

    private Task AwaitAsync(string path, CancellationToken cancellationToken) =>
        Processes.AwaitAsync(path, () => RespondsAsync(path, cancellationToken), cancellationToken);

    private async Task<bool> RespondsAsync(string path, CancellationToken cancellationToken)
    {
        try
        {
            using var response = await Client.Http.GetAsync(path, cancellationToken);
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
