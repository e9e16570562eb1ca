using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Controllers.Endpoints;
using Trireme.Controllers.EndpointSlices;
using Trireme.Controllers.Namespaces;
using Trireme.TestKit;

namespace Trireme.Controllers.Tests.Namespaces;

public sealed class NamespaceDeletionLoadTests
{
    private const string Name = "mine";

    [Fact]
    public async Task A_progress_report_does_not_start_the_next_pass()
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new NamespaceController(c));
        SeedHeldPods(harness, 1);
        SeedTerminatingNamespace(harness);
        await harness.StartAsync();

        // The clock stands still, so only an event could start another pass.
        var namespaces = harness.Informers.For<Namespace>().Indexer;
        await Eventually.HoldsAsync(
            () => namespaces.Get(null, Name)?.Status?.Conditions is not null,
            "the first report"
        );

        await harness.StaysAsync(
            () => Count(harness, "get", "namespaces") == 1,
            TimeSpan.FromSeconds(1),
            TimeSpan.FromMilliseconds(20)
        );
        await harness.UntilAsync(() => Count(harness, "get", "namespaces") > 1);
    }

    [Fact]
    public async Task The_pause_between_passes_grows_with_what_remains()
    {
        await using var harness = new ControllerHarness();
        var controller = new NamespaceController(harness.Context);
        SeedHeldPods(harness, 100);
        SeedTerminatingNamespace(harness);
        await harness.StartAsync();

        var result = await controller.ReconcileAsync(new NamespacedName("", Name), harness.Token);

        Assert.Equal(TimeSpan.FromMilliseconds(2200), result.RequeueAfter);
    }

    [Theory]
    [InlineData("endpoints")]
    [InlineData("endpointslices.discovery.k8s.io")]
    public async Task A_create_that_a_terminating_namespace_refuses_is_retried_late(string resource)
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new EndpointsController(c));
        harness.Add(c => new EndpointSliceController(c));
        var service = Objects.Service();
        service.Metadata.Namespace = Name;
        harness.Api.Seed(service);
        SeedTerminatingNamespace(harness);
        await harness.StartAsync();
        await Eventually.HoldsAsync(() => Count(harness, "create", resource) > 0, "the first attempt");

        await harness.StaysAsync(() => Count(harness, "create", resource) == 1, TimeSpan.FromSeconds(20));
        await harness.UntilAsync(() => Count(harness, "create", resource) > 1, TimeSpan.FromSeconds(1));
    }

    private static int Count(ControllerHarness harness, string verb, string resource) =>
        harness.Api.Requests.Count(r => r.Verb == verb && r.Resource == resource);

    private static void SeedHeldPods(ControllerHarness harness, int count)
    {
        for (var i = 0; i < count; i++)
        {
            var pod = Objects.Pod($"p{i}", node: null);
            (pod.Metadata.Namespace, pod.Metadata.Finalizers) = (Name, ["example.com/hold"]);
            harness.Api.Seed(pod);
        }
    }

    private static void SeedTerminatingNamespace(ControllerHarness harness) =>
        harness.Api.Seed(
            new Namespace
            {
                Metadata = new ObjectMeta { Name = Name, DeletionTimestamp = harness.Time.GetUtcNow() },
                Spec = new NamespaceSpec { Finalizers = ["kubernetes"] },
                Status = new NamespaceStatus { Phase = "Terminating" },
            }
        );
}
