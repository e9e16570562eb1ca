using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Text.RegularExpressions;
using Trireme.EndToEnd.Checks;
using Trireme.EndToEnd.Pages;
using Trireme.Lab;

namespace Trireme.EndToEnd;

/// <summary>The steps of the operations manual that no other scenario takes.</summary>
[Collection<OwnLabs>]
public class RunbookTests
{
    private const string Name = "e2e-runbook";
    private const string Server = "server-1";
    private const string Worker = "worker-1";

    [Fact]
    public async Task A_year_of_sleep_lost_rights_a_rotation_that_is_taken_back_snapshots_other_engines_and_a_wiped_first_server()
    {
        await using var lab = await OwnLab.UpAsync(Name, "--servers", "1", "--workers", "1");
        await SleepAsync(lab);
        await LoseRightsAsync(lab);
        await AbortAsync(lab);
        await PauseAutomationAsync(lab);
        await KeepSnapshotsAsync(lab);
        await ChangeEnginesAsync(lab);
        await WipeAsync(lab);
        await BeginAnewAsync(lab);
    }

    [Fact]
    public async Task A_full_store_says_what_fills_it_takes_deletes_and_leases_and_heals_when_there_is_room()
    {
        await using var lab = await OwnLab.UpAsync("e2e-full", "--servers", "1");
        await lab.LabAsync("poweroff", Server);
        lab.Set(Server, "etcdQuota", "64Mi");
        await lab.LabAsync("poweron", Server);
        await AwakeAsync(lab);

        // No namespace may take more than an eighth.
        string[] greedy = [.. Enumerable.Range(0, 12).Select(i => $"greedy-{i}")], modest = ["modest-0", "modest-1", "modest-2"];
        await Task.WhenAll(greedy.Concat(modest).Select(space => lab.KubectlAsync("create", "namespace", space)));
        var written = await CreateAsync(lab, """{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"held","finalizers":["example.org/slow"]}}""");
        written.Succeeded("an object with a finalizer");
        Violation.IsFound("not refused", () => AssertRefusedAsFull(written));
        var count = 0;
        do
        {
            written = await CreateAsync(lab, Large(greedy[count++ / 7 % greedy.Length]));
        }
        while (count < 120 && !written.Errors.Contains("reserved for deletes and leases", StringComparison.Ordinal)); // an answer that is lost on the way is no refusal

        AssertRefusedAsFull(written);
        (await CreateAsync(lab, """{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"operator"}}""")).Succeeded("a lease");
        await lab.KubectlAsync("delete", "configmap", "held", "--wait=false");
        await lab.KubectlAsync("patch", "configmap", "held", "-p", """{"metadata":{"finalizers":null}}""");
        await LabFixture.EventuallyAsync("an event says what fills the store", TimeSpan.FromMinutes(2), async () =>
        {
            var events = await lab.KubectlAsync("get", "events", "--field-selector", "reason=StoreNearlyFull");
            return (events.Contains("configmaps in namespace greedy-", StringComparison.Ordinal), events);
        });
        Assert.Contains("to see what fills it", await lab.RunAsync(Server, "status", "-o", "json"));

        // One write might still fit at the edge of the reserve; this many do only when the room is back.
        await lab.KubectlAsync(["delete", "namespace", .. greedy]);
        count = 0;
        await LabFixture.EventuallyAsync("writes are taken again", TimeSpan.FromMinutes(3), async () =>
        {
            written = await CreateAsync(lab, Large(modest[count / 5]));
            return (written.ExitCode == 0 && ++count == 15, written.Errors);
        });

        static void AssertRefusedAsFull(ShellResult write) =>
            Assert.True(write.ExitCode != 0 && write.Errors.Contains("reserved for deletes and leases", StringComparison.Ordinal), $"not refused for lack of room: {write}");

        static string Large(string space) => $$$"""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"generateName":"large-","namespace":"{{{space}}}"},"data":{"x":"{{{new string('x', 1_000_000)}}}"}}""";
    }

    private static async Task SleepAsync(OwnLab lab)
    {
        var before = await File.ReadAllTextAsync(lab.PathOn(Server, "pki/apiserver.crt"));
        await lab.RunAsync(Server, "certs", "renew", "apiserver");
        Assert.NotEqual(before, await File.ReadAllTextAsync(lab.PathOn(Server, "pki/apiserver.crt")));

        await Task.WhenAll(lab.LabAsync("poweroff", Server), lab.LabAsync("poweroff", Worker));
        Age(lab, Server);
        Age(lab, Worker);
        await Task.WhenAll(lab.LabAsync("poweron", Server), lab.LabAsync("poweron", Worker));
        await AwakeAsync(lab);
        await CheckCertificatesAsync(Server);
        await Violation.IsFoundAsync($"{Worker}: exit code 1\n", () => CheckCertificatesAsync(Worker));

        var token = (await lab.RunAsync(Server, "token", "create")).Trim();
        await lab.RunAsync(Worker, "certs", "renew", "--token", token);
        await lab.RunAsync(Server, "token", "delete", token);
        Assert.DoesNotContain(token.Split('.')[0], await lab.RunAsync(Server, "token", "list"));
        await CheckCertificatesAsync(Worker);
        await lab.KubectlAsync("run", "awake", "--image=localhost/trireme:dev", $$$"""--overrides={"spec":{"nodeName":"{{{Worker}}}"}}""", "--", "demo");
        await lab.KubectlAsync("wait", "pod/awake", "--for=condition=Ready", "--timeout=180s");

        Task CheckCertificatesAsync(string machine) => lab.RunAsync(machine, "certs", "check");
    }

    /// <summary>Makes of each certificate of a machine the same one, a year later.</summary>
    private static void Age(OwnLab lab, string machine)
    {
        var authorities = ((string[])["ca", "etcd/ca", "front-proxy-ca"])
            .Select(name => X509Certificate2.CreateFromPemFile(lab.PathOn(Server, $"pki/{name}.crt"), lab.PathOn(Server, $"pki/{name}.key"))).ToList();
        foreach (var file in Directory.GetFiles(lab.PathOn(machine, "pki"), "*.crt", SearchOption.AllDirectories).Where(f => !f.EndsWith("ca.crt", StringComparison.Ordinal)))
        {
            using var leaf = X509Certificate2.CreateFromPem(File.ReadAllText(file));
            var authority = authorities.Single(a => a.Subject == leaf.Issuer);
            var request = new CertificateRequest(leaf.SubjectName, leaf.PublicKey, HashAlgorithmName.SHA256);
            leaf.Extensions.ToList().ForEach(request.CertificateExtensions.Add);
            var now = TimeProvider.System.GetUtcNow();
            using var aged = request.Create(authority.SubjectName, X509SignatureGenerator.CreateForECDsa(authority.GetECDsaPrivateKey()!), now.AddDays(-400), now.AddDays(-35), [1, 2, 3]);
            File.WriteAllText(file, aged.ExportCertificatePem() + "\n");
        }
    }

    private static async Task LoseRightsAsync(OwnLab lab)
    {
        await lab.RunAsync(Server, "certs", "super-admin");
        await lab.KubectlAsync(
            "patch", "clusterrolebinding", "trireme:cluster-admins", "-p", """{"metadata":{"annotations":{"rbac.authorization.kubernetes.io/autoupdate":"false"}},"subjects":[]}""");
        await LabFixture.EventuallyAsync("admin.conf opens nothing", LabFaults.Deadline, async () =>
        {
            var read = await Shell.TryAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "get", "secrets"]);
            return (read.Errors.Contains("Forbidden", StringComparison.Ordinal), read.ToString());
        });
        await Shell.RunAsync(
            "kubectl",
            ["--kubeconfig", lab.PathOn(Server, "super-admin.conf"), "patch", "clusterrolebinding", "trireme:cluster-admins", "-p", """{"subjects":[{"kind":"Group","name":"trireme:cluster-admins"}]}"""]);
        await lab.AwaitAsync(voters: 1, servers: 1);
    }

    private static async Task AbortAsync(OwnLab lab)
    {
        string[] files = ["pki/ca.crt", "pki/ca.key", "pki/sa.key", "pki/sa.pub"];
        var before = files.Select(f => File.ReadAllText(lab.PathOn(Server, f)).Trim()).ToList();
        await lab.LabAsync("stop", Worker);
        var rotation = lab.TryAsync(Server, "certs", "rotate-ca", "--authority", "cluster");
        await LabFixture.EventuallyAsync("it waits for the machine that hangs", LabFaults.Deadline, async () =>
        {
            var status = await lab.TryAsync(Server, "certs", "rotate-ca", "--status");
            return (status.Output.Contains(Worker, StringComparison.Ordinal) && File.ReadAllText(lab.PathOn(Server, files[0])).Trim() != before[0], status.ToString());
        });

        var abort = lab.RunAsync(Server, "certs", "rotate-ca", "--abort");
        await LabFixture.EventuallyAsync("the server has what it had", TimeSpan.FromMinutes(2), () =>
            Task.FromResult((files.Select(f => File.ReadAllText(lab.PathOn(Server, f)).Trim()).SequenceEqual(before), "")));
        await lab.LabAsync("cont", Worker);
        await Task.WhenAll(abort, rotation);
    }

    private static async Task PauseAutomationAsync(OwnLab lab)
    {
        await lab.RunAsync(Server, "automation", "pause", "--reason", "replacing a disk");
        Assert.Equal("replacing a disk", (await PausedAsync()).GetProperty("reason").GetString());

        await lab.RunAsync(Server, "automation", "resume");
        Assert.Equal(JsonValueKind.Null, (await PausedAsync()).ValueKind);

        async Task<JsonElement> PausedAsync()
        {
            var status = JsonElement.Parse(await lab.RunAsync(Server, "status", "-o", "json"));
            return status.GetProperty("automation").GetProperty("paused");
        }
    }

    private static async Task KeepSnapshotsAsync(OwnLab lab)
    {
        // A file from before there was such a setting.
        var config = lab.PathOn(Server, "config.yaml");
        await File.WriteAllLinesAsync(config, (await File.ReadAllLinesAsync(config)).Where(line => !line.StartsWith("snapshotKeep:", StringComparison.Ordinal)));
        Assert.Contains("snapshotKeep: \"28\"", await lab.TypeAsync(Server, PageCommand.Of("docs/guides/configuration.md", "trireme config migrate").With("old.yaml", config)));

        var practice = PageCommand.Of("docs/get-started/labs.md", "trireme lab exec").With("--name N", $"--name {Name}").With("/usr/bin/trireme", Repository.Executable)
            .With("/var/lib/trireme-labs/N", LabStore.Default(TimeProvider.System).FolderOf(Name));
        await practice.TypeAsync(Repository.Root);
        Assert.Contains(Server, await lab.TypeAsync(Server, PageCommand.Of("docs/guides/backup-restore.md", "trireme snapshot list")));

        var place = lab.PathOn(Server, "../elsewhere");
        lab.Set(Server, "snapshotKeep", "1");
        await lab.RunAsync(Server, "snapshot", "save", "--to", place, "--for", "the earlier one");
        await lab.RunAsync(Server, "snapshot", "save", "--to", place, "--for", "the later one");
        Assert.Contains("the earlier one", await lab.RunAsync(Server, "snapshot", "ls", "--from", place));
        await lab.RunAsync(Server, "snapshot", "prune", "--from", place);
        Assert.DoesNotContain("the earlier one", await lab.RunAsync(Server, "snapshot", "ls", "--from", place));
        await lab.TypeAsync(Server, PageCommand.Of("docs/guides/backup-restore.md", "trireme snapshot verify").And($"--from {place}"));
    }

    private static async Task ChangeEnginesAsync(OwnLab lab)
    {
        string[] engines = ["etcd", "containerd"];

        // A folder of this machine alone, which begins with the engines of the host.
        var host = JsonElement.Parse(await lab.RunAsync(Server, "engines", "list", "-o", "json")).GetProperty("folder").GetString()!;
        var (own, packages) = (Directory.CreateDirectory(lab.PathOn(Server, "../engines")).FullName, lab.PathOn(Server, "../packages"));
        Directory.CreateSymbolicLink(Path.Combine(own, "current"), Path.Combine(host, "current"));
        lab.Set(Server, "engineFolder", own);

        await LabFixture.TriremeAsync("engines", "download", packages);
        await lab.RunAsync(Server, "engines", "install", "--from", packages);

        // Only what differs is restarted, and the archive has one version.
        Array.ForEach(engines, engine => File.AppendAllText(Path.Combine(own, "current", "bin", engine), "another"));
        await RunsFromAsync(own);
        await lab.RunAsync(Server, "engines", "rollback");
        await RunsFromAsync(host);
        await lab.RefusedAsync("does not support downgrades", Server, "etcd", "downgrade");

        async Task RunsFromAsync(string folder)
        {
            await lab.RunAsync(Server, "phase", "engines");
            await AwakeAsync(lab);
            foreach (var engine in engines)
            {
                Assert.StartsWith(folder + "/sets/", await lab.ProgramOfAsync(Server, engine));
            }
        }
    }

    private static async Task WipeAsync(OwnLab lab)
    {
        var ways = Regex.Matches(await lab.RunAsync(Server, "token", "create", "--print-join-command"), @"--(server|ca-cert-hash) \S+").SelectMany(m => m.Value.Split(' '));
        var secrets = (await lab.RunAsync(Server, "certs", "upload")).Trim().Split('\n')[^1].Split(' ');
        await JoinAsync(lab, PageCommand.Of("docs/get-started/install.md", "trireme join --server").With("--zone b", "--zone zone-b"), [.. ways, .. secrets]);
        await lab.WipeAsync(Server);

        await lab.RefusedAsync($"An etcd member at {lab.AddressOf(Worker)} still lists this machine", Server, "init", "--no-service", "--no-install", "--advertise-address", lab.AddressOf(Server));
    }

    /// <summary>Nobody calls for the first server any more: it makes a new cluster, which gets a pool of addresses, an Ingress and a witness.</summary>
    private static async Task BeginAnewAsync(OwnLab lab)
    {
        await lab.WipeAsync(Worker);
        var init = PageCommand.Of("docs/get-started/install.md", "trireme init --advertise-address").With("192.0.2.11", lab.AddressOf(Server)).With("192.0.2.10", lab.Addresses.Virtual);
        var printed = OwnLab.JoinIn(await lab.TypeAsync(Server, init.And("--no-service --no-install")));
        lab.Kubeconfig = lab.PathOn(Server, "admin.conf");
        await AwakeAsync(lab);

        var address = lab.Addresses.Balancers.Split('-')[0];
        using var certificate = Gateways.Certificate("shop.example.com");
        (await CreateAsync(lab, $"{LonelyShop.Manifest}\n---\n{Gateways.Secret("shop-tls", certificate)}")).Succeeded("the shop");
        await PageCommand.Of("docs/guides/load-balancer.md", "kubectl").With("192.0.2.10-192.0.2.49", $"{address}-{address}").TypeAsync(Repository.Root, lab.Kubeconfig);
        await PageCommand.Of("docs/guides/ingress.md", "kubectl create").TypeAsync(Repository.Root, lab.Kubeconfig);
        await LabFixture.EventuallyAsync("the shop answers at the address of the pool, which its Ingress shows", TimeSpan.FromMinutes(2), async () =>
        {
            var shown = await Shell.TryAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, .. PageCommand.Of("docs/guides/ingress.md", "kubectl get").Arguments]);
            var answer = await Shell.TryAsync("curl", ["-sSk", "--noproxy", "*", "--max-time", "2", "--resolve", $"shop.example.com:443:{address}", "https://shop.example.com/"]);
            return (shown.Output.Contains(address, StringComparison.Ordinal) && answer.Output.StartsWith("Hello from shop-", StringComparison.Ordinal), $"{shown} {answer}");
        });

        await JoinAsync(lab, PageCommand.Of("docs/concepts/topologies.md", "trireme join --witness"), printed);
        await lab.AwaitAsync(voters: 2, servers: 1);
    }

    /// <summary>With the address and the secrets that a server has printed.</summary>
    private static Task<string> JoinAsync(OwnLab lab, PageCommand join, string[] printed)
    {
        (string Flag, string Example)[] values = [("--server", "https://192.0.2.11:6443"), ("--token", "T"), ("--ca-cert-hash", "sha256:H"), ("--certificate-key", "K")];
        var filled = values.Aggregate(join, (command, value) => command.With($"{value.Flag} {value.Example}", $"{value.Flag} {printed.SkipWhile(word => word != value.Flag).ElementAt(1)}"));
        return lab.TypeAsync(Worker, filled.And("--no-service --no-install"));
    }

    /// <summary>Waits for the server, and for the virtual address, which comes a moment later.</summary>
    private static async Task AwakeAsync(OwnLab lab)
    {
        await lab.AwaitAsync(voters: 1, servers: 1);
        await LabFixture.EventuallyAsync("the virtual address answers", LabFaults.Deadline, async () =>
        {
            var ready = await Shell.TryAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "get", "--raw", "/readyz", "--request-timeout=3s"]);
            return (ready.ExitCode == 0, ready.Errors);
        });
    }

    private static Task<ShellResult> CreateAsync(OwnLab lab, string manifest) => Shell.TryAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "create", "-f", "-"], input: manifest);
}
