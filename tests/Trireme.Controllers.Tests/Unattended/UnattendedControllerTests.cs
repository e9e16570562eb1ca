using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.Unattended;

namespace Trireme.Controllers.Tests.Unattended;

public sealed class UnattendedControllerTests
{
    [Fact]
    public async Task What_nobody_takes_up_is_told_once_and_again_before_the_event_is_forgotten()
    {
        await using var harness = new ControllerHarness();
        var controller = new UnattendedController(harness.Context);
        var claiming = Objects.Pod("claiming");
        claiming.Spec!.ResourceClaims = [new PodResourceClaim { Name = "device", ResourceClaimName = "device" }];
        harness.Api.Seed(claiming);
        harness.Api.Seed(Balanced("waiting", null));
        harness.Api.Seed(Balanced("served", new LoadBalancerStatus { Ingress = [new LoadBalancerIngress { Ip = "192.0.2.1" }] }));
        harness.Api.Seed(Pending("foreign", "volcano"));
        harness.Api.Seed(Pending("ours", "default-scheduler"));
        await harness.StartAsync();

        Assert.Empty(After(TimeSpan.Zero));
        Assert.Equal(["NoLoadBalancer", "NoScheduler"], After(TimeSpan.FromMinutes(1)));
        Assert.Empty(After(TimeSpan.FromMinutes(1)));
        Assert.Equal(["NoLoadBalancer", "NoScheduler"], After(TimeSpan.FromMinutes(50)));

        List<string> After(TimeSpan time)
        {
            var known = harness.Events.All.Count;
            harness.Time.Advance(time);
            controller.Look();
            return [.. harness.Events.All.Skip(known).Select(e => e.Reason)];
        }
    }

    private static Service Balanced(string name, LoadBalancerStatus? status)
    {
        var service = Objects.Service(name);
        (service.Spec!.Type, service.Status) = ("LoadBalancer", new ServiceStatus { LoadBalancer = status });
        return service;
    }

    private static Pod Pending(string name, string scheduler)
    {
        var pod = Objects.Pod(name, node: null);
        (pod.Spec!.SchedulerName, pod.Status) = (scheduler, null);
        return pod;
    }
}
