using Trireme.Cluster;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Tests.Commands;

public sealed class K3sMigrationTests : IDisposable
{
    private const string Secret = "K10planted0123456789abcdef";

    private readonly TempDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_server_file_becomes_a_valid_file_and_the_rest_is_named()
    {
        Write(
            "config.yaml",
            $"""
            cluster-init: true
            token: {Secret}
            node-name: Pi-1
            node-ip: 192.0.2.5
            cluster-cidr: 10.42.0.0/16
            service-cidr: [10.43.0.0/16]
            disable: [traefik, "servicelb,local-storage"]
            tls-san: api.example.org
            node-label: [topology.kubernetes.io/zone=a, disk=ssd]
            node-taint: node-role.kubernetes.io/control-plane=true:NoSchedule
            etcd-snapshot-schedule-cron: 0 */6 * * *
            etcd-s3: true
            etcd-s3-bucket: backups
            etcd-s3-folder: home
            etcd-s3-endpoint: s3.example.org:9000
            etcd-s3-secret-key: {Secret}
            kubelet-arg:
              - max-pods=200
              - eviction-hard=memory.available<500Mi,nodefs.available<10%
              - kube-reserved=cpu=200m,ephemeral-storage=1Gi
              - config=/etc/rancher/k3s/kubelet.yaml
              - made-up=1
            """
        );

        var result = await MigrateAsync();

        var config = MachineConfig.ParseWishes(result.Output, "output", MachineRole.Worker);
        var expected = new Dictionary<string, string>
        {
            ["role"] = "server",
            ["name"] = "pi-1",
            ["advertiseAddress"] = "192.0.2.5",
            ["podCIDR"] = "10.42.0.0/16",
            ["serviceCIDR"] = "10.43.0.0/16",
            ["disable"] = "ingress,load-balancer",
            ["zone"] = "a",
            ["schedulable"] = "false",
            ["snapshotInterval"] = "6h",
            ["snapshotTarget"] = "s3://backups/home?endpoint=https://s3.example.org:9000",
            ["maxPods"] = "200",
            ["reservedCPU"] = "200m",
            ["kubeletArgs"] = "--node-labels=disk=ssd --eviction-hard=memory.available<500Mi,nodefs.available<10%",
        };
        string[] omitted =
        [
            "disable local-storage",
            "kubelet-arg kube-reserved ephemeral-storage",
            "kubelet-arg config",
            "kubelet-arg made-up",
            "cluster-init",
            "token",
            "tls-san",
            "etcd-s3-secret-key",
        ];
        Assert.Equal(expected, expected.Keys.ToDictionary(key => key, config.ValueOf));
        Assert.Equal(omitted, result.Errors.Trim().Split('\n').Select(line => line.Split(": ")[1]));
        Assert.DoesNotContain(Secret, result.Output + result.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Drop_ins_replace_values_in_order_and_append_with_a_plus(bool hasMainFile)
    {
        if (hasMainFile)
        {
            Write("config.yaml", "node-name: main\nnode-label: [replaced=1]\n");
        }

        Write("config.yaml.d/20-b.YML", "node-label+: b=2\nnode-name: last\n");
        Write("config.yaml.d/10-a.yaml", """{"node-label": ["a=1"], "node-name": "first"}""");
        Write("config.yaml.d/15-empty.yaml", "# nothing\n");
        Write("config.yaml.d/30-c.yaml.bak", "node-name: ignored\n");

        var config = MachineConfig.ParseWishes((await MigrateAsync()).Output, "output", MachineRole.Worker);

        Assert.Equal(
            ("last", "--node-labels=a=1,b=2", MachineRole.Worker),
            (config.Name, config.KubeletArgs, config.Role)
        );
    }

    [Theory]
    [InlineData($"datastore-endpoint: mysql://root:{Secret}@tcp(db:3306)/k3s", 0)]
    [InlineData($"datastore-endpoint: https://root:{Secret}@db:2379", 0)]
    [InlineData($"server: x\n{Secret}::server:", 0)]
    [InlineData($"kubelet-arg: [{Secret}]\ndisable: {Secret}", 0)]
    [InlineData($"server: x\ntoken: *{Secret}", 1)]
    [InlineData($"server: x\ntoken: \"{Secret}\\q\"", 1)]
    public async Task No_secret_is_printed(string yaml, int exitCode)
    {
        Write("config.yaml", yaml);

        var result = await MigrateAsync();

        Assert.Equal(exitCode, result.ExitCode);
        Assert.NotEmpty(result.Errors);
        Assert.DoesNotContain(Secret, result.Output + result.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("apiVersion: trireme.dev/v1alpha1\nkind: MachineConfig\nmaxPods: 60", "maxPods: \"60\"")]
    [InlineData("maxPods: 60\ndisable: dns", "must have apiVersion")]
    [InlineData("replicas: 3", "must have apiVersion")]
    public async Task Another_file_is_not_taken_for_one_of_k3s(string yaml, string expected)
    {
        Write("config.yaml", yaml);

        var result = await MigrateAsync();

        Assert.Contains(expected, result.Output + result.Errors, StringComparison.Ordinal);
    }

    private void Write(string name, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_folder[name])!);
        File.WriteAllText(_folder[name], text);
    }

    private Task<ProcessResult> MigrateAsync() =>
        Cli.Command("config", "migrate", _folder["config.yaml"]).RunAsync(TestContext.Current.CancellationToken);
}
