using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Kubelet.NodeStatus;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.NodeStatus;

public sealed class KubeletRestartTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_ready_node_stays_ready_until_its_runtime_has_been_checked(bool isRuntimeUp)
    {
        var time = TimeProvider.System;
        using var stop = new CancellationTokenSource();
        using var directory = new TempDirectory();
        await using var api = new TestApi();
        var cri = new FakeCri(time) { IsDown = !isRuntimeUp };
        var monitor = new RuntimeMonitor(cri, time, NullLogger<RuntimeMonitor>.Instance);
        var options = new KubeletOptions { NodeName = "node-1", NodeIP = "10.99.0.1" };
        var builder = new NodeStatusBuilder(options, new Machine(directory.Path));
        var node = builder.NewNode();
        node.Status = builder.Build(null, default, "fake://1", null, time.GetUtcNow());
        api.Seed(node);
        var manager = new NodeStatusManager(
            options,
            api,
            new InformerFactory(api, NullLoggerFactory.Instance, time),
            cri,
            monitor,
            builder,
            () => new KubeletConditions(monitor.RuntimeProblem, null, null, null),
            time,
            NullLogger<NodeStatusManager>.Instance
        );

        await manager.ReportAsync(stop.Token);
        Assert.True(api.Peek<Node>(null, "node-1")!.IsReady());

        var running = monitor.RunAsync(stop.Token);
        await Eventually.HoldsAsync(() => monitor.HasChecked, "the runtime has been checked");
        await manager.ReportAsync(stop.Token);
        Assert.Equal(isRuntimeUp, api.Peek<Node>(null, "node-1")!.IsReady());

        await stop.CancelAsync();
        await running;
    }
}
