using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Client;
using Trireme.Controllers.Rebalancing;
using Trireme.Controllers.ReplicaSets;
using Trireme.Controllers.Runtime;
using Trireme.TestKit.Client;

namespace Trireme.Controllers.Tests.Rebalancing;

/// <summary>Nodes n1 and n2 in a real API server. The controllers act only in a step, on current caches.</summary>
internal sealed class RebalancingBench : IAsyncDisposable
{
    private readonly ReplicaSetController _replicaSets;
    private RebalancingController _rebalancer;

    public RebalancingBench()
    {
        Harness = new ControllerHarness(new ControllerManagerOptions { IsAutomationPaused = () => IsPaused });
        _replicaSets = new ReplicaSetController(Harness.Context);
        _rebalancer = new RebalancingController(Harness.Context);
        Api.Seed(Objects.Node("n1"));
        Api.Seed(Objects.Node("n2"));
        Annotate(FailoverSwitches.NamespaceName, FailoverSwitch.Rebalancing.Annotation, "true");
    }

    public ControllerHarness Harness { get; }

    public TestApi Api => Harness.Api;

    public bool IsPaused { get; set; }

    public List<Pod> Pods => [.. Api.PeekAll<Pod>().Where(pod => pod.IsActive())];

    public Pod? Surge => Pods.SingleOrDefault(ClusterView.IsSurge);

    /// <summary>The node of each active pod; "-" for none.</summary>
    public string Placement =>
        string.Join(' ', Pods.Select(pod => pod.Spec!.NodeName ?? "-").Order(StringComparer.Ordinal));

    /// <summary>Adds a Deployment with two ready replicas on n1.</summary>
    public void AddDeployment(string name = "web", Action<Deployment>? change = null)
    {
        var deployment = Objects.Deployment(2, name);
        deployment.Status = new()
        {
            Replicas = 2,
            UpdatedReplicas = 2,
            AvailableReplicas = 2,
            ObservedGeneration = 1,
        };
        change?.Invoke(deployment);
        var service = Objects.Service(name);
        (service.Metadata.Namespace, service.Spec!.Selector) = (deployment.Metadata.Namespace, Objects.Web);
        Api.Seed(service);
        var replicaSet = Objects.ReplicaSet(2, name);
        replicaSet.Metadata.Namespace = deployment.Metadata.Namespace;
        var template = replicaSet.Spec!.Template = deployment.Spec!.Template!;
        replicaSet.Metadata.OwnerReferences = [OwnerReferences.ToController(Api.Seed(deployment))];
        replicaSet = Api.Seed(replicaSet);
        for (var i = 0; i < 2; i++)
        {
            var pod = Objects.Pod($"{name}-{i}");
            pod.Metadata.Namespace = deployment.Metadata.Namespace;
            pod.Spec = template.Spec!.Clone();
            pod.Spec.NodeName = "n1";
            pod.Metadata.Annotations = template.Metadata!.Annotations;
            pod.Metadata.OwnerReferences = [OwnerReferences.ToController(replicaSet)];
            Api.Seed(pod);
        }
    }

    public void Annotate(string podNamespace, string key, string value) =>
        Api.Seed(
            new Namespace
            {
                Metadata = new()
                {
                    Name = podNamespace,
                    Annotations = new() { [key] = value },
                },
            }
        );

    public void Change<T>(string name, Action<T> change)
        where T : class, IKubernetesObject<T>
    {
        var changed = Api.Peek<T>(Objects.Ns, name)!;
        change(changed);
        Api.Seed(changed);
    }

    public void ChangeLeader() => _rebalancer = new RebalancingController(Harness.Context);

    /// <summary>Starts the informers, and steps past the time that nodes and workloads must be stable.</summary>
    public async Task SettleAsync()
    {
        await Harness.StartAsync();
        await StepAsync();
        Assert.Null(Surge);
        await StepAsync(31);
    }

    /// <summary>Plays the scheduler and the kubelet.</summary>
    public void RunSurge(string node = "n2", bool ready = true)
    {
        var surge = Surge!;
        surge.Spec!.NodeName = node;
        Harness.SetReady(surge, ready);
    }

    public async Task StepAsync(int seconds = 0)
    {
        Harness.Time.Advance(TimeSpan.FromSeconds(seconds));
        await SyncAsync();
        foreach (var replicaSet in Api.PeekAll<ReplicaSet>())
        {
            await _replicaSets.ReconcileAsync(NamespacedName.Of(replicaSet), Harness.Token);
        }

        await SyncAsync();
        await _rebalancer.ReconcileAsync(default, Harness.Token);
    }

    public ValueTask DisposeAsync() => Harness.DisposeAsync();

    private Task SyncAsync() =>
        Harness.UntilAsync(
            () =>
                IsCurrent<Pod>()
                && IsCurrent<Node>()
                && IsCurrent<Namespace>()
                && IsCurrent<ReplicaSet>()
                && IsCurrent<Deployment>()
                && IsCurrent<PodDisruptionBudget>(),
            TimeSpan.FromMilliseconds(1)
        );

    private bool IsCurrent<T>()
        where T : class, IKubernetesObject<T> => Harness.IsCurrent(Harness.Informers.For<T>().Indexer);
}
