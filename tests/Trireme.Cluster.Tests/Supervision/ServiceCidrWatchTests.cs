using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Networking.V1;
using Trireme.Cluster.Supervision.Networking;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class ServiceCidrWatchTests
{
    [Fact]
    public async Task An_added_range_bypasses_the_proxy()
    {
        await using var api = new TestApi();
        using var stop = new CancellationTokenSource();
        var time = new FakeTimeProvider();
        var config = new MachineConfig { Name = "a", AdvertiseAddress = IPAddress.Loopback }.WithValues([
            new("httpsProxy", "http://127.0.0.1:9"),
        ]);
        ConcurrentQueue<string> exceptions = [];
        var running = new ServiceCidrWatch(api, time, NullLogger.Instance).RunAsync(() => true, ApplyAsync, stop.Token);

        api.Seed(
            new ServiceCIDR
            {
                Metadata = new() { Name = "extra" },
                Spec = new() { Cidrs = ["10.97.0.0/24"] },
                Status = new()
                {
                    Conditions =
                    [
                        new()
                        {
                            Type = "Ready",
                            Status = "True",
                            Reason = "Ready",
                            Message = "",
                            LastTransitionTime = time.GetUtcNow(),
                        },
                    ],
                },
            }
        );

        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return exceptions.Contains("10.97.0.0/24");
            },
            "NO_PROXY has the range"
        );
        await stop.CancelAsync();
        await Task.WhenAny(running);

        Task ApplyAsync(string? ranges, CancellationToken cancellationToken)
        {
            var variables = (config with { AddedServiceCidrs = ranges }).OutboundProxy().Variables().ToDictionary();
            Array.ForEach(variables["NO_PROXY"].Split(','), exceptions.Enqueue);
            return Task.CompletedTask;
        }
    }
}
