using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Aggregation;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Aggregation;

public sealed class ApiServicesTests
{
    private const string Path = "/apis/apiregistration.k8s.io/v1/apiservices";

    [Fact]
    public async Task At_rest_the_loop_sleeps_until_an_APIService_changes()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await api.Registry.WaitUntilCurrentAsync("apiregistration.k8s.io", "apiservices", CancellationToken.None);
        var time = new RecordingTime();
        var services = new ApiServices(
            api.Registry,
            new Loopback(api.Registry, new UnionAuthorizer([])),
            _ => throw new InvalidOperationException("only local APIServices are expected"),
            time,
            NullLogger<ApiServices>.Instance
        );
        using var stop = new CancellationTokenSource();
        var running = services.RunAsync(stop.Token);

        for (var step = 0; step < 20; step++)
        {
            time.Advance(TimeSpan.FromMilliseconds(250));
        }

        Assert.False(time.IsLastTimerShort);

        const string Local = """
            {metadata: {name: v1.example.com}, spec: {group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1}}
            """;
        (await api.MakeAsync(Path, Local)).Demand();
        await Eventually.HoldsAsync(() => time.IsLastTimerShort, "the change wakes the loop");

        await stop.CancelAsync();
        await running;
    }

    private sealed class RecordingTime : FakeTimeProvider
    {
        public bool IsLastTimerShort { get; private set; }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            IsLastTimerShort = dueTime < TimeSpan.FromSeconds(5);
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
