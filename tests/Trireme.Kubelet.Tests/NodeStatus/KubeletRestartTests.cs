using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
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
    [InlineData(true, false)]
    [InlineData(false, false)]
    [InlineData(true, true)]
    public async Task Only_a_reboot_or_a_runtime_that_stays_down_ends_readiness(bool returns, bool hasRebooted)
    {
        var time = new FakeTimeProvider(Pods.Noon);
        using var stop = new CancellationTokenSource();
        using var directory = new TempDirectory();
        await using var api = new TestApi();
        var cri = new FakeCri(time) { IsDown = true };
        var monitor = new RuntimeMonitor(cri, time, NullLogger<RuntimeMonitor>.Instance);
        var options = new KubeletOptions { NodeName = "node-1", NodeIP = "10.99.0.1" };
        var builder = new NodeStatusBuilder(options, new Machine(directory.Path));
        var node = builder.NewNode();
        node.Status = builder.Build(null, default, "fake://1", null, time.GetUtcNow());
        node.Status.NodeInfo!.BootID += hasRebooted ? "-earlier" : "";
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

        var running = monitor.RunAsync(stop.Token);
        await Eventually.HoldsAsync(
            () => monitor.RuntimeProblem!.Contains("is down", StringComparison.Ordinal),
            "the first check has failed"
        );
        await manager.ReportAsync(stop.Token);
        Assert.Equal(!hasRebooted, api.Peek<Node>(null, "node-1")!.IsReady());

        cri.IsDown = !returns;
        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromMilliseconds(500));
                return monitor.HasChecked && (!returns || monitor.RuntimeProblem is null);
            },
            "the runtime has been checked"
        );
        await manager.ReportAsync(stop.Token);
        Assert.Equal(returns, api.Peek<Node>(null, "node-1")!.IsReady());

        await stop.CancelAsync();
        await running;
    }
}
