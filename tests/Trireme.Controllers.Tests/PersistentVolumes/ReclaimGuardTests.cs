using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Controllers.PersistentVolumes;

namespace Trireme.Controllers.Tests.PersistentVolumes;

/// <summary>Every provisioner deletes the data of a volume that is Released and has the policy Delete.</summary>
public sealed class ReclaimGuardTests : IAsyncLifetime
{
    private const string Name = "pvc-saved";
    private const string External = "disks.example.com";

    private readonly ControllerHarness _harness = new();

    public async ValueTask InitializeAsync()
    {
        _harness.Api.Seed(
            new Node
            {
                Metadata = new()
                {
                    Name = "n1",
                    Labels = new() { ["kubernetes.io/hostname"] = "n1" },
                },
            }
        );
        _harness.Add(context => new PersistentVolumeController(context));
        _harness.Add(context => new VolumeProtectionController(context));
        await _harness.StartAsync();
    }

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Theory]
    [InlineData(LocalVolumes.Provisioner, true)]
    [InlineData(LocalVolumes.Provisioner, false)]
    [InlineData(ReplicatedStorage.Driver, true)]
    [InlineData(ReplicatedStorage.Driver, false)]
    [InlineData(External, true)]
    [InlineData(External, false)]
    public async Task A_saved_volume_is_kept_then_bound_as_advised_and_released_with_its_new_claim(
        string provisioner,
        bool claimFirst
    )
    {
        if (claimFirst)
        {
            await CreateLostClaimAsync();
        }

        await CreateAsync(SavedVolume(provisioner));
        await AssertKeptAsync();
        if (!claimFirst)
        {
            await CreateLostClaimAsync();
        }

        await FollowAdviceAsync("data");
        await UntilBoundAsync();

        RemoveClaim();
        await UntilReleasedAsync();
        Assert.Equal(
            provisioner == LocalVolumes.Provisioner ? VolumeReclaim.LaterClaimDeleted : null,
            Status()!.Reason
        );
    }

    [Theory]
    [InlineData("Delete")]
    [InlineData("Recycle")]
    public async Task Applying_the_saved_claimRef_to_a_bound_volume_does_not_release_it(string policy)
    {
        await CreateBoundAsync(External);

        await PatchAsync(
            $$"""{"spec": {"persistentVolumeReclaimPolicy": "{{policy}}", "claimRef": {"uid": "saved"} } }"""
        );

        await AssertKeptAsync();
        await FollowAdviceAsync(Name);
        await UntilBoundAsync();
    }

    [Fact]
    public async Task A_claim_name_that_is_taken_is_not_advised()
    {
        await CreateAsync(NewClaim("data", "empty"));
        await CreateAsync(SavedVolume(External));
        Assert.Contains(
            $"create the claim {Objects.Ns}/data-restored",
            await AssertKeptAsync(),
            StringComparison.Ordinal
        );

        await CreateAsync(NewClaim("data-restored", Name));
        await FollowAdviceAsync(Name);

        await UntilBoundAsync("data-restored");
    }

    [Fact]
    public async Task Deleting_the_recreated_objects_removes_them_without_a_release()
    {
        await CreateLostClaimAsync();
        await CreateAsync(SavedVolume(External));
        await AssertKeptAsync();

        RemoveClaim();
        await _harness.UntilAsync(() => Status()!.Message?.Contains("names this", StringComparison.Ordinal) != true);
        await AssertKeptAsync();
        await _harness.Api.DeleteAsync<PersistentVolume>(null, Name, null, _harness.Token);

        await _harness.UntilAsync(() => Status() is null or { Phase: "Released" });
        Assert.Null(Status());
    }

    [Fact]
    public async Task The_orphan_annotation_releases_a_kept_volume()
    {
        await CreateAsync(SavedVolume(ReplicatedStorage.Driver));
        Assert.Contains("trireme.dev/delete-orphan=true", await AssertKeptAsync(), StringComparison.Ordinal);

        await PatchAsync("""{"metadata": {"annotations": {"trireme.dev/delete-orphan": "true"}}}""");

        await UntilReleasedAsync();
    }

    [Theory]
    [InlineData(LocalVolumes.Provisioner)]
    [InlineData(External)]
    public async Task Data_that_a_second_volume_names_outlives_the_first_claim(string provisioner)
    {
        var twin = SavedVolume(provisioner);
        twin.Metadata.Name = "twin";
        twin.Spec!.ClaimRef = null;
        await CreateAsync(twin);
        await CreateBoundAsync(provisioner);

        RemoveClaim();

        Assert.Contains("volume twin", await AssertKeptAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_volume_that_appears_after_its_unbound_claim_was_deleted_is_released_by_the_next_leader()
    {
        await _harness.EndTermAsync();
        var claim = await CreateAsync(NewClaim("data", null));
        RemoveClaim();
        var volume = SavedVolume(External);
        volume.Spec!.ClaimRef = VolumeClaims.ReferenceTo(claim);
        await CreateAsync(volume);

        _harness.StartTerm();

        await UntilReleasedAsync();
    }

    [Fact]
    public async Task A_volume_that_an_earlier_version_stored_as_bound_is_released()
    {
        _harness.Api.Seed(SavedVolume(LocalVolumes.Provisioner));

        await UntilReleasedAsync();
    }

    [Fact]
    public async Task A_new_claim_for_a_retained_volume_is_told_how_to_bind()
    {
        var volume = SavedVolume(External);
        volume.Spec!.PersistentVolumeReclaimPolicy = "Retain";
        await CreateAsync(volume);
        await UntilReleasedAsync();
        await CreateAsync(NewClaim("data", Name));

        await FollowAdviceAsync("data");

        await UntilBoundAsync();
    }

    [Fact]
    public async Task A_lost_claim_binds_to_a_volume_that_was_saved_without_its_claimRef()
    {
        await CreateLostClaimAsync();
        await _harness.StaysAsync(() => ClaimPhase("data") == "Lost", TimeSpan.FromSeconds(3));
        var volume = SavedVolume(External);
        volume.Spec!.ClaimRef = null;

        await CreateAsync(volume);

        await UntilBoundAsync();
    }

    [Fact]
    public async Task A_binding_survives_a_tool_that_removes_the_uid()
    {
        await CreateBoundAsync(External);

        await PatchAsync("""{"spec": {"claimRef": {"uid": null}}}""");

        await _harness.UntilAsync(() =>
            _harness.Api.Peek<PersistentVolume>(null, Name)!.Spec!.ClaimRef!.Uid is not null
        );
        await UntilBoundAsync();
    }

    private static PersistentVolumeClaim NewClaim(string name, string? volume) =>
        new()
        {
            Metadata = new() { Namespace = Objects.Ns, Name = name },
            Spec = new()
            {
                AccessModes = ["ReadWriteOnce"],
                StorageClassName = "disks",
                VolumeName = volume,
                Resources = new() { Requests = new() { ["storage"] = "1Gi" } },
            },
        };

    private static PersistentVolumeClaim SavedClaim()
    {
        var claim = NewClaim("data", Name);
        claim.Metadata.Uid = "saved";
        claim.Metadata.Annotations = new() { [VolumeClaims.BindCompleted] = "yes" };
        claim.Status = new() { Phase = "Bound" };
        return claim;
    }

    private static PersistentVolume SavedVolume(string provisioner)
    {
        var volume = LocalVolumes.Make(SavedClaim(), "n1", $"/volumes/{Name}", "Delete");
        volume.Metadata.Uid = "saved-volume";
        volume.Metadata.Annotations![LocalVolumes.ProvisionedBy] = provisioner;
        volume.Metadata.Finalizers = [VolumeClaims.VolumeProtection, VolumeReclaim.Finalizer];
        volume.Status = new() { Phase = "Bound" };
        if (provisioner != LocalVolumes.Provisioner)
        {
            volume.Spec!.Local = null;
            volume.Spec.Csi = new() { Driver = provisioner, VolumeHandle = "disk" };
        }

        return volume;
    }

    private PersistentVolumeStatus? Status() => _harness.Api.Peek<PersistentVolume>(null, Name)?.Status;

    private string? ClaimPhase(string name) =>
        _harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, name)?.Status?.Phase;

    private void RemoveClaim() => _harness.Api.Remove<PersistentVolumeClaim>(Objects.Ns, "data");

    private Task<T> CreateAsync<T>(T manifest)
        where T : class, IKubernetesObject<T> => _harness.Api.CreateAsync(manifest, _harness.Token);

    private Task<PersistentVolume> PatchAsync(string json) =>
        _harness.Api.PatchAsync<PersistentVolume>(
            null,
            Name,
            Patch.Merge(Encoding.UTF8.GetBytes(json)),
            null,
            _harness.Token
        );

    private Task UntilReleasedAsync() => _harness.UntilAsync(() => Status()?.Phase == "Released");

    private Task UntilBoundAsync(string claim = "data") =>
        _harness.UntilAsync(() => Status()?.Phase == "Bound" && ClaimPhase(claim) == "Bound");

    private async Task CreateLostClaimAsync()
    {
        await CreateAsync(SavedClaim());
        await _harness.UntilAsync(() => ClaimPhase("data") == "Lost");
    }

    private async Task CreateBoundAsync(string provisioner)
    {
        var volume = SavedVolume(provisioner);
        volume.Spec!.ClaimRef!.Uid = null;
        await CreateAsync(volume);
        await CreateAsync(NewClaim("data", Name));
        await UntilBoundAsync();
    }

    private async Task<string> AssertKeptAsync()
    {
        await _harness.UntilAsync(() => Status() is { Phase: "Released" } or { Message: not null });
        Assert.Equal("Pending", Status()!.Phase);
        return Status()!.Message!;
    }

    private async Task FollowAdviceAsync(string regarding)
    {
        await _harness.UntilAsync(() => Advice() is not null);
        await PatchAsync(Advice()!.Split($"kubectl patch pv {Name} -p ")[1].Trim('\''));

        string? Advice() =>
            _harness.Events.All.LastOrDefault(e => e.Object == regarding && e.Reason == "VolumeDataKept").Message;
    }
}
