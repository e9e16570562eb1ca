using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Ceph;
using Trireme.Volumes.Controllers;

namespace Trireme.Volumes.Tests.Controllers;

public sealed class VolumeInputTests
{
    [Theory]
    [InlineData("127.0.0.1:0/7", true)]
    [InlineData("[::1]:0/4294967295", true)]
    [InlineData("127.0.0.1:0/0", false)]
    [InlineData("127.0.0.1", false)]
    public void A_client_address_never_means_a_whole_machine(string address, bool isValid) =>
        Assert.Equal(isValid, Blocklist.IsClientAddress(address));

    [Theory]
    [InlineData("rbd/")]
    [InlineData("rbd/--help")]
    [InlineData("cephfs/..")]
    [InlineData("rbd/pool/image")]
    [InlineData("rbd/pvc-1@pvc-2")]
    public void A_handle_cannot_name_anything_else(string text)
    {
        Assert.Null(VolumeHandle.Parse(text));
        Assert.Null(SnapshotHandle.Parse(text));
    }

    [Theory]
    [InlineData("1Mi", "ReadWriteOnce", "Filesystem", null, "at least 2Mi")]
    [InlineData("7Ei", "ReadWriteOnce", "Filesystem", null, "at most 64Ti")]
    [InlineData("2Mi", "ReadWriteMany", "Filesystem", null, "ReadWriteMany data source")]
    [InlineData("2Mi", "ReadWriteOnce", "Block", null, "volumeMode Filesystem")]
    [InlineData("2Mi", "ReadWriteOnce", "Filesystem", "encrypted", "unknown StorageClass parameter")]
    [InlineData("2Mi", "ReadWriteOnce", "Filesystem", "csi.storage.k8s.io/fstype", "ext4 or xfs")]
    public void An_unsupported_claim_is_refused(
        string size,
        string access,
        string mode,
        string? parameter,
        string error
    )
    {
        var claim = new PersistentVolumeClaim
        {
            Spec = new()
            {
                AccessModes = [access],
                VolumeMode = mode,
                Resources = new() { Requests = new() { ["storage"] = size } },
            },
        };
        var storageClass = new StorageClass { Parameters = parameter is null ? null : new() { [parameter] = "true" } };
        var source = new DataSource(new CloneSource(new VolumeHandle(VolumeKind.Rbd, "a")), 2 << 20, "Filesystem");

        var refusal = Assert.Throws<VolumeRequestException>(() => VolumePlan.For(claim, storageClass, source));

        Assert.Contains(error, refusal.Message, StringComparison.Ordinal);
    }
}
