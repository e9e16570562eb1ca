using Trireme.Controllers.PersistentVolumes;
using Trireme.Controllers.Rebalancing;
using Trireme.Controllers.Runtime;
using Trireme.Controllers.Unattended;
using Trireme.TestKit.Client;

namespace Trireme.Controllers.Tests.Runtime;

public sealed class ControllerProjectionsTests
{
    [Fact]
    public void Controllers_read_nothing_that_their_informers_pass_over() =>
        ProjectionUse.Verify(typeof(ControllerProjections).Assembly, ControllerProjections.All, typeof(PodStorage), typeof(SurgePolicy), typeof(PolicyEngines), typeof(RecyclerPod), typeof(TemplatePolicy),
            typeof(Controllers.Deployments.ProbeTimes), typeof(Controllers.Deployments.TemplateText), typeof(Controllers.Outages.WorkloadState), typeof(PrefetchPod), typeof(ImagePrefetch));
}
