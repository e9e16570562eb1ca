using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Balancing;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>The virtual address where servers share no link: each has it on its loopback interface while it reaches a ready API server, and a routing daemon announces what is there.</summary>
/// <remarks>It is given for a few seconds at a time, so that the kernel takes it from a supervisor that hangs or has died, and not from one that only starts anew.</remarks>
internal sealed class RoutedAddress(IPAddress address, BackendPool pool, TimeProvider time, ILogger logger)
{
    private const uint LifetimeSeconds = 4;
    private const uint FloatingLifetimeSeconds = 60;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    /// <summary>For an address that no other server could take without the API.</summary>
    public bool StaysWithoutApi { get; init; }

    /// <summary>Whether other servers should get the traffic although this one reaches the API.</summary>
    public Func<bool> ShouldYield { get; init; } = static () => false;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        string? said = null;
        while (true)
        {
            var complaint = Renew();
            if (complaint is not null && complaint != said)
            {
                logger.LogWarning("This machine is not advertising {Address}: {Reason}", address, complaint);
            }

            said = complaint;
            await Polling.NextAsync(s_interval, time, cancellationToken);
        }
    }

    private string? Renew()
    {
        if (StaysWithoutApi)
        {
            return LoopbackAddress.Renew(address, FloatingLifetimeSeconds);
        }

        if (ShouldYield())
        {
            return "its ingress is down";
        }

        return pool.HasReady ? LoopbackAddress.Renew(address, LifetimeSeconds) : "no API server is ready";
    }
}
