using System.Text;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Scenarios;

/// <summary>What the control plane sees of a kubelet, with a node's own rights: it registers, renews its Lease, and says that its pods run, succeed and are gone.</summary>
internal sealed class PretendedNode(ControlPlane plane, Process process)
{
    /// <summary>How many of the scenario's pods fit: each asks for one processor.</summary>
    public const int Processors = 4;

    private const string Leases = "kube-node-lease";

    private readonly IApiClient _client = plane.ClientOf(process, WellKnownUsers.NodePrefix + process.Name);

    public static bool IsReady(Pod pod) => pod.Status?.Conditions?.Exists(c => c is { Type: "Ready", Status: "True" }) == true;

    public static bool HasEnded(Pod pod) => pod.Status?.Phase is "Succeeded" or "Failed";

    public Task RunAsync()
    {
        var informers = new InformerFactory(_client, process.Logs, process.Clock, new Random(process.World.Random.Next()));
        var pods = informers.Filtered<Pod>(null, new ListOptions { FieldSelector = $"spec.nodeName={process.Name}" });
        return Loops.RunTogetherAsync(
            process.Stopping,
            informers.RunAsync,
            stop => RepeatAsync(4, () => ReportAsync(stop)),
            stop => RepeatAsync(0.7, () => Task.WhenAll(pods.Indexer.List().Select(pod => TendAsync(pod, stop)))));
    }

    private static Patch Merge(string json) => Patch.Merge(Encoding.UTF8.GetBytes(json));

    private async Task RepeatAsync(double seconds, Func<Task> round)
    {
        while (true)
        {
            try
            {
                await round();
            }
            catch (Exception e) when (ControlPlane.IsRefusal(e))
            {
                // The next round looks anew.
            }

            await process.SleepAsync(seconds / 2, seconds);
        }
    }

    private async Task ReportAsync(CancellationToken stop)
    {
        var (name, now) = (process.Name, process.Clock.GetUtcNow());
        var node = await _client.FindAsync<Node>(null, name, stop) ?? await _client.CreateAsync(new Node { Metadata = new ObjectMeta { Name = name } }, stop);
        if (node.Status?.Conditions?.Exists(c => c is { Type: "Ready", Status: "True" }) != true)
        {
            var room = $$"""{"cpu":"{{Processors}}","memory":"8Gi","pods":"110"}""";
            var status = $$$"""{"status":{"capacity":{{{room}}},"allocatable":{{{room}}},"conditions":[{"type":"Ready","status":"True","lastHeartbeatTime":"{{{now:s}}}Z"}]}}""";
            await _client.PatchAsync<Node>(null, name, Merge(status), "status", stop);
        }

        var lease = await _client.FindAsync<Lease>(Leases, name, stop) ?? new Lease { Metadata = new ObjectMeta { Namespace = Leases, Name = name } };
        lease.Spec = new LeaseSpec { HolderIdentity = name, LeaseDurationSeconds = 40, RenewTime = now };
        await (lease.Metadata.Uid is null ? _client.CreateAsync(lease, stop) : _client.UpdateAsync(lease, stop));
    }

    private Task TendAsync(Pod pod, CancellationToken stop)
    {
        var metadata = pod.Metadata;
        return metadata.DeletionTimestamp is not null && metadata.DeletionGracePeriodSeconds > 0
                ? _client.DeleteAsync<Pod>(metadata.Namespace, metadata.Name!, new DeleteRequest(0, PreconditionUid: metadata.Uid), stop)
            : HasEnded(pod) || metadata.DeletionTimestamp is not null ? Task.CompletedTask
            : !IsReady(pod) ? SayAsync("Running", "True")
            : pod.Spec!.RestartPolicy == "Never" && process.World.Chance(0.3) ? SayAsync("Succeeded", "False")
            : Task.CompletedTask;

        Task SayAsync(string phase, string ready)
        {
            var said = pod.Clone();
            var address = pod.Status?.PodIP ?? $"10.201.{process.World.Steps / 250 % 250}.{process.World.Random.Next(1, 250)}";
            said.Status = new PodStatus
            {
                Phase = phase,
                QosClass = pod.Status?.QosClass,
                PodIP = address,
                PodIPs = [new PodIP { Ip = address }],
                Conditions = [new PodCondition { Type = "Ready", Status = ready, LastTransitionTime = process.Clock.GetUtcNow() }],
            };
            return _client.UpdateStatusAsync(said, stop);
        }
    }
}
