using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Component.Lifetime;
using Trireme.Controllers.Endpoints;
using Trireme.Controllers.EndpointSlices;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Tests.NodeLifecycle;
using EndpointsObject = Trireme.Api.Models.Core.V1.Endpoints;

namespace Trireme.Controllers.Tests.EndpointSlices;

public sealed class UnhealthyEndpointsTests
{
    [Fact]
    public async Task A_service_avoids_an_unhealthy_node_unless_it_has_the_last_ready_pod()
    {
        await using var harness = new ControllerHarness(
            new() { NodeMonitorGracePeriod = TimeSpan.FromDays(1), WatchHalts = HaltWatch.ByClockAlone }
        );
        harness.Add(context => new NodeLifecycleController(context, context.Shared<NodeDisruption>()));
        harness.Add(context => new EndpointSliceController(context));
        harness.Add(context => new EndpointsController(context));
        harness.Api.Seed(Objects.Node("n1"));
        harness.Api.Seed(Objects.Node("n2"));
        harness.Api.Seed(Objects.Service());
        harness.Api.Seed(Objects.Pod("a", "10.0.0.1"));
        harness.Api.Seed(Objects.Pod("b", "10.0.0.2", node: "n2"));
        await harness.StartAsync();
        await ServesFromAsync("n1", "n2");

        harness.Api.Seed(harness.Api.Peek<Node>(null, "n1")!.Report(NodeProblems.Disk, ready: "False"));
        await ServesFromAsync("n2");

        harness.SetReady(harness.Api.Peek<Pod>(Objects.Ns, "b")!, ready: false);
        await ServesFromAsync("n1");

        harness.SetReady(harness.Api.Peek<Pod>(Objects.Ns, "b")!, ready: true);
        await ServesFromAsync("n2");

        harness.Api.Seed(harness.Api.Peek<Node>(null, "n1")!.Report(null));
        await ServesFromAsync("n1", "n2");

        Task ServesFromAsync(params string[] nodes) =>
            harness.UntilAsync(
                () => InSlices().Order().SequenceEqual(nodes) && InEndpoints().Order().SequenceEqual(nodes),
                TimeSpan.FromMilliseconds(250)
            );

        IEnumerable<string> InSlices() =>
            from slice in harness.Api.PeekAll<EndpointSlice>()
            from endpoint in slice.Endpoints ?? []
            where endpoint.NodeName is not null && endpoint.Conditions!.Ready == true
            select endpoint.NodeName!;

        IEnumerable<string> InEndpoints() =>
            from subset in harness.Api.Peek<EndpointsObject>(Objects.Ns, "web")?.Subsets ?? []
            from address in subset.Addresses ?? []
            select address.NodeName!;
    }
}
