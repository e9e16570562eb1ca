using Trireme.Api.Devices;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Controllers.ResourceClaims;
using Trireme.TestKit.Client;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Controllers.Tests.ResourceClaims;

public sealed class ResourceClaimTests : IAsyncDisposable
{
    private static readonly NamespacedName s_key = new(Objects.Ns, "c");

    private readonly ControllerHarness _harness = new();

    private TestApi Api => _harness.Api;

    private ResourceClaim? Claim => Api.PeekAll<ResourceClaim>().SingleOrDefault();

    [Fact]
    public async Task A_template_yields_one_claim_that_lasts_as_long_as_its_pod_runs()
    {
        _harness.Add(context => new ResourceClaimController(context));
        _harness.Add(context => new ClaimReleaseController(context));
        var name = new string('a', 51) + ".cut-at-the-dot";
        var pod = Objects.Pod(name);
        pod.Spec!.ResourceClaims = [new() { Name = "gpu", ResourceClaimTemplateName = "t" }];
        pod = Api.Seed(pod);
        Api.LoseAnswer = call => call.Verb == "create" ? new ApiUnavailableException("lost") : null;
        await _harness.StartAsync();
        await _harness.UntilAsync(() =>
            _harness.Events.All.Any(e => e.Message == "Claim gpu: ResourceClaimTemplate t not found")
        );

        Api.Seed(
            new ResourceClaimTemplate
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "t" },
                Spec = new() { Spec = DeviceObjects.Claim("c").Spec },
            }
        );
        await _harness.UntilAsync(() =>
            DeviceClaims.NamesOf(Api.Peek<Pod>(Objects.Ns, name)!).Contains(Claim?.Metadata.Name)
        );
        Assert.True(Claim!.IsOwnedBy(pod));
        await _harness.ChangeAsync<Pod>(name, ended => ended.Status!.Phase = "Succeeded", status: true);
        await _harness.UntilAsync(() => Claim is null);
    }

    [Fact]
    public async Task A_claim_is_deallocated_after_its_last_pod()
    {
        _harness.Add(context => new ResourceClaimController(context));
        _harness.Add(context => new ClaimReleaseController(context));
        Api.Seed(ReservedFor(User("first")));
        User("prebound");
        await _harness.StartAsync();
        await _harness.UntilAsync(() => Claim!.Status!.ReservedFor!.Count == 2);
        Api.Remove<Pod>(Objects.Ns, "first");
        await _harness.UntilAsync(() =>
            Claim is { Status: { ReservedFor: [{ Name: "prebound" }], Allocation: not null } }
        );
        Api.Remove<Pod>(Objects.Ns, "prebound");
        await _harness.UntilAsync(() => !Claim!.IsProtected());
        Assert.Empty(Claim!.AllocatedDevices());
    }

    [Fact]
    public async Task A_terminating_pod_that_the_cache_has_missed_keeps_its_devices()
    {
        var controller = new ClaimReleaseController(_harness.Context);
        Api.Intercept = call =>
            call is { Resource: "pods", Verb: "watch" } ? new ApiUnavailableException("down") : null;
        await _harness.StartAsync();
        var pod = User("p");
        await Api.DeleteAsync<Pod>(Objects.Ns, "p", null, _harness.Token);
        Api.Seed(ReservedFor(pod));
        await _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<ResourceClaim>().Indexer));
        await controller.ReconcileAsync(s_key, _harness.Token);
        Assert.True(Claim!.IsReservedFor(pod));
    }

    [Fact]
    public async Task A_NoExecute_taint_evicts_when_the_toleration_ends()
    {
        var controller = new DeviceTaintEvictionController(_harness.Context);
        var claim = ReservedFor(User("p"));
        claim.AllocatedDevices()[0].Tolerations = [new() { Operator = "Exists", TolerationSeconds = 60 }];
        Api.Seed(claim);
        await Api.CreateAsync(
            DeviceObjects.Slice("s", "nodeName: n1, devices: [{name: d0, taints: [{key: k, effect: NoExecute}]}]"),
            _harness.Token
        );
        await _harness.StartAsync();
        var result = await controller.ReconcileAsync(s_key, _harness.Token);
        Assert.Null(Api.Peek<Pod>(Objects.Ns, "p")!.Metadata.DeletionTimestamp);

        _harness.Time.Advance(result.RequeueAfter!.Value);
        await controller.ReconcileAsync(s_key, _harness.Token);
        var evicted = Api.Peek<Pod>(Objects.Ns, "p")!;
        Assert.NotNull(evicted.Metadata.DeletionTimestamp);
        Assert.Contains(evicted.Status!.Conditions!, condition => condition.Reason == "DeletionByDeviceTaintManager");
    }

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    private static ResourceClaim ReservedFor(Pod pod)
    {
        var claim = DeviceObjects.Allocated("c");
        claim.Metadata.Namespace = Objects.Ns;
        claim.Reserve(pod);
        return claim;
    }

    private Pod User(string name)
    {
        var pod = Objects.Pod(name);
        pod.Spec!.ResourceClaims = [new() { Name = "gpu", ResourceClaimName = "c" }];
        return Api.Seed(pod);
    }
}
