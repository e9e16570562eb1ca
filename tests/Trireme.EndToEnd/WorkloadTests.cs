using System.Text.Json;

namespace Trireme.EndToEnd;

/// <summary>Databases, jobs and schedules, as people run them.</summary>
public class WorkloadTests(LabFixture lab)
{
    [Fact]
    public async Task What_pods_use_is_shown_and_scales_them()
    {
        await lab.KubectlAsync("create", "deployment", "busy", "--image=localhost/trireme:dev", "--", "/usr/local/bin/trireme", "demo");
        try
        {
            await lab.KubectlAsync("set", "resources", "deployment", "busy", "--requests=cpu=1m"); // less than it takes to do nothing
            await lab.RolloutAsync("busy", TimeSpan.FromMinutes(2));
            await lab.KubectlAsync("autoscale", "deployment", "busy", "--min=1", "--max=2", "--cpu-percent=50");
            await LabFixture.EventuallyAsync("kubectl top shows the pod at work", LabFaults.Deadline, async () =>
            {
                var top = await Shell.TryAsync("kubectl", ["top", "pod", "-l", "app=busy", "--no-headers"], lab.Environment);
                return (top.Output.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [_, _, var memory, ..] && !memory.StartsWith('0'), top.Output + top.Errors);
            });
            await LabFixture.EventuallyAsync("the autoscaler adds a pod", TimeSpan.FromMinutes(3), async () =>
            {
                var replicas = await lab.KubectlAsync("get", "deployment", "busy", "-o", "jsonpath={.spec.replicas}");
                return (replicas == "2", await lab.KubectlAsync("describe", "hpa", "busy"));
            });
        }
        finally
        {
            await lab.KubectlAsync("delete", "deployment,hpa", "busy");
        }
    }

    [Fact]
    public async Task Pods_that_are_deleted_in_the_moment_of_their_start_do_not_hold_their_namespace()
    {
        const int Namespaces = 8;
        for (var n = 0; n < Namespaces; n++)
        {
            await lab.AskAsync(["apply", "-f", "-"], $$$"""{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"brief-{{{n}}}"}}""");
            await lab.AskAsync(["apply", "-n", $"brief-{n}", "-f", "-"], CrowdedWorkloadTests.Job(n));

            // Every second one only when its pods have a node, and so in the middle of their start.
            await LabFixture.EventuallyAsync("the pods have nodes", LabFaults.Deadline, async () =>
            {
                var nodes = n % 2 == 0 ? "any" : await lab.AskAsync(["get", "pods", "-n", $"brief-{n}", "-o", "jsonpath={.items[*].spec.nodeName}"]);
                return (nodes.Length > 0, nodes);
            });
            await lab.AskAsync(["delete", "namespace", $"brief-{n}", "--wait=false", "--ignore-not-found"]);
        }

        for (var n = 0; n < Namespaces; n++)
        {
            await GoneAsync(lab, $"brief-{n}");
        }
    }

    internal static Task GoneAsync(LabFixture lab, string name) => LabFixture.EventuallyAsync($"namespace {name} is gone", TimeSpan.FromMinutes(3), async () =>
    {
        var seen = await Shell.TryAsync("kubectl", ["get", "namespace", name, "-o", "jsonpath={.status.conditions}"], lab.Environment);
        return (seen.Errors.Contains("NotFound", StringComparison.Ordinal), seen.Output + seen.Errors);
    });
}

/// <summary>Starting hundreds of pods takes every CPU for minutes, which would starve a lab beside this one.</summary>
[Collection<Alone>]
public class CrowdedWorkloadTests(LabFixture lab, ITestOutputHelper output)
{
    private const int Jobs = 200;
    private const int StatefulSets = 20;

    private static readonly int s_completions = Enumerable.Range(0, Jobs).Sum(Completions);

    [Fact]
    public async Task No_pod_is_made_twice_or_counted_wrongly_while_the_leading_controller_managers_die()
    {
        await lab.KubectlAsync("create", "namespace", "crowd");
        try
        {
            var objects = Enumerable.Range(0, Jobs).Select(Job).Concat(Enumerable.Range(0, StatefulSets).Select(StatefulSet));
            await lab.AskAsync(["apply", "-n", "crowd", "-f", "-"], $$"""{"apiVersion":"v1","kind":"List","items":[{{string.Join(',', objects)}}]}""");
            var dead = "";
            for (var deaths = 0; deaths < 3; deaths++)
            {
                // Each time in the middle of work, whoever leads by now.
                var leader = "";
                var before = await SucceededAsync();
                await LabFixture.EventuallyAsync("another one leads, and jobs go on", TimeSpan.FromMinutes(3), async () =>
                {
                    leader = await lab.AskAsync(["-n", "kube-system", "get", "lease", "kube-controller-manager", "-o", "jsonpath={.spec.holderIdentity}"]);
                    var now = await SucceededAsync();
                    return (leader.Length > 0 && leader != dead && (now > before || now == s_completions), $"{leader} leads, {now} pods counted");
                });
                dead = leader;
                await LabFixture.LabAsync("kill", leader.Split('_')[0], "controller-manager");
                output.WriteLine($"{leader} died when {await SucceededAsync()} of {s_completions} pods were counted");
            }

            await LabFixture.EventuallyAsync("all jobs are complete", TimeSpan.FromMinutes(10), async () =>
            {
                var open = (await lab.AskAsync(["get", "jobs", "-n", "crowd", "--no-headers"]))
                    .Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(l => !l.Contains("Complete", StringComparison.Ordinal)).ToList();
                return (open.Count == 0, string.Join('\n', open));
            });
            foreach (var n in Enumerable.Range(0, StatefulSets))
            {
                await lab.AskAsync(["rollout", "status", "-n", "crowd", $"statefulset/set-{n}", "--timeout=150s"]);
            }

            using var jobs = JsonDocument.Parse(await lab.AskAsync(["get", "jobs", "-n", "crowd", "-o", "json"]));
            Assert.Equal(Jobs, jobs.RootElement.GetProperty("items").GetArrayLength());
            Assert.All(jobs.RootElement.GetProperty("items").EnumerateArray(), job =>
            {
                var status = job.GetProperty("status");
                Assert.Equal(job.GetProperty("spec").GetProperty("completions").GetInt32(), status.GetProperty("succeeded").GetInt32());
                Assert.False(status.TryGetProperty("failed", out _));
            });
            var pods = (await lab.AskAsync(["get", "pods", "-n", "crowd", "-o", "jsonpath={range .items[*]}{.metadata.labels.job-name}{.metadata.labels.apps\\.kubernetes\\.io/pod-index} {end}"]))
                .Split(' ', StringSplitOptions.RemoveEmptyEntries);
            Assert.Equal(s_completions + (2 * StatefulSets), pods.Length);
            Assert.All(Enumerable.Range(0, Jobs), n => Assert.Equal(Completions(n), pods.Count(p => p == $"job-{n}")));
        }
        finally
        {
            await lab.AskAsync(["delete", "namespace", "crowd", "--wait=false", "--ignore-not-found"]);
        }

        await WorkloadTests.GoneAsync(lab, "crowd");
    }

    private async Task<int> SucceededAsync() =>
        (await lab.AskAsync(["get", "jobs", "-n", "crowd", "-o", "jsonpath={.items[*].status.succeeded}"])).Split(' ', StringSplitOptions.RemoveEmptyEntries).Sum(int.Parse);

    private static int Completions(int job) => job < 20 ? 2 : 1;

    internal static string Job(int n) => $$$$$"""
        {"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"job-{{{{{n}}}}}"},"spec":{"completions":{{{{{Completions(n)}}}}},"parallelism":2,"template":{"spec":{"restartPolicy":"Never",
        "containers":[{"name":"c","image":"localhost/trireme:dev","command":["/usr/local/bin/trireme","--version"]}]}}}}
        """;

    private static string StatefulSet(int n) => $$$$$"""
        {"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"set-{{{{{n}}}}}"},"spec":{"serviceName":"set","replicas":2,"selector":{"matchLabels":{"app":"set-{{{{{n}}}}}"}},
        "template":{"metadata":{"labels":{"app":"set-{{{{{n}}}}}"}},"spec":{"containers":[{"name":"c","image":"localhost/trireme:dev","command":["/usr/local/bin/trireme","demo"],
        "volumeMounts":[{"name":"data","mountPath":"/data"}]}]}},
        "volumeClaimTemplates":[{"metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Mi"}}}}]}}
        """;
}
