using Trireme.Scheduler.Api;
using Trireme.TestKit.Client;

namespace Trireme.Scheduler.Tests.Api;

public sealed class SchedulerProjectionsTests
{
    [Fact]
    public void The_scheduler_reads_nothing_that_its_informers_pass_over() =>
        ProjectionUse.Verify(typeof(SchedulerProjections).Assembly, SchedulerProjections.All, typeof(Trireme.Client.NodeProblemReporter));
}
