using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Controllers.PersistentVolumes;

namespace Trireme.Controllers.Tests.PersistentVolumes;

/// <summary>A volume follows its pod, and is never on two nodes unless it is made for that.</summary>
public sealed class AttachDetachTests : IAsyncDisposable
{
    private static readonly CsiVolumeId s_id = new("disks.example.com", "disk/1");

    private readonly ControllerHarness _harness = new();

    private IEnumerable<string?> Nodes => _harness.Api.PeekAll<VolumeAttachment>().Select(a => a.Spec!.NodeName).Order();

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Fact]
    public void An_attachment_has_the_name_that_Kubernetes_gives_it() =>
        Assert.Equal("csi-ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad", new CsiVolumeId("b", "a").AttachmentName("c"));

    [Fact]
    public async Task A_volume_goes_to_another_node_when_the_first_has_unmounted_it_and_the_driver_has_let_it_go()
    {
        await AttachAndUseAsync();
        Run("second", "n2");
        await _harness.UntilEventAsync(e => e is ("second", "Warning", "FailedAttachVolume", _) && e.Message.EndsWith("pod(s) first", StringComparison.Ordinal));

        _harness.Api.Remove<Pod>(Objects.Ns, "first");
        await _harness.StaysAsync(() => Attachment("n1")!.Metadata.DeletionTimestamp is null && IsListed("n1"), TimeSpan.FromMinutes(20), TimeSpan.FromMinutes(1));
        await SetStatusAsync("n1", """{"volumesInUse":null}""");
        await _harness.UntilAsync(() => Attachment("n1")!.Metadata.DeletionTimestamp is not null);
        Assert.False(IsListed("n1"));
        await _harness.StaysAsync(() => Nodes.SequenceEqual(["n1"]), TimeSpan.FromSeconds(3));
        _harness.Api.Remove<VolumeAttachment>(null, s_id.AttachmentName("n1"));

        await _harness.UntilAsync(() => Nodes.SequenceEqual(["n2"]));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_silent_node_keeps_its_volume_until_it_is_out_of_service_or_deleted(bool isFenced)
    {
        await AttachAndUseAsync();
        await SetStatusAsync("n1", """{"conditions":[{"type":"Ready","status":"Unknown"}]}""");
        _harness.Api.Remove<Pod>(Objects.Ns, "first");
        await _harness.StaysAsync(() => Attachment("n1")!.Metadata.DeletionTimestamp is null, TimeSpan.FromMinutes(20), TimeSpan.FromMinutes(1));

        if (isFenced)
        {
            var node = _harness.Api.Peek<Node>(null, "n1")!;
            node.Spec = new NodeSpec { Taints = [new Taint { Key = WellKnownTaints.OutOfService, Effect = "NoExecute" }] };
            _harness.Api.Seed(node);
        }
        else
        {
            _harness.Api.Remove<Node>(null, "n1");
        }

        await _harness.UntilAsync(() => Attachment("n1")!.Metadata.DeletionTimestamp is not null);
    }

    [Theory]
    [InlineData("ReadWriteOnce", true, 1)]
    [InlineData("ReadWriteMany", true, 2)]
    [InlineData("ReadWriteOnce", false, 0)]
    public async Task Of_two_nodes_that_want_a_volume_at_once_as_many_get_it_as_it_allows(string mode, bool attaches, int attachments)
    {
        _harness.Api.Seed(new CSIDriver { Metadata = new() { Name = s_id.Driver }, Spec = new() { AttachRequired = attaches } });
        Run("first", "n1");
        Run("second", "n2");
        await StartAsync(mode);

        await _harness.UntilAsync(() => Nodes.Count() == attachments);
        await _harness.StaysAsync(() => Nodes.Count() == attachments, TimeSpan.FromSeconds(3));
    }

    [Fact]
    public async Task The_pod_is_told_why_its_volume_is_not_attached_and_one_that_has_ended_needs_none()
    {
        await StartAsync("ReadWriteOnce");
        var pod = Run("first", "n1");
        await _harness.UntilAsync(() => Attachment("n1") is not null);
        var attachment = Attachment("n1")!;
        attachment.Status = new() { AttachError = new() { Message = "no slot is free" } };
        _harness.Api.Seed(attachment);

        await _harness.UntilEventAsync(e => e is ("first", _, "FailedAttachVolume", _) && e.Message.EndsWith("no slot is free", StringComparison.Ordinal));
        Assert.False(IsListed("n1"));
        pod.Status!.Phase = "Failed";
        _harness.Api.Seed(pod);
        await _harness.UntilAsync(() => !Nodes.Any());
    }

    private VolumeAttachment? Attachment(string node) => _harness.Api.Peek<VolumeAttachment>(null, s_id.AttachmentName(node));

    private bool IsListed(string node) => _harness.Api.Peek<Node>(null, node)!.Status!.VolumesAttached?.Exists(v => v.Name == s_id.UniqueName) == true;

    private Task<Node> SetStatusAsync(string node, string status) =>
        _harness.Api.PatchAsync<Node>(null, node, Patch.Merge(Encoding.UTF8.GetBytes($$"""{"status":{{status}}}""")), "status", _harness.Token);

    private Pod Run(string name, string node)
    {
        var pod = Objects.Pod(name, node: node);
        pod.Spec!.Volumes = [new Volume { Name = "data", PersistentVolumeClaim = new() { ClaimName = "data" } }];
        return _harness.Api.Seed(pod);
    }

    /// <summary>Plays the driver's attacher and the kubelet of n1.</summary>
    private async Task AttachAndUseAsync()
    {
        await StartAsync("ReadWriteOnce");
        Run("first", "n1");
        await _harness.UntilAsync(() => Attachment("n1") is not null);
        var attachment = Attachment("n1")!;
        (attachment.Metadata.Finalizers, attachment.Status) = (["external-attacher/disks"], new() { Attached = true });
        _harness.Api.Seed(attachment);
        await _harness.UntilAsync(() => IsListed("n1"));
        await SetStatusAsync("n1", $$"""{"volumesInUse":["{{s_id.UniqueName}}"]}""");
    }

    private async Task StartAsync(string mode)
    {
        _harness.Api.Seed(Objects.Node("n1"));
        _harness.Api.Seed(Objects.Node("n2"));
        var claim = _harness.Api.Seed(new PersistentVolumeClaim
        {
            Metadata = new() { Name = "data", Namespace = Objects.Ns },
            Spec = new() { VolumeName = "pv", AccessModes = [mode], Resources = new() { Requests = new() { ["storage"] = "1Gi" } } },
        });
        _harness.Api.Seed(new PersistentVolume
        {
            Metadata = new() { Name = "pv" },
            Spec = new()
            {
                AccessModes = [mode],
                Capacity = new() { ["storage"] = "1Gi" },
                ClaimRef = VolumeClaims.ReferenceTo(claim),
                Csi = new() { Driver = s_id.Driver, VolumeHandle = s_id.Handle },
            },
        });
        _harness.Add(c => new AttachDetachController(c));
        await _harness.StartAsync();
    }
}
