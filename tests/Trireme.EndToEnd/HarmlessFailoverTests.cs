using System.Globalization;
using Trireme.TestKit;
using Trireme.TestKit.Containerd;

namespace Trireme.EndToEnd;

/// <summary>Each pod logs five times a second, and the host reads those logs, so it sees the work of a cut-off node.</summary>
[Collection<Alone>]
public sealed class HarmlessFailoverTests(ITestOutputHelper output)
{
    private const string Name = "e2e-harm";
    private const string Image = "localhost/bot:1";
    private const string Victim = "server-3";
    private const string Recreate = "strategy: { type: Recreate }";

    private OwnLab _lab = null!;

    [Fact]
    public async Task Partitions_and_drains_do_nothing_that_a_manifest_forbids()
    {
        await using var lab = _lab = await OwnLab.UpAsync(Name, "--storage");
        using var directory = new TempDirectory();
        BusyboxImage.Write(directory["image.tar"], Image, "sh");
        await lab.LabAsync("load", directory["image.tar"]);
        await Task.WhenAll(
            DeployAsync("ordinary"),
            DeployAsync("nosurge", "strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } }"),
            DeployAsync("files", annotation: "cluster-autoscaler.kubernetes.io/safe-to-evict: 'false'"),
            DeployAsync("block", Recreate, accessMode: "ReadWriteOnce"),
            DeployAsync("shared", Recreate, accessMode: "ReadWriteMany"),
            DeployAsync("job", "backoffLimit: 0", accessMode: "ReadWriteOnce")
        );
        var forecast = await LabFixture.TriremeAsync("why", "nosurge", "--name", Name);
        output.WriteLine(forecast);
        Assert.Contains(
            "waits 300 s for the node before it is replaced, because it has maxSurge: 0",
            forecast,
            StringComparison.Ordinal
        );

        await CutOffOneNodeAsync();
        await CutOffEveryNodeAsync();
        await DrainLockHolderAsync();
        await CrashKubeletAsync();
    }

    private static Task AwaitAsync(string what, Func<bool> holds) =>
        LabFixture.EventuallyAsync(what, LabFaults.Deadline, () => Task.FromResult((holds(), "")));

    private static DateTimeOffset Now() => TimeProvider.System.GetUtcNow();

    private async Task CutOffOneNodeAsync()
    {
        await _lab.LabAsync("cut", Victim);
        var cutAt = Now();
        string[] moving = ["ordinary", "block", "shared"];
        await AwaitAsync("the replacements work", () => moving.All(name => RunsOf(name) is [_, { Count: > 10 }]));
        foreach (var name in moving)
        {
            var runs = RunsOf(name);
            var (stopped, started) = (runs[0][^1] - cutAt, runs[1][0] - cutAt);
            output.WriteLine(
                $"{name}: the old pod worked until {stopped.TotalSeconds:0.0} s, the new one from {started.TotalSeconds:0.0} s"
            );

            // The ordinary Deployment shows that an overlap would be seen.
            Assert.Equal((name, name == "ordinary"), (name, stopped > started));
        }

        await AwaitAsync("the Job has worked through 40 s of the partition", () =>
            RunsOf("job")[0][^1] > cutAt.AddSeconds(40)
        );
        await _lab.LabAsync("heal", Victim);
        await AwaitAsync("the old pods are gone", () => moving.All(name => RunsOf(name).Count == 1));
        await AwaitSameRunAsync(cutAt, "nosurge", "files", "job");
        await LabFixture.EventuallyAsync("the timeline tells of the stop", LabFaults.Deadline, async () =>
        {
            var result = await Shell.TryAsync(Repository.Program, ["why", "block", "--since", "1h", "--name", Name]);
            return (result.Output.Contains("StoppedForFailover", StringComparison.Ordinal), result.ToString());
        });
    }

    // As when a switch restarts: nothing can move, so nothing may be lost.
    private async Task CutOffEveryNodeAsync()
    {
        var cutAt = Now();
        await _lab.LabAsync("cut", "server-1");
        await _lab.LabAsync("cut", "server-2");
        await AwaitAsync("the pod is frozen", () => RunsOf("job")[0][^1] > RunsOf("block")[0][^1].AddSeconds(10));
        await _lab.LabAsync("heal", "server-1");
        await _lab.LabAsync("heal", "server-2");
        await AwaitSameRunAsync(cutAt, "block", "shared", "job");
        await _lab.AwaitAsync(voters: 3, servers: 3);
    }

    // The lock is the Service: a pod starts its work only when no other answers there.
    private async Task DrainLockHolderAsync()
    {
        await _lab.KubectlAsync("create", "service", "clusterip", "holder", "--tcp=80");
        await DeployAsync(
            "holder",
            "strategy: { rollingUpdate: { maxUnavailable: 1 } }",
            takeLock: "while busybox nc -w 5 $HOLDER_SERVICE_HOST 80 < /dev/null; do busybox sleep 1; done;"
        );
        await _lab.KubectlAsync("rollout", "status", "deployment/holder", "--timeout=200s");
        var began = Now();
        await _lab.KubectlAsync(
            "drain",
            Victim,
            "--pod-selector=app=holder",
            "--delete-emptydir-data",
            "--timeout=110s"
        );
        output.WriteLine($"The drain took {(Now() - began).TotalSeconds:0.0} s");
        await AwaitAsync("the replacement has the lock", () => RunsOf("holder").Exists(run => run[0] > began));
        Assert.Contains("was not ready in time", await _lab.KubectlAsync("get", "events"), StringComparison.Ordinal);
    }

    private async Task CrashKubeletAsync()
    {
        var node = LabFaults.Servers.Single(server => RunsOf("block", server).Count == 1);
        var end = _lab.PathOn(node, "stop-crashing");
        const string Crash = "until [ -e $0 ]; do read pid rest < $1; kill -9 $pid; sleep 0.1; done 2> /dev/null";
        var crashing = _lab.ExecAsync(node, "sh", "-c", Crash, end, _lab.PathOn(node, "run/kubelet.pid"));
        try
        {
            await AwaitAsync("the replacement works", () => RunsOf("block") is [_, { Count: > 10 }]);
            var runs = RunsOf("block");
            output.WriteLine(
                $"Without a kubelet, the old pod stopped {(runs[1][0] - runs[0][^1]).TotalSeconds:0.0} s before the new one started"
            );
            Assert.True(runs[0][^1] < runs[1][0], "the pod ran twice");
        }
        finally
        {
            await File.WriteAllTextAsync(end, "");
            await crashing;
        }
    }

    private async Task AwaitSameRunAsync(DateTimeOffset since, params string[] names)
    {
        var healedAt = Now();
        foreach (var name in names)
        {
            await AwaitAsync($"{name} works", () =>
                RunsOf(name).Exists(run => run.Count(tick => tick > healedAt) > 25)
            );
            Assert.True(RunsOf(name) is [var only] && only[0] < since, $"{name} was restarted or replaced");
        }
    }

    /// <summary>The times at which each container of a workload has worked, oldest container first.</summary>
    private List<List<DateTimeOffset>> RunsOf(string name, string? node = null)
    {
        try
        {
            return
            [
                .. from server in LabFaults.Servers
                where node is null || node == server
                from pod in Directory.GetDirectories(_lab.PathOn(server, "pod-logs"), $"default_{name}-*")
                from log in Directory.GetFiles(pod, "*.log", SearchOption.AllDirectories)
                let ticks = File.ReadLines(log)
                    .Where(line => line.EndsWith(" tick", StringComparison.Ordinal))
                    .Select(line => DateTimeOffset.Parse(line.Split(' ')[0], CultureInfo.InvariantCulture))
                    .ToList()
                where ticks.Count > 0
                orderby ticks[0]
                select ticks,
            ];
        }
        catch (IOException)
        {
            // A pod was removed meanwhile.
            return [];
        }
    }

    private async Task DeployAsync(
        string name,
        string field = "",
        string annotation = "",
        string? accessMode = null,
        string takeLock = ""
    )
    {
        var isJob = name == "job";
        var volume = accessMode is null ? "emptyDir: {}" : $"persistentVolumeClaim: {{ claimName: {name} }}";
        var claim = $$"""
            apiVersion: v1
            kind: PersistentVolumeClaim
            metadata: { name: {{name}} }
            spec: { storageClassName: replicated, accessModes: [{{accessMode}}], resources: { requests: { storage: 32Mi } } }
            ---

            """;
        var workload = $$"""
            apiVersion: {{(isJob ? "batch/v1" : "apps/v1")}}
            kind: {{(isJob ? "Job" : "Deployment")}}
            metadata: { name: {{name}} }
            spec:
              {{field}}
              {{(isJob ? "" : $"selector: {{ matchLabels: {{ app: {name} }} }}")}}
              template:
                metadata: { labels: { app: {{name}} }, annotations: { {{annotation}} } }
                spec:
                  restartPolicy: {{(isJob ? "Never" : "Always")}}
                  affinity:
                    nodeAffinity:
                      preferredDuringSchedulingIgnoredDuringExecution:
                      - weight: 100
                        preference: { matchFields: [{ key: metadata.name, operator: In, values: [{{Victim}}] }] }
                  volumes: [{ name: v, {{volume}} }]
                  containers:
                  - name: bot
                    image: {{Image}}
                    command: [sh, -c, 'trap exit TERM; {{takeLock}} busybox httpd -p 80; while :; do echo tick; busybox usleep 200000; done']
                    volumeMounts: [{ name: v, mountPath: /tmp/v }]
                    readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 2 }
                    livenessProbe: { exec: { command: [busybox, 'true'] }, periodSeconds: 3, timeoutSeconds: 3 }
            """;
        using var directory = new TempDirectory();
        await File.WriteAllTextAsync(directory["objects.yaml"], accessMode is null ? workload : claim + workload);
        await _lab.KubectlAsync("apply", "-f", directory["objects.yaml"]);
        await AwaitAsync($"{name} works on {Victim}", () => RunsOf(name, Victim).Count == 1);
    }
}
