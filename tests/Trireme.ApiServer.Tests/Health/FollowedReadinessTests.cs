using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Component.Health;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Health;

public sealed class FollowedReadinessTests
{
    [Fact]
    public async Task Only_balancers_get_a_stream_which_outlasts_timeouts_and_fails_at_shutdown()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        var host = await harness.StartAsync(store);
        using var deadline = Eventually.Deadline();
        using var anonymous = harness.Client(host);
        using var user = harness.Client(host, "alice");
        Assert.Equal("ok", await anonymous.GetStringAsync("/readyz?follow", deadline.Token));
        Assert.Equal("ok", await user.GetStringAsync("/readyz?follow", deadline.Token));

        using var node = harness.Client(host, "system:node:a", "system:nodes");
        using var lines = new StreamReader(await node.GetStreamAsync("/readyz?follow&timeout=100ms", deadline.Token));
        Assert.Equal("ok", await lines.ReadLineAsync(deadline.Token));
        Assert.Equal("ok", await lines.ReadLineAsync(deadline.Token));

        using var supervisor = harness.Client(host, "trireme-supervisor:a", "trireme:supervisors");
        await using var answers = ReadinessStream
            .ReadAsync(supervisor, supervisor.BaseAddress!, deadline.Token)
            .GetAsyncEnumerator(deadline.Token);
        Assert.True(await answers.MoveNextAsync() && answers.Current);
        await host.StopAsync();
        while (await answers.MoveNextAsync() && answers.Current) { }

        Assert.False(answers.Current);
        Assert.EndsWith("failed\n", await lines.ReadToEndAsync(deadline.Token), StringComparison.Ordinal);
    }
}
