using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Supervision.Datastore;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class PeerPortWatchTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_port_is_silent_when_nobody_accepts_and_not_when_somebody_refuses()
    {
        using TcpListener deaf = new(IPAddress.Loopback, 0), rude = new(IPAddress.Loopback, 0);
        deaf.Start();
        rude.Start();

        var refused = AskAsync(rude, Eventually.Limit);
        (await rude.AcceptSocketAsync(Stop)).Dispose();

        Assert.False(await refused);
        await Eventually.HoldsAsync(async () => await AskAsync(deaf, TimeSpan.FromMilliseconds(300)), "it is found silent");

        static Task<bool> AskAsync(TcpListener port, TimeSpan patience) => PeerPortWatch.IsSilentAsync(new() { UseProxy = false }, new Uri($"https://{port.LocalEndpoint}"), patience, Stop);
    }

    [Fact]
    public async Task A_port_is_probed_rarely_unless_a_connection_waits_or_a_probe_failed()
    {
        var time = new FakeTimeProvider();
        var watch = new PeerPortWatch(_ => Task.FromResult(true), time, NullLogger.Instance);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        Assert.False(watch.TakeProbe(port));

        time.Advance(TimeSpan.FromMinutes(5));
        Assert.True(watch.TakeProbe(port));
        Assert.False(watch.TakeProbe(port));

        using var peer = new TcpClient(AddressFamily.InterNetwork);
        await peer.ConnectAsync(IPAddress.Loopback, port, Stop);
        await Eventually.HoldsAsync(() => watch.TakeProbe(port), "the waiting connection is seen");
        using var accepted = await listener.AcceptSocketAsync(Stop);
        Assert.False(watch.TakeProbe(port));

        await watch.LookAsync(isDeaf: true, Stop);
        Assert.True(watch.TakeProbe(port));
    }

    [Fact]
    public async Task A_member_is_restarted_after_three_silences_in_a_row()
    {
        var restarts = 0;
        var watch = new PeerPortWatch(_ => Task.FromResult(++restarts > 0), TimeProvider.System, NullLogger.Instance);

        List<int> after = [];
        foreach (var isDeaf in new[] { true, true, false, true, true, true, true })
        {
            await watch.LookAsync(isDeaf, Stop);
            after.Add(restarts);
        }

        Assert.Equal([0, 0, 0, 0, 0, 1, 1], after);
    }

    [Fact]
    public async Task A_blocked_restart_is_requested_again_and_one_that_did_not_help_backs_off()
    {
        var probe = 0;
        List<int> requests = [];
        var watch = new PeerPortWatch(
            _ =>
            {
                requests.Add(probe);
                return Task.FromResult(probe > 3);
            },
            TimeProvider.System,
            NullLogger.Instance);

        while (++probe < 100)
        {
            await watch.LookAsync(isDeaf: true, Stop);
        }

        Assert.Equal([3, 4, 16, 64], requests);
    }
}
