using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults;
using Trireme.Chaos.Matrix;
using Trireme.Component.Lifetime;
using Trireme.TestKit;

namespace Trireme.Chaos.Tests.Matrix;

public sealed class CellTrialTests
{
    private static readonly CellResult s_recovered = new("part", Cell.Hung, "") { RecoveredSeconds = 0 };

    private readonly FakeTimeProvider _time = new();
    private readonly Strike _strike = new(["server-1"], new(), new Random(1));
    private int _injected;
    private int _undone;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_fault_without_effect_fails_its_cell_and_is_undone()
    {
        var result = await RunAsync(MissAsync, s_recovered, Stop);

        Assert.Equal(["the fault did not take effect: no packet"], result.Failures);
        Assert.Equal(1, _undone);

        async Task MissAsync(Strike strike, CancellationToken stop)
        {
            await InjectAsync(strike, stop);
            throw new FaultMissedException("no packet");
        }
    }

    [Fact]
    public async Task An_interrupt_undoes_a_flapping_fault()
    {
        using var interrupt = new CancellationTokenSource();
        var running = RunAsync(PartFaults.Flap(InjectAsync, _time), null, interrupt.Token);
        await Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(5));
                return Volatile.Read(ref _injected) >= 3;
            },
            "the fault repeats"
        );

        await interrupt.CancelAsync();

        Assert.Equal(["interrupted"], (await running).Failures);
        Assert.Equal(_injected, _undone);
    }

    [Fact]
    public async Task A_failed_undo_fails_a_recovered_cell()
    {
        _strike.OnUndo(() => throw new IOException("busy"));

        Assert.Equal(CellVerdict.Failed, (await RunAsync(InjectAsync, s_recovered, Stop)).Verdict);
    }

    [Fact]
    public async Task A_write_is_lost_only_if_it_was_acknowledged()
    {
        var received = new ConcurrentQueue<string>();
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, TimeProvider.System);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using var database = builder.Build();
        database.Run(KeepFirstAndRefuseSecondAsync);
        await database.ListenAsync(Stop);
        var clients = new ShopClients("shop.invalid", _time);
        clients.NodePorts[ShopObjects.Front] = clients.NodePorts[ShopClients.Database] = new Uri(
            database.Urls.Single()
        ).Port;
        var writer = clients.Create(ShopClients.Database, [IPAddress.Loopback], new RunClock(_time));

        Assert.True(await writer.AnswersAsync());
        Assert.False(await writer.AnswersAsync());
        Assert.True(await writer.AnswersAsync());

        Assert.Equal(received.ElementAt(2), Assert.Single(await clients.FindLostAsync(IPAddress.Loopback, Stop)));

        Task KeepFirstAndRefuseSecondAsync(HttpContext http)
        {
            received.Enqueue(Path.GetFileName(http.Request.Path.Value!));
            http.Response.StatusCode = received.Count == 2 ? 500 : 200;
            return http.Response.WriteAsync(received.First(), http.RequestAborted);
        }
    }

    private Task<CellResult> RunAsync(
        Func<Strike, CancellationToken, Task> inject,
        CellResult? verdict,
        CancellationToken stop
    ) => CellTrial.RunAsync(new("part", Cell.Hung, "", inject), _strike, () => verdict, _time, stop);

    private Task InjectAsync(Strike strike, CancellationToken stop)
    {
        strike.OnUndo(() => Task.FromResult(Interlocked.Increment(ref _undone)));
        Interlocked.Increment(ref _injected);
        return Task.CompletedTask;
    }
}
