using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.VirtualIp;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class RoutedAddressTests
{
    [Fact]
    public void An_IPv6_address_is_renewed_and_a_refusal_is_told()
    {
        using var machine = new NetworkNamespace();
        var address = IPAddress.Parse("fd00::9");

        Assert.Null(machine.Within(() => Component.Kernel.LoopbackAddress.Renew(address, 400) ?? Component.Kernel.LoopbackAddress.Renew(address, 9000)));

        Assert.Matches(@"fd00::9/128 scope global.*\s+valid_lft [89]\d\d\dsec", machine.Inside("ip", "addr show dev lo").Succeeded());
        Assert.NotNull(machine.Within(() => Component.Kernel.LoopbackAddress.Renew(address, 0)));
    }

    [Fact]
    public async Task The_address_is_offered_only_while_a_server_is_ready_and_somebody_says_so()
    {
        using var machine = new NetworkNamespace();
        using var stop = new CancellationTokenSource();
        var pool = new BackendPool(new Random(1));
        pool.Update([IPEndPoint.Parse("10.9.0.2:6443")]);
        var running = machine.RunWithinAsync(() => new RoutedAddress(IPAddress.Parse("10.9.9.9"), pool, TimeProvider.System, NullLogger.Instance).RunAsync(stop.Token));
        foreach (var ready in (bool[])[true, false, true])
        {
            pool.Backends[0].Report(ready);
            await Eventually.HoldsAsync(() => IsOffered() == ready, $"offered: {ready}");
        }

        await stop.CancelAsync();
        await Task.WhenAny(running);
        await Eventually.HoldsAsync(() => !IsOffered(), "the kernel takes it away");

        bool IsOffered() => machine.Inside("ip", "addr show dev lo").Succeeded().Contains("10.9.9.9/32", StringComparison.Ordinal);
    }
}
