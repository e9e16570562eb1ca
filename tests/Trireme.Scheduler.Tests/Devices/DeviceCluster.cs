using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Devices;
using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Scheduler.Tests.Devices;

/// <summary>A scheduler with the nodes a and b and the class gpu. It starts with the first pod.</summary>
internal sealed class DeviceCluster : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private Task? _run;

    public DeviceCluster()
    {
        Api.Seed(Objects.Node("a"));
        Api.Seed(Objects.Node("b", labels: ("rack", "r1")));
        Api.Seed(DeviceObjects.Class());
    }

    public TestApi Api { get; } = new();

    public ResourceClaim Claim(string name) => Api.Peek<ResourceClaim>("default", name)!;

    public Pod Pod(string name) => Api.Peek<Pod>("default", name)!;

    /// <summary>Adds a pod and a claim of one name.</summary>
    public void Add(string name, string devices = DeviceObjects.OneDevice)
    {
        Api.Seed(DeviceObjects.Claim(name, devices));
        AddUser(name, name);
    }

    public void AddUser(string name, string claim) =>
        Add(Objects.Pod(name).With(spec => spec.ResourceClaims = [new() { Name = "c", ResourceClaimName = claim }]));

    public void Add(Pod pod)
    {
        Api.Seed(pod);
        var options = new SchedulerOptions
        {
            LeaderElect = false,
            SecurePort = null,
            Seed = 1,
            PodInitialBackoff = TimeSpan.FromMilliseconds(10),
        };
        _run ??= SchedulerHost.RunAsync(options, Api, NullLoggerFactory.Instance, TimeProvider.System, _stop.Token);
    }

    /// <summary>Waits until the pod is bound, and returns its node and devices.</summary>
    public async Task<string> BoundAsync(string name)
    {
        await Eventually.HoldsAsync(() => Pod(name).Spec!.NodeName is { Length: > 0 }, $"{name} is bound");
        var pod = Pod(name);
        var claims = DeviceClaims.NamesOf(pod).Select(Claim).ToList();
        Assert.All(claims, claim => Assert.True(claim.IsReservedFor(pod) && claim.IsProtected()));
        return string.Join(
            ' ',
            claims
                .SelectMany(claim => claim.AllocatedDevices())
                .Select(result => result.Device)
                .Prepend(pod.Spec!.NodeName)
        );
    }

    public Task PendingAsync(string name, string reason = "cannot allocate all claims.") =>
        Eventually.HoldsAsync(
            () => Pod(name).Condition("PodScheduled")?.Message?.Contains(reason, StringComparison.Ordinal) == true,
            $"{name} reports: {reason}"
        );

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await (_run ?? Task.CompletedTask);
        _stop.Dispose();
        await Api.DisposeAsync();
    }
}
