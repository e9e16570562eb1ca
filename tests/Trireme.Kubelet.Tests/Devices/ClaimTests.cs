using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using Trireme.Kubelet.Devices.Claims;
using Trireme.Kubelet.Devices.Wire;
using Trireme.TestKit;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Kubelet.Tests.Devices;

public sealed class ClaimTests : IAsyncDisposable
{
    private const string Driver = "gpu.example.com";
    private static readonly string[] s_requests = ["left", "right"];
    private readonly DeviceRig _rig = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_shared_claim_is_prepared_once_and_unprepared_after_its_last_pod()
    {
        var (driver, _) = await ConnectAsync();
        Reserve("one", "two");
        var (one, two) = (AddPod("one"), AddPod("two", "right"));

        Assert.Equal(["cdi/left", "cdi/right"], await DevicesOfAsync(one));
        Assert.Equal(["cdi/right"], await DevicesOfAsync(two));
        await _rig.Host.ReleaseAsync(one, Token);
        Assert.Equal(["prepare"], driver.Calls);
        await _rig.Host.ReleaseAsync(two, Token);
        Assert.Equal(["prepare", "unprepare"], driver.Calls);
    }

    [Fact]
    public async Task A_pod_needs_a_reservation_and_a_driver_but_can_be_deleted_without_them()
    {
        Reserve("one");
        await _rig.AssertWaitsAsync(AddPod("other"), "reserved for this pod");
        var pod = AddPod("one");
        await _rig.AssertWaitsAsync(pod, "is not registered");
        await _rig.Kubelet.TerminateAsync(pod, failure: new("Evicted", ""));
        Assert.Equal(PodPhase.Failed, _rig.Kubelet.Statuses.Get("one")!.Phase);
    }

    [Fact]
    public async Task A_pod_finishes_only_when_its_claim_is_unprepared()
    {
        var (driver, _) = await ConnectAsync();
        Reserve("one");
        var pod = AddPod("one");
        pod.Spec!.RestartPolicy = RestartPolicy.Never;
        await _rig.Kubelet.SyncAsync(pod);
        _rig.Kubelet.Cri.Exit("one", 0);
        driver.Error = "busy";

        Assert.True((await _rig.Kubelet.SyncAsync(pod)).IsTerminal);
        await Assert.ThrowsAsync<IOException>(() => _rig.Kubelet.TerminateAsync(pod));
        Assert.Equal(PodPhase.Running, _rig.Kubelet.Statuses.Get("one")!.Phase);

        _rig.Kubelet.Api.Remove<ResourceClaim>("default", "claim");
        Reserve("two");
        await _rig.AssertWaitsAsync(AddPod("two"), "same name claim and different UID");
        driver.Error = "";
        await _rig.Kubelet.TerminateAsync(pod);
        Assert.Equal(PodPhase.Succeeded, _rig.Kubelet.Statuses.Get("one")!.Phase);
        Assert.True(await _rig.TryPrepareAsync(_rig.Pods[1]));
    }

    [Fact]
    public async Task Claims_survive_a_restart_and_a_reboot_without_the_API()
    {
        await ConnectAsync();
        Reserve("one");
        var pod = AddPod("one", "left");
        await DevicesOfAsync(pod);
        _rig.Kubelet.Api.Unreachable = true;

        _rig.Restart();
        Assert.Equal(["cdi/left"], await DevicesOfAsync(pod, isRunning: true));
        _rig.Restart();
        await _rig.AssertWaitsAsync(pod, "is not registered");
        var (driver, _) = await ConnectAsync();
        Assert.Equal(["cdi/left"], await DevicesOfAsync(pod));
        await _rig.Host.ReleaseAsync(new() { Metadata = new() { Uid = "one" } }, Token);
        Assert.Equal(["prepare", "unprepare"], driver.Calls);
    }

    [Fact]
    public async Task The_old_instance_takes_over_when_an_update_fails()
    {
        var (old, _) = await ConnectAsync();
        var (updated, registration) = await ConnectAsync();
        updated.Error = "bad firmware";
        Reserve("one");
        var pod = AddPod("one");

        await _rig.AssertWaitsAsync(pod, "bad firmware");
        await registration.DisposeAsync();
        Assert.True(await _rig.TryPrepareAsync(pod));
        Assert.Equal(["prepare"], old.Calls);
    }

    [Fact]
    public async Task Device_health_reaches_the_pod_status_within_the_size_limit()
    {
        await ConnectAsync();
        Reserve("one");
        var pod = AddPod("one", "left");
        await _rig.Kubelet.SyncAsync(pod);

        await Eventually.HoldsAsync(() => Status().Resources![0].Health == "Unhealthy", "the report arrives");
        Assert.Equal(("claim:gpus/left", new string('é', 512)), (Status().Name, Status().Resources![0].Message));

        ResourceStatus Status() =>
            _rig
                .Host.Report(pod, _rig.Kubelet.Statuses.Get("one")!, null)
                .ContainerStatuses![0]
                .AllocatedResourcesStatus![0];
    }

    [Fact]
    public async Task Only_this_nodes_slices_of_a_driver_that_stays_away_are_deleted()
    {
        var (api, time) = (_rig.Kubelet.Api, _rig.Kubelet.Time);
        Publish("node-1", "gone");
        Publish("node-1", "back");
        Publish("node-2", "gone");
        HashSet<string> reachable = [];
        var cleaner = new SliceCleaner("node-1", () => reachable, api, time, NullLogger.Instance);

        await cleaner.CleanAsync(Token);
        Assert.Equal(3, api.PeekAll<ResourceSlice>().Count);
        reachable.Add("back");
        time.Advance(TimeSpan.FromSeconds(30));
        await cleaner.CleanAsync(Token);
        Assert.Equal(["node-1-back", "node-2-gone"], api.PeekAll<ResourceSlice>().Select(slice => slice.Metadata.Name));

        void Publish(string node, string driver) =>
            api.Seed(
                new ResourceSlice
                {
                    Metadata = new() { Name = $"{node}-{driver}" },
                    Spec = new()
                    {
                        NodeName = node,
                        Driver = driver,
                        Pool = new() { Name = node, ResourceSliceCount = 1 },
                    },
                }
            );
    }

    private Pod AddPod(string name, string? request = null)
    {
        var pod = _rig.AddPod(name, new() { Claims = [new() { Name = "gpus", Request = request }] });
        pod.Spec!.ResourceClaims = [new() { Name = "gpus", ResourceClaimName = "claim" }];
        return pod;
    }

    private void Reserve(params string[] pods)
    {
        var requests = s_requests.Select(name => new DeviceRequest
        {
            Name = name,
            Exactly = new() { DeviceClassName = "gpu" },
        });
        var results = s_requests.Select(name => new DeviceRequestAllocationResult
        {
            Request = name,
            Driver = Driver,
            Pool = "pool",
            Device = name,
        });
        var users = pods.Select(pod => new ResourceClaimConsumerReference
        {
            Resource = "pods",
            Name = pod,
            Uid = pod,
        });
        _rig.Kubelet.Api.Seed(
            new ResourceClaim
            {
                Metadata = new()
                {
                    Namespace = "default",
                    Name = "claim",
                    Uid = Guid.NewGuid().ToString(),
                },
                Spec = new() { Devices = new() { Requests = [.. requests] } },
                Status = new()
                {
                    Allocation = new() { Devices = new() { Results = [.. results] } },
                    ReservedFor = [.. users],
                },
            }
        );
    }

    private async Task<(FakeDriver Driver, DeviceRig.Background Registration)> ConnectAsync()
    {
        var (driver, path) = (new FakeDriver(), Path.Combine(_rig.Kubelet.Paths.Root, $"{Guid.NewGuid()}.sock"));
        await _rig.ServeAsync(path, driver, server =>
        {
            server.MapGrpcService<FakeDriver>();
            server.MapGrpcService<FakeHealth>();
        });
        return (driver, await _rig.OfferAsync("DRAPlugin", Driver, DraDriver.V1, path));
    }

    private async Task<IEnumerable<string>> DevicesOfAsync(Pod pod, bool isRunning = false)
    {
        Assert.True(await _rig.TryPrepareAsync(pod, isRunning));
        return (await _rig.ConfigureAsync(pod)).CdiDevices.Select(device => device.Name);
    }

    private sealed class FakeDriver : DRAPlugin.DRAPluginBase
    {
        public List<string> Calls { get; } = [];

        public string Error { get; set; } = "";

        public override Task<PrepareResponse> NodePrepareResources(ClaimsRequest request, ServerCallContext context)
        {
            Calls.Add("prepare");
            var devices = s_requests.Select(name => new DriverDevice
            {
                Requests = { name },
                Pool = "pool",
                Name = name,
                CdiIds = { $"cdi/{name}" },
            });
            var result = new PrepareResult { Error = Error, Devices = { devices } };
            return Task.FromResult(new PrepareResponse { Claims = { [request.Claims[0].Uid] = result } });
        }

        public override Task<UnprepareResponse> NodeUnprepareResources(ClaimsRequest request, ServerCallContext context)
        {
            Calls.Add("unprepare");
            return Task.FromResult(
                new UnprepareResponse { Claims = { [request.Claims[0].Uid] = new() { Error = Error } } }
            );
        }
    }

    private sealed class FakeHealth : DRAResourceHealth.DRAResourceHealthBase
    {
        public override async Task NodeWatchResources(
            Empty request,
            IServerStreamWriter<HealthReports> responseStream,
            ServerCallContext context
        )
        {
            var report = new HealthReport
            {
                Device = new() { Pool = "pool", Name = "left" },
                Health = DeviceHealth.Unhealthy,
                TimeoutSeconds = 3600,
                Message = new('é', 600),
            };
            await responseStream.WriteAsync(new() { Devices = { report } }, context.CancellationToken);
            await new TaskCompletionSource().Task.WaitAsync(context.CancellationToken);
        }
    }
}
