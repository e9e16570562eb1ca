using System.Globalization;
using Grpc.Core;
using Trireme.Ceph;
using Trireme.Kubelet.Volumes.Csi.V1;
using Trireme.Primitives;

namespace Trireme.Volumes.Nodes;

/// <summary>The CSI Node service. Work that has begun outlasts its call, and a retry finds it done.</summary>
internal sealed class NodeService(
    NodePluginOptions options,
    NodeVolumes volumes,
    VolumeProbe probe,
    VolumeLocks locks,
    CancellationToken stopping
) : Node.NodeBase
{
    private static readonly Ability[] s_abilities =
    [
        Ability.StageUnstageVolume,
        Ability.GetVolumeStats,
        Ability.ExpandVolume,
        Ability.VolumeCondition,
        Ability.CountsWriters,
    ];

    public override Task<NodeGetInfoResponse> NodeGetInfo(Nothing request, ServerCallContext context) =>
        Task.FromResult(new NodeGetInfoResponse { NodeId = options.NodeName });

    public override Task<NodeGetCapabilitiesResponse> NodeGetCapabilities(Nothing request, ServerCallContext context)
    {
        var capabilities = s_abilities.Select(type => new NodeServiceCapability { Rpc = new NodeRpc { Type = type } });
        return Task.FromResult(new NodeGetCapabilitiesResponse { Capabilities = { capabilities } });
    }

    public override Task<Nothing> NodeStageVolume(NodeStageVolumeRequest request, ServerCallContext context)
    {
        var spec = VolumeSpec.Parse(request.VolumeId, request.VolumeCapability, request.VolumeContext);
        return ChangeAsync(spec.Handle, () => volumes.StageAsync(spec, stopping), context);
    }

    public override Task<Nothing> NodeUnstageVolume(NodeUnstageVolumeRequest request, ServerCallContext context)
    {
        var volume = VolumeSpec.ParseHandle(request.VolumeId);
        return ChangeAsync(volume, () => volumes.UnstageAsync(volume, stopping), context);
    }

    public override Task<Nothing> NodePublishVolume(NodePublishVolumeRequest request, ServerCallContext context)
    {
        var spec = VolumeSpec.Parse(request.VolumeId, request.VolumeCapability, request.VolumeContext);
        var target = CheckTarget(request.TargetPath);
        return ChangeAsync(spec.Handle, PublishAsync, context);

        async Task PublishAsync()
        {
            // The client may have failed or been fenced since the kubelet staged the volume.
            var client = await volumes.StageAsync(spec, stopping);
            await PodMounts.PublishAsync(client, spec, target, request.Readonly, stopping);
        }
    }

    public override Task<Nothing> NodeUnpublishVolume(NodeUnpublishVolumeRequest request, ServerCallContext context)
    {
        var volume = VolumeSpec.ParseHandle(request.VolumeId);
        var target = CheckTarget(request.TargetPath);
        return ChangeAsync(volume, () => PodMounts.UnpublishAsync(target, stopping), context);
    }

    public override Task<Nothing> NodeExpandVolume(NodeExpandVolumeRequest request, ServerCallContext context)
    {
        var volume = VolumeSpec.ParseHandle(request.VolumeId);
        var bytes = request.CapacityRange?.RequiredBytes ?? 0;
        return ChangeAsync(volume, () => volumes.ExpandAsync(volume, bytes, stopping), context, StatusCode.Internal);
    }

    public override async Task<NodeGetVolumeStatsResponse> NodeGetVolumeStats(
        NodeGetVolumeStatsRequest request,
        ServerCallContext context
    )
    {
        var client = volumes.FindReady(VolumeSpec.ParseHandle(request.VolumeId))
            ?? throw new RpcException(new Status(StatusCode.NotFound, $"volume {request.VolumeId} is not staged"));
        if (volumes.Stalled.ContainsKey(client))
        {
            return Abnormal("I/O is waiting for Ceph, or the file system is frozen: run 'trireme storage status'");
        }

        if (client.IsRawBlock)
        {
            return client.FindDevice() is { } device
                ? new()
                {
                    Usage =
                    {
                        new VolumeUsage { Unit = UsageUnit.Bytes, Total = FileSystems.SizeOf(device) },
                    },
                }
                : Abnormal("the device is gone");
        }

        using var stop = CancellationTokenSource.CreateLinkedTokenSource(stopping, context.CancellationToken);
        return await probe.ReadUsageAsync(client, stop.Token) switch
        {
            { Errno: 0 } result => Usage(result.Output),
            { Failure: { } failure } => Abnormal(failure),
            _ => throw new RpcException(new Status(StatusCode.Unavailable, "the volume could not be probed")),
        };
    }

    private static NodeGetVolumeStatsResponse Abnormal(string message) =>
        new()
        {
            VolumeCondition = new VolumeCondition { Abnormal = true, Message = message },
        };

    private static NodeGetVolumeStatsResponse Usage(string output)
    {
        var numbers = Array.ConvertAll(output.Split(' '), text =>
            long.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : -1
        );
        if (numbers is not [var unit, var blocks, var free, var available, var inodes, var freeInodes])
        {
            return Abnormal($"unexpected output from the probe: {output}");
        }

        var response = new NodeGetVolumeStatsResponse();
        response.Usage.Add(
            new VolumeUsage
            {
                Unit = UsageUnit.Bytes,
                Total = blocks * unit,
                Used = (blocks - free) * unit,
                Available = available * unit,
            }
        );

        // CephFS has no inode limit.
        if (freeInodes >= 0)
        {
            response.Usage.Add(
                new VolumeUsage
                {
                    Unit = UsageUnit.Inodes,
                    Total = inodes,
                    Used = inodes - freeInodes,
                    Available = freeInodes,
                }
            );
        }

        return response;
    }

    private string CheckTarget(string path) =>
        path.StartsWith(options.KubeletRoot + "/", StringComparison.Ordinal) && !path.Split('/').Contains("..")
            ? path
            : throw VolumeSpec.Invalid($"the target path must be below {options.KubeletRoot}");

    // Unavailable tells the kubelet that the call may have had an effect, which it must undo later.
    private async Task<Nothing> ChangeAsync(
        VolumeHandle volume,
        Func<Task> change,
        ServerCallContext context,
        StatusCode failure = StatusCode.Unavailable
    )
    {
        try
        {
            await locks.RunAsync(volume, change, context.CancellationToken);
            return new Nothing();
        }
        catch (OperationCanceledException)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, "the operation was interrupted"));
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            throw new RpcException(new Status(failure, e.Message));
        }
    }
}
