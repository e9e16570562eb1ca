using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Probes;
using Trireme.Kubelet.Status;
using Trireme.Primitives;

namespace Trireme.Kubelet.Hollow;

/// <summary>Says that the pods of simulated nodes run, and removes those that are deleted.</summary>
internal sealed class HollowPods(IApiClient client, ISharedInformer<Pod> informer, HollowNodes nodes, EmulatedVersion version, TimeProvider time)
{
    private const string ByNode = "node";

    // Pods of a process before this one keep their addresses.
    private readonly Lazy<int> _inherited = new(() => informer.Indexer.List().Select(NumberOf).Append(0).Max());
    private WorkQueue<NamespacedName>? _queue;
    private int _given;

    public void Follow(WorkQueue<NamespacedName> queue)
    {
        _queue = queue;
        informer.Indexer.AddIndex(ByNode, static pod => pod.Spec?.NodeName is { Length: > 0 } node ? [node] : []);
        informer.AddEventHandler(new ResourceEventHandler<Pod>(pod => Look(pod, pod), Look));

        void Look(Pod before, Pod pod)
        {
            // Where the status keeps no generation, every change would else look like one of the spec.
            var observed = version.Lacks("PodObservedGenerationTracking") ? before.Metadata.Generation : pod.Status?.ObservedGeneration;
            if (pod.Spec?.NodeName is { } node && NeedsWork(pod, observed) && nodes.IsOn(node))
            {
                queue.Add(new(pod.Namespace(), pod.Name()));
            }
        }
    }

    /// <summary>Looks at all pods of a node that was away: they were marked not ready meanwhile, or bound, or deleted.</summary>
    public void Wake(string node)
    {
        foreach (var pod in informer.Indexer.ByIndex(ByNode, node))
        {
            _queue?.Add(new(pod.Namespace(), pod.Name()));
        }
    }

    public async Task SyncAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (await client.FindAsync<Pod>(key.Namespace, key.Name, cancellationToken) is not { Spec.NodeName: { } node } pod || !nodes.IsOn(node))
        {
            return;
        }

        if (pod.Metadata.DeletionTimestamp is not null)
        {
            if (pod.Metadata.Finalizers is { Count: > 0 } && !pod.IsTerminal())
            {
                // It stays in the API until somebody has seen that it has ended.
                await client.PatchStatusAsync(new PodStatusPatch(pod, null) { Phase = PodPhase.Failed }, cancellationToken);
            }

            await client.DeleteAsync<Pod>(pod.Namespace(), pod.Name(), new DeleteRequest(0, PreconditionUid: pod.Uid()), cancellationToken);
        }
        else if (NeedsWork(pod, pod.Status?.ObservedGeneration))
        {
            pod.Status = RunningStatus(pod);
            await client.UpdateStatusAsync(pod, cancellationToken);
        }
    }

    // Readiness is wrong when a gate has changed, or when the pod was marked not ready for a node that is back already.
    private static bool NeedsWork(Pod pod, long? observed) => pod.Metadata.DeletionTimestamp is not null || pod.Status?.Phase is null or PodPhase.Pending
        || (pod.Status.Phase == PodPhase.Running && (observed != pod.Metadata.Generation || pod.IsReady() == PodConditions.ClosedGates(pod).Any()));

    /// <summary>The status that a kubelet would compute if all containers ran: the same code on a made-up runtime.</summary>
    private PodStatus RunningStatus(Pod pod)
    {
        var now = time.GetUtcNow();
        var nanoseconds = Cri.CriTime.ToNanoseconds(pod.Status?.StartTime ?? now); // a new status is no new start
        var sandbox = new Cri.V1.PodSandboxStatus
        {
            Id = "hollow-" + pod.Uid(),
            State = Cri.V1.PodSandboxState.SandboxReady,
            Network = new Cri.V1.PodSandboxNetworkStatus { Ip = pod.Status?.PodIP ?? NextAddress() },
        };
        RuntimeContainer Container(Api.Models.Core.V1.Container container, bool exited) => new(sandbox.Id, new Cri.V1.ContainerStatus
        {
            Id = $"hollow-{pod.Uid()}-{container.Name}",
            Metadata = new Cri.V1.ContainerMetadata { Name = container.Name },
            State = exited ? Cri.V1.ContainerState.ContainerExited : Cri.V1.ContainerState.ContainerRunning,
            CreatedAt = nanoseconds,
            StartedAt = nanoseconds,
            FinishedAt = exited ? nanoseconds : 0,
            ImageRef = container.Image ?? "",
        });
        var runtime = new PodRuntimeStatus(
            pod.Uid(),
            [sandbox],
            [.. pod.InitContainers().Select(c => Container(c, exited: !c.IsSidecar())), .. pod.Containers().Select(c => Container(c, exited: false))]);
        return PodStatusGenerator.Generate(
            pod,
            new PodStatusInput(runtime, pod.Status, new Dictionary<string, WaitingReason>(), AlwaysReady.Instance, [nodes.AddressOf(pod.Spec!.NodeName!)], _ => null, now));
    }

    /// <summary>Addresses out of <see cref="Api.ClusterDefaults.SimulatedPodRange"/>.</summary>
    private string NextAddress()
    {
        var number = (uint)(_inherited.Value + Interlocked.Increment(ref _given));
        return new IPAddress([100, (byte)(64 + ((number >> 16) & 0x3F)), (byte)(number >> 8), (byte)number]).ToString();
    }

    private static int NumberOf(Pod pod) =>
        IPAddress.TryParse(pod.Status?.PodIP, out var address) && address.GetAddressBytes() is [100, >= 64 and < 128 and var high, var middle, var low] ? ((high - 64) << 16) | (middle << 8) | low : 0;

    private sealed class AlwaysReady : IProbeResults
    {
        public static AlwaysReady Instance { get; } = new();

        public ProbeResult Get(ProbeType type, string containerId) => ProbeResult.Success;

        public bool HasStarted(Api.Models.Core.V1.Container container, RuntimeContainer running) => true;

        public bool IsReady(Api.Models.Core.V1.Container container, RuntimeContainer running) => true;
    }
}
