using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Client.Events;
using Trireme.Scheduler.Api;
using Trireme.TestKit.Client;

namespace Trireme.Scheduler.Tests;

public sealed class ApiPodWriterTests : IEventRecorder
{
    private readonly List<string> _reasons = [];

    [Theory]
    [InlineData(null, "Scheduled")]
    [InlineData("a", null)]
    public async Task Only_the_scheduler_that_binds_a_pod_reports_it(string? alreadyOn, string? reason)
    {
        await using var api = new TestApi();
        var pod = api.Seed(Objects.Pod("p", node: alreadyOn));
        var writer = new ApiPodWriter(api, this, "default-scheduler", TimeProvider.System, NullLogger.Instance);

        await writer.BindAsync(pod, "a", TestContext.Current.CancellationToken);

        Assert.Equal(reason, _reasons.SingleOrDefault());
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _reasons.Add(reason);
}
