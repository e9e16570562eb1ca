using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Tests.Workers;

namespace Trireme.Kubelet.Tests.Admission;

/// <summary>Pods that come with <c>spec.nodeName</c>, past the scheduler, to a node with two cores, 1Gi and room for three pods.</summary>
public sealed class PodAdmissionTests : IAsyncDisposable
{
    private readonly SyncerRig _rig = new();
    private readonly List<Pod> _pods = [];
    private readonly List<string> _preempted = [];

    public PodAdmissionTests()
    {
        _rig.Admission.Pods = () => _pods;
        _rig.Admission.Preempt = (pod, reason) => _preempted.Add($"{pod.Name()} {reason.Reason}");
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_rejected_pod_still_shows_its_reason_after_a_kubelet_restart()
    {
        var pod = Pods.Make("main");
        pod.Status = new PodStatus { Phase = PodPhase.Failed, Reason = "OutOfcpu" };

        await _rig.TerminateAsync(pod);

        Assert.Equal("OutOfcpu", _rig.Status.Reason);
        Assert.Null(_rig.Status.ContainerStatuses);
    }

    [Theory]
    [InlineData("cpu", "OutOfcpu", "Node didn't have enough resource: cpu, requested: 1500, used: 1000, capacity: 2000")]
    [InlineData("memory", "OutOfmemory", "Node didn't have enough resource: memory, requested: 1073741824, used: 1024, capacity: 1073741824")]
    [InlineData("pods", "OutOfpods", "Node didn't have enough resource: pods, requested: 1, used: 3, capacity: 3")]
    [InlineData("port", "NodePorts", "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports")]
    [InlineData("selector", "NodeAffinity", "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector")]
    [InlineData("taint", "TaintToleration", "Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate")]
    [InlineData("os", "PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS")]
    public async Task What_the_scheduler_would_not_have_sent_is_refused(string what, string reason, string message)
    {
        Assert.Null(await JudgeAsync("first", p => Request(p, "1", "1Ki").Ports = [new ContainerPort { HostPort = 80, ContainerPortValue = 80 }]));
        var pod = Add("second");
        switch (what)
        {
            case "cpu":
                Request(pod, "1500m", "1Ki");
                break;
            case "memory":
                Request(pod, "1", "1Gi");
                break;
            case "pods":
                Assert.Null(await JudgeAsync("third"));
                Assert.Null(await JudgeAsync("fourth"));
                break;
            case "port":
                pod.Spec!.Containers![0].Ports = [new ContainerPort { HostPort = 80, HostIP = "10.0.0.1", ContainerPortValue = 8080 }];
                break;
            case "selector":
                pod.Spec!.NodeSelector = new() { ["disk"] = "fast" };
                break;
            case "taint":
                SeedNode(new Taint { Key = "maintenance", Effect = TaintEffect.NoExecute }, new Taint { Key = "full", Effect = TaintEffect.NoSchedule });
                break;
            default:
                pod.Spec!.Os = new PodOS { Name = "windows" };
                break;
        }

        Assert.Equal(new WaitingReason(reason, message), await JudgeAsync(pod));
    }

    [Fact]
    public async Task A_refused_pod_fails_and_never_gets_a_sandbox()
    {
        var pod = Pods.Make("main");
        Request(pod, "3", "1Ki");

        Assert.True((await _rig.SyncAsync(pod)).IsTerminal);
        await _rig.TerminateAsync(pod);

        Assert.Equal((PodPhase.Failed, "OutOfcpu"), (_rig.Status.Phase, _rig.Status.Reason));
        Assert.Equal("Pod was rejected: Node didn't have enough resource: cpu, requested: 3000, used: 0, capacity: 2000", _rig.Status.Message);
        Assert.Equal(["OutOfcpu"], _rig.Events);
        Assert.Empty(_rig.Cri.Calls);
    }

    [Fact]
    public async Task A_node_name_leads_nobody_onto_a_server_for_the_control_plane_without_a_toleration()
    {
        SeedNode(new Taint { Key = "node-role.kubernetes.io/control-plane", Effect = TaintEffect.NoSchedule });

        Assert.Equal("TaintToleration", (await JudgeAsync("intruder"))?.Reason);
        Assert.Null(await JudgeAsync("agent", pod => pod.Spec!.Tolerations = [new Toleration { Operator = "Exists" }]));
        Assert.Null(await JudgeAsync("static", pod => pod.Metadata.Annotations = new() { ["kubernetes.io/config.source"] = "file" }));
    }

    [Fact]
    public async Task A_label_that_was_set_a_moment_ago_counts()
    {
        _rig.Admission.Node = () => new Node { Metadata = new() { Name = "node-1" } };
        _rig.Api.Seed(new Node { Metadata = new() { Name = "node-1", Labels = new() { ["disk"] = "fast" } } });

        Assert.Null(await JudgeAsync("web", pod => pod.Spec!.NodeSelector = new() { ["disk"] = "fast" }));
    }

    [Fact]
    public async Task Nothing_is_decided_while_the_api_cannot_be_asked()
    {
        _rig.Api.Unreachable = true;
        var pod = Add("web");
        await Assert.ThrowsAsync<ApiUnavailableException>(() => JudgeAsync(pod));

        _rig.Api.Unreachable = false;
        Assert.Null(await JudgeAsync(pod));
    }

    [Fact]
    public async Task A_pod_that_ran_before_the_kubelet_did_stays_and_counts()
    {
        var running = Add("running");
        Request(running, "3", "1Ki");
        running.Status = new PodStatus { StartTime = Pods.Noon };

        // It counts even before anybody has asked for it.
        Assert.Equal("OutOfcpu", (await JudgeAsync("new", pod => Request(pod, "1", "1Ki")))?.Reason);
        Assert.Null(await JudgeAsync(running));
    }

    [Fact]
    public async Task A_pod_that_has_ended_leaves_its_room()
    {
        var job = Add("job");
        Request(job, "2", "1Ki");
        Assert.Null(await JudgeAsync(job));

        _rig.Statuses.Set(job, new PodStatus { Phase = PodPhase.Succeeded });

        Assert.Null(await JudgeAsync("next", pod => Request(pod, "2", "1Ki")));
    }

    [Fact]
    public async Task A_critical_pod_gets_the_room_of_the_least_important_ones()
    {
        Assert.Null(await JudgeAsync("important", pod => Prioritize(pod, 100, "1")));
        Assert.Null(await JudgeAsync("small", pod => Prioritize(pod, 0, "200m")));
        Assert.Null(await JudgeAsync("large", pod => Prioritize(pod, 0, "800m")));

        Assert.Null(await JudgeAsync("critical", pod => Prioritize(pod, 2_000_000_000, "800m")));
        Assert.Equal("OutOfcpu", (await JudgeAsync("hopeless", pod => Prioritize(pod, 2_000_000_000, "1500m")))?.Reason);

        Assert.Equal(["large Preempting"], _preempted);

        static void Prioritize(Pod pod, int priority, string cpu)
        {
            pod.Spec!.Priority = priority;
            Request(pod, cpu, "1Ki");
        }
    }

    [Fact]
    public async Task A_node_that_is_hindered_takes_no_new_pod_and_keeps_those_it_has()
    {
        Assert.Null(await JudgeAsync("old", _ => { }));
        _rig.Admission.Hindrance = _ => new WaitingReason("NodeShutdown", "Pod was rejected as the node is shutting down.");

        Assert.Equal("NodeShutdown", (await JudgeAsync("new", _ => { }))?.Reason);
        Assert.Null(await _rig.Admission.JudgeAsync(_pods[0], false, TestContext.Current.CancellationToken));
    }

    private static Container Request(Pod pod, string cpu, string memory)
    {
        var container = pod.Spec!.Containers![0];
        container.Resources = new ResourceRequirements { Requests = new() { ["cpu"] = cpu, ["memory"] = memory } };
        return container;
    }

    private void SeedNode(params Taint[] taints) => _rig.Api.Seed(new Node { Metadata = new() { Name = "node-1" }, Spec = new NodeSpec { Taints = [.. taints] } });

    private Pod Add(string name)
    {
        var pod = Pods.Make("main");
        (pod.Metadata.Name, pod.Metadata.Uid) = (name, name);
        _pods.Add(pod);
        return pod;
    }

    private Task<WaitingReason?> JudgeAsync(string name, Action<Pod>? change = null)
    {
        var pod = Add(name);
        change?.Invoke(pod);
        return JudgeAsync(pod);
    }

    private Task<WaitingReason?> JudgeAsync(Pod pod) => _rig.Admission.JudgeAsync(pod, runsAlready: false, TestContext.Current.CancellationToken);
}
