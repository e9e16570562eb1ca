using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Ceph;
using Trireme.Cluster.Clocks;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Primitives.Processes;
using Trireme.TestKit;
using Trireme.Volumes.Tests.Members;

namespace Trireme.Volumes.Tests.Clocks;

public sealed class ServiceKeyWatchTests
{
    private const int DaysBehind = 20_000;
    private const string TicketLifetime = "auth_service_ticket_ttl";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_osd_whose_clock_is_decades_behind_accepts_new_clients_after_the_keys_have_rotated()
    {
        await using var cluster = new TestStorageCluster([CephDaemon.Monitor, CephDaemon.Osd]);
        var clockLibrary = await CompileClockLibraryAsync(cluster.Machines["a"].Ceph.Machine.Root);
        foreach (var machine in cluster.Machines.Values)
        {
            machine.Adapt = (daemon, spec) => WithShortTicketsAndWrongOsdClock(daemon, spec, clockLibrary);
        }

        var ceph = await StartOsdAsync(cluster);
        var watch = NewWatch();
        await watch.RoundAsync(Token);

        var client = ConnectAsync(ceph);
        await Eventually.HoldsAsync(
            async () =>
            {
                client = client.IsCompleted ? ConnectAsync(ceph) : client;
                var log = await File.ReadAllTextAsync(ceph.Machine.LogOf("ceph-osd-0"), Token);
                return log.Contains("could not find secret_id", StringComparison.Ordinal);
            },
            "the OSD refuses a new client"
        );

        await WatchUntilAsync("the waiting client is served", () => Task.FromResult(client.IsCompleted));
        Assert.Contains("version", await client, StringComparison.Ordinal);
        await WatchUntilAsync("the renewal has ended", HasConfiguredLifetimeAsync);

        await AskAsync(new("config set") { ["var"] = TicketLifetime, ["val"] = CephCommand.List("-1") });
        Assert.False(await HasConfiguredLifetimeAsync());
        watch = NewWatch();
        await WatchUntilAsync("a restarted supervisor has ended the renewal", HasConfiguredLifetimeAsync);

        ServiceKeyWatch NewWatch() => new(ceph, new OsdClock(), NullLogger.Instance);

        Task<string> AskAsync(CephCommand command) =>
            AdminSocket.RunAsync(ceph.SocketOf("ceph-osd-0"), command, Eventually.Limit, Token);

        async Task<bool> HasConfiguredLifetimeAsync() =>
            (await AskAsync(new("config get") { ["var"] = TicketLifetime })).Contains(
                "\"8.0",
                StringComparison.Ordinal
            );

        Task WatchUntilAsync(string what, Func<Task<bool>> condition) =>
            Eventually.HoldsAsync(
                async () =>
                {
                    await watch.RoundAsync(Token);
                    return await condition();
                },
                what
            );
    }

    private static async Task<string> CompileClockLibraryAsync(string directory)
    {
        var source = Path.Combine(AppContext.BaseDirectory, "Clocks", "clock-behind.c");
        var library = Path.Combine(directory, "clock-behind.so");
        string[] arguments = ["-shared", "-fPIC", $"-DSECONDS={DaysBehind * 86_400}", source, "-o", library];
        var result = await new ChildProcess("gcc", arguments, Eventually.Limit).RunAsync(Token);
        Assert.True(result.ExitCode == 0, result.Errors);
        return library;
    }

    private static async Task<CephDirectory> StartOsdAsync(TestStorageCluster cluster)
    {
        var machine = cluster.Machines["a"];
        await cluster.RequestAsync(settings => settings);
        await cluster.UntilAsync("a is a client", () => cluster.ReportOf("a") is { IsClient: true });
        var disk = new DiskRequest(Guid.NewGuid(), "a", cluster.ReportOf("a")!.Token)
        {
            SizeBytes = DiskRequest.MinimumBytes,
            Sparse = true,
        };
        await cluster.RequestAsync(settings => settings.With(disk));
        await cluster.UntilAsync("the disk is added", () => cluster.Settings.Disks.Length == 0);
        await machine.SyncAsync(Token);
        await Eventually.HoldsAsync(
            async () => (await CephMaps.ReadAsync(cluster.Ceph, Token)).Osds.Any(osd => osd.IsUp),
            "the OSD is up"
        );
        return machine.Ceph;
    }

    private static async Task<string> ConnectAsync(CephDirectory ceph)
    {
        var client = new ChildProcess("ceph", ["-c", ceph.Config, "tell", "osd.0", "version"], 2 * Eventually.Limit);
        return (await client.RunAsync(Token)).Output;
    }

    private static ComponentSpec WithShortTicketsAndWrongOsdClock(
        CephDaemon daemon,
        ComponentSpec spec,
        string clockLibrary
    )
    {
        var environment = new Dictionary<string, string>(spec.Environment);
        if (daemon.Type == CephDaemon.Osd)
        {
            environment["LD_PRELOAD"] = clockLibrary;
        }

        return spec with
        {
            Arguments = [.. spec.Arguments, $"--{TicketLifetime}=8"],
            Environment = environment,
        };
    }

    private sealed class OsdClock : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddDays(-DaysBehind);
    }
}
