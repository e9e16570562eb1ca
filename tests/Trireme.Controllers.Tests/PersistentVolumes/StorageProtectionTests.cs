using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Controllers.PersistentVolumes;

namespace Trireme.Controllers.Tests.PersistentVolumes;

/// <summary>Claims and volumes outlast their deletion for as long as somebody needs them, and pods get the claims of their ephemeral volumes.</summary>
public sealed class StorageProtectionTests
{
    [Fact]
    public async Task A_deleted_claim_stays_until_no_pod_on_a_node_uses_it()
    {
        await using var harness = await StartAsync();
        await harness.Api.CreateAsync(Claim("c"), harness.Token);
        harness.Api.Seed(Pod("runs", "n1"));
        harness.Api.Seed(Pod("waits", null));
        await harness.Api.DeleteAsync<PersistentVolumeClaim>(Objects.Ns, "c", null, harness.Token);

        await harness.StaysAsync(() => Claim(harness, "c") is not null, TimeSpan.FromSeconds(3));
        harness.Api.Remove<Pod>(Objects.Ns, "runs");
        await harness.UntilAsync(() => Claim(harness, "c") is null);
    }

    [Fact]
    public async Task A_claim_from_before_is_protected_too()
    {
        await using var harness = await StartAsync();
        harness.Api.Seed(Claim("c"));

        await harness.UntilAsync(() => Claim(harness, "c")?.Metadata.Finalizers?.Contains(VolumeClaims.ClaimProtection) == true);
    }

    [Fact]
    public async Task A_deleted_volume_stays_until_its_claim_is_gone()
    {
        await using var harness = await StartAsync();
        await harness.Api.CreateAsync(Volume("v"), harness.Token);
        await harness.Api.CreateAsync(Claim("c"), harness.Token);
        await harness.UntilAsync(() => Claim(harness, "c")?.Status?.Phase == "Bound");
        await harness.Api.DeleteAsync<PersistentVolume>(null, "v", null, harness.Token);

        await harness.StaysAsync(() => harness.Api.Peek<PersistentVolume>(null, "v") is not null, TimeSpan.FromSeconds(3));
        await harness.Api.DeleteAsync<PersistentVolumeClaim>(Objects.Ns, "c", null, harness.Token);
        await harness.UntilAsync(() => harness.Api.Peek<PersistentVolume>(null, "v") is null);
    }

    [Fact]
    public async Task A_deleted_class_of_attributes_stays_until_neither_claim_nor_volume_names_it()
    {
        await using var harness = await StartAsync();
        var (claim, volume) = (Claim("c", "5Gi"), Volume("v"));
        (claim.Spec!.VolumeAttributesClassName, volume.Spec!.VolumeAttributesClassName) = ("of-claim", "of-volume");
        (volume.Spec.HostPath, volume.Spec.Csi) = (null, new() { Driver = "d", VolumeHandle = "h" });
        harness.Api.Seed(claim);
        harness.Api.Seed(volume);
        foreach (var name in (string[])["of-claim", "of-volume", "unused"])
        {
            harness.Api.Seed(new VolumeAttributesClass { Metadata = new ObjectMeta { Name = name }, DriverName = "d", Parameters = new() { ["iops"] = "1" } });
            await harness.UntilAsync(() => Class(name)?.Metadata.Finalizers?.Contains(VolumeClaims.AttributesClassProtection) == true);
            await harness.Api.DeleteAsync<VolumeAttributesClass>(null, name, null, harness.Token);
        }

        await harness.UntilAsync(() => Class("unused") is null);
        await harness.StaysAsync(() => Class("of-claim") is not null && Class("of-volume") is not null, TimeSpan.FromSeconds(3));
        harness.Api.Remove<PersistentVolumeClaim>(Objects.Ns, "c");
        harness.Api.Remove<PersistentVolume>(null, "v");
        await harness.UntilAsync(() => Class("of-claim") is null && Class("of-volume") is null);

        VolumeAttributesClass? Class(string name) => harness.Api.Peek<VolumeAttributesClass>(null, name);
    }

    [Fact]
    public async Task A_claim_gets_a_volume_with_its_class_of_attributes_which_is_left_to_its_driver_afterwards()
    {
        await using var harness = await StartAsync();
        var (claim, volume) = (Claim("c"), Volume("with"));
        (claim.Spec!.VolumeAttributesClassName, volume.Spec!.VolumeAttributesClassName) = ("fast", "fast");
        (volume.Spec.HostPath, volume.Spec.Csi, volume.Spec.PersistentVolumeReclaimPolicy) = (null, new() { Driver = "d", VolumeHandle = "h" }, "Delete");
        harness.Api.Seed(Volume("plain"));
        harness.Api.Seed(volume);
        harness.Api.Seed(claim);

        await harness.UntilAsync(() => Claim(harness, "c")?.Status?.Phase == "Bound");
        Assert.Equal(("with", "fast"), (Claim(harness, "c")!.Spec!.VolumeName, Claim(harness, "c")!.Status!.CurrentVolumeAttributesClassName));
        harness.Api.Remove<PersistentVolumeClaim>(Objects.Ns, "c");
        await harness.UntilAsync(() => harness.Api.Peek<PersistentVolume>(null, "with")!.Status!.Phase == "Released");
    }

    [Fact]
    public async Task An_ephemeral_volume_gets_a_claim_of_its_pod()
    {
        await using var harness = await StartAsync();
        var pod = harness.Api.Seed(WithScratch("p"));
        await harness.UntilAsync(() => Claim(harness, "p-scratch") is not null);

        var claim = Claim(harness, "p-scratch")!;
        Assert.True(VolumeClaims.IsMadeFor(claim, pod));
        Assert.Equal(("2Gi", "x"), (claim.Spec!.Resources!.Requests!["storage"].ToString(), claim.Metadata.Labels!["app"]));

        // Its kubelet is done with the pod, which waits for what it owns. A controller that saw either late would make the claim anew.
        await harness.UntilAsync(() => harness.IsCurrent(harness.Informers.For<PersistentVolumeClaim>().Indexer));
        var ended = harness.Api.Peek<Pod>(Objects.Ns, "p")!;
        ended.Spec!.NodeName = "n1";
        ended.Metadata.Finalizers = ["foregroundDeletion"];
        ended.Metadata.DeletionTimestamp = harness.Time.GetUtcNow();
        ended.Metadata.DeletionGracePeriodSeconds = 0;
        harness.Api.Seed(ended);
        await harness.UntilAsync(() => harness.IsCurrent(harness.Informers.For<Pod>().Indexer));
        await harness.Api.DeleteAsync<PersistentVolumeClaim>(Objects.Ns, "p-scratch", null, harness.Token);
        await harness.UntilAsync(() => Claim(harness, "p-scratch") is null);
    }

    [Fact]
    public async Task A_claim_that_only_has_the_name_is_not_taken_for_an_ephemeral_volume()
    {
        await using var harness = await StartAsync();
        harness.Api.Seed(Claim("p-scratch"));
        harness.Api.Seed(WithScratch("p"));

        await harness.UntilEventAsync(e => e is { Object: "p", Reason: "FailedBinding" });
        Assert.Null(Claim(harness, "p-scratch")!.Metadata.OwnerReferences);
    }

    [Fact]
    public async Task A_claim_whose_data_left_with_a_node_says_so()
    {
        await using var harness = await StartAsync();
        harness.Api.Seed(new Node { Metadata = new ObjectMeta { Name = "n1" } });
        var claim = harness.Api.Seed(Claim("c"));
        harness.Api.Seed(LocalVolumes.Make(claim, "n1", "/disk", "Delete"));
        await harness.UntilAsync(() => Claim(harness, "c")?.Status?.Phase == "Bound");
        Assert.DoesNotContain(harness.Events.All, e => e.Reason == "VolumeNodeGone");

        harness.Api.Remove<Node>(null, "n1");
        await harness.UntilEventAsync(e => e is { Object: "c", Reason: "VolumeNodeGone" });
        await harness.Api.DeleteAsync<PersistentVolumeClaim>(Objects.Ns, "c", null, harness.Token);
        await harness.UntilEventAsync(e => e.Reason == "VolumeFailedDelete");
    }

    private static Pod Pod(string name, string? node) => new()
    {
        Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = name },
        Spec = new PodSpec
        {
            NodeName = node,
            Containers = [new Container { Name = "c", Image = "i" }],
            Volumes = [new Volume { Name = "data", PersistentVolumeClaim = new PersistentVolumeClaimVolumeSource { ClaimName = "c" } }],
        },
    };

    private static Pod WithScratch(string name)
    {
        var pod = Pod(name, null);
        var template = new PersistentVolumeClaimTemplate { Metadata = new ObjectMeta { Labels = new() { ["app"] = "x" } }, Spec = Claim("any", "2Gi").Spec };
        pod.Spec!.Volumes = [new Volume { Name = "scratch", Ephemeral = new EphemeralVolumeSource { VolumeClaimTemplate = template } }];
        return pod;
    }

    private static PersistentVolume Volume(string name) => new()
    {
        Metadata = new ObjectMeta { Name = name },
        Spec = new PersistentVolumeSpec
        {
            Capacity = new() { ["storage"] = "1Gi" },
            AccessModes = ["ReadWriteOnce"],
            StorageClassName = "manual",
            PersistentVolumeReclaimPolicy = "Retain",
            HostPath = new HostPathVolumeSource { Path = "/data/" + name },
        },
    };

    private static PersistentVolumeClaim Claim(string name, string size = "1Gi") => new()
    {
        Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = name },
        Spec = new PersistentVolumeClaimSpec
        {
            AccessModes = ["ReadWriteOnce"],
            StorageClassName = "manual",
            Resources = new VolumeResourceRequirements { Requests = new() { ["storage"] = size } },
        },
    };

    private static PersistentVolumeClaim? Claim(ControllerHarness harness, string name) => harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, name);

    private static async Task<ControllerHarness> StartAsync()
    {
        var harness = new ControllerHarness();
        harness.Add(c => new PersistentVolumeController(c));
        harness.Add(c => new ClaimProtectionController(c));
        harness.Add(c => new VolumeProtectionController(c));
        harness.Add(c => new AttributesClassProtectionController(c));
        harness.Add(c => new EphemeralVolumeController(c));
        await harness.StartAsync();
        return harness;
    }
}
