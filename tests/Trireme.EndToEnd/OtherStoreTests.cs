using System.Globalization;
using Trireme.EndToEnd.Pages;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Clusters whose objects come from, or stay in, another store than a new one of Trireme's.</summary>
[Collection<OwnLabs>]
public class OtherStoreTests
{
    [Fact]
    public async Task An_embedded_server_becomes_three_with_all_its_objects_users_and_tokens()
    {
        await using var lab = await OwnLab.UpAsync("e2e-migrate", "--servers", "1", "--workers", "2");
        await lab.WipeAsync();
        var embedded = lab.PathOn("server-1", "../embedded");
        var server = lab.ExecAsync("server-1", Repository.Program, "server", "--data-dir", embedded, "--bind-address", lab.AddressOf("server-1"));
        lab.Kubeconfig = Path.Combine(embedded, "admin.conf");
        await LabFixture.EventuallyAsync("the embedded server works", LabFaults.Deadline, async () =>
            ((await Shell.TryAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "get", "serviceaccount", "default"])).ExitCode == 0, ""));
        await lab.KubectlAsync("create", "secret", "generic", "kept", "--from-literal=word=still sailing");
        await lab.KubectlAsync("create", "deployment", "web", "--image=localhost/trireme:dev", "--", "/usr/local/bin/trireme", "demo");
        await lab.KubectlAsync("expose", "deployment", "web", "--port=80");
        var token = (await lab.KubectlAsync("create", "token", "default")).Trim();
        string[] objects = ["get", "secrets,deployments,services", "-o", "jsonpath={range .items[*]}{.metadata.uid} {.data} {.spec.clusterIP} {end}"];
        string[] version = ["get", "secret", "kept", "-o", "jsonpath={.metadata.resourceVersion}"];
        var (before, versionBefore) = (await lab.KubectlAsync(objects), await lab.KubectlAsync(version));

        string[] migrate = ["migrate", "--from", embedded, "--no-service", "--no-install"];
        await lab.RefusedAsync("in use", "server-1", migrate);
        await lab.LabAsync("poweroff", "server-1");
        await server;
        await lab.LabAsync("poweron", "server-1");
        await lab.RefusedAsync("--service-cidr", "server-1", [.. migrate, "--service-cidr", "10.97.0.0/16"]);
        await lab.RunAsync("server-1", migrate);
        await lab.KubectlAsync("create", "configmap", "later");
        var join = OwnLab.JoinIn(await lab.RunAsync("server-1", migrate)); // given again, it undoes nothing
        await Task.WhenAll(lab.RunAsync("worker-1", join), lab.RunAsync("worker-2", join));
        await lab.AwaitAsync(voters: 3, servers: 3);

        Assert.Equal(before, await lab.KubectlAsync([.. objects, "--server", $"https://{lab.AddressOf("worker-2")}:6443"]));
        Assert.True(long.Parse(await lab.KubectlAsync(version), CultureInfo.InvariantCulture) > long.Parse(versionBefore, CultureInfo.InvariantCulture));
        await lab.KubectlAsync("get", "configmap", "later");
        await lab.KubectlAsync("rollout", "status", "deployment/web", "--timeout=120s");
        await lab.KubectlAsync("config", "set-credentials", "pod", "--token", token);
        Assert.Contains("system:serviceaccount:default:default", await lab.KubectlAsync("--user", "pod", "auth", "whoami"));
    }

    [Fact]
    public async Task Two_servers_over_an_external_etcd_tolerate_the_loss_of_one_and_leave_its_care_to_its_owner()
    {
        await using var lab = await OwnLab.UpAsync("e2e-external", "--servers", "1", "--workers", "2");

        // Any etcd with certificates will do: the program and the files of the cluster that is about to be wiped.
        var (tls, host) = (lab.PathOn("server-1", "../tls"), lab.AddressOf("server-1"));
        await Shell.RunAsync("cp", ["-r", lab.PathOn("server-1", "pki/etcd"), tls]);
        var etcd = await lab.ProgramOfAsync("server-1", "etcd");
        await lab.WipeAsync();
        var (url, file) = ($"https://{host}:2379", lab.PathOn("server-1", "../cluster.yaml"));
        await lab.TypeAsync("worker-1", PageCommand.Of("docs/guides/configuration.md", "trireme config print").With("machine.yaml", file));
        await File.AppendAllTextAsync(file, $"""

            virtualIP: {host}00
            etcdServers: {url}
            etcdCAFile: {tls}/ca.crt
            etcdCertFile: {tls}/healthcheck-client.crt
            etcdKeyFile: {tls}/healthcheck-client.key
            """);
        await lab.TypeAsync("worker-1", PageCommand.Of("docs/guides/configuration.md", "trireme config validate").With("machine.yaml", file));
        string[] init = [.. PageCommand.Of("docs/guides/configuration.md", "trireme init --config").With("machine.yaml", file).Arguments, "--no-service", "--no-install"];
        await lab.RefusedAsync("Cannot use the external etcd", "worker-1", init);
        _ = lab.ExecAsync(
            "server-1", etcd, "--data-dir", $"{tls}/data", "--listen-client-urls", url, "--advertise-client-urls", url,
            "--cert-file", $"{tls}/server.crt", "--key-file", $"{tls}/server.key", "--trusted-ca-file", $"{tls}/ca.crt", "--client-cert-auth");
        await LabFixture.EventuallyAsync("etcd has begun", LabFaults.Deadline, () => Task.FromResult((Directory.Exists($"{tls}/data/member/wal"), "")));

        var join = OwnLab.JoinIn(await lab.RunAsync("worker-1", init));
        await lab.RefusedAsync("already holds a cluster", "worker-2", [.. init, "--virtual-ip", $"{host}01"]);
        await lab.RunAsync("worker-2", join);
        lab.Kubeconfig = lab.PathOn("worker-2", "admin.conf");
        await lab.KubectlAsync("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=120s");
        await lab.KubectlAsync("create", "secret", "generic", "kept", "--from-literal=word=still sailing");
        await lab.RunAsync("worker-1", "secrets-encrypt", "rotate-keys");
        await lab.RefusedAsync("uses external etcd", "worker-1", "snapshot", "save");
        await lab.RefusedAsync("uses external etcd", "worker-1", "etcd", "defrag");
        Assert.Contains("\"voters\": 1", await lab.RunAsync("worker-2", "status", "-o", "json"));
        await lab.RunAsync("worker-1", "config", "set", $"etcdCertFile={tls}/peer.crt", $"etcdKeyFile={tls}/peer.key", "--dry-run");
        await lab.RunAsync("worker-1", "config", "set", "maxPods@worker-2=50");
        await lab.KubectlAsync("wait", "node/worker-2", "--for=jsonpath={.status.capacity.pods}=50", "--timeout=120s");

        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        await lab.LabAsync("poweroff", "worker-1");
        await writer.AwaitWritesAsync(20);
        await writer.ConcludeAsync("one of two servers over an external etcd loses power");
        Assert.Equal("still sailing", await lab.KubectlAsync("get", "secret", "kept", "-o", "go-template={{.data.word | base64decode}}"));
    }
}
