using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class SupervisorHostTests
{
    [Fact]
    public async Task A_control_socket_that_failed_is_opened_again()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        new MachineConfig { Name = "worker-1", Role = MachineRole.Worker, AdvertiseAddress = IPAddress.Loopback }.Save(directory);

        // Nothing can be bound where a directory is.
        Directory.CreateDirectory(directory.SupervisorSocket);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        using var log = new LogLines();
        using var loggers = LoggerFactory.Create(builder => builder.AddProvider(log));
        var run = SupervisorHost.RunAsync(new SupervisorOptions(directory), loggers, TimeProvider.System, stop.Token);
        await UntilAsync(() => Task.FromResult(log.All.Any(l => l.Contains("control socket", StringComparison.Ordinal))));
        Directory.Delete(directory.SupervisorSocket);

        await UntilAsync(AnswersAsync);
        var state = await new SupervisorClient(directory).SendAsync(new SupervisorRequest("list"), stop.Token);
        Assert.Contains(state.Faults, f => f.StartsWith("control socket: ", StringComparison.Ordinal));

        await stop.CancelAsync();
        await run;

        async Task<bool> AnswersAsync()
        {
            try
            {
                await new SupervisorClient(directory).SendAsync(new SupervisorRequest("list"), stop.Token);
                return true;
            }
            catch (SupervisorUnavailableException)
            {
                return false;
            }
        }

        async Task UntilAsync(Func<Task<bool>> condition)
        {
            while (!await condition())
            {
                Assert.False(run.IsFaulted, run.Exception?.ToString());
                await Task.Delay(10, TestContext.Current.CancellationToken);
            }
        }
    }

    [Fact]
    public async Task A_supervisor_says_which_program_it_is_to_become_before_it_starts_anything()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary["machine"]);
        new MachineConfig { Name = "worker-1", Role = MachineRole.Worker, AdvertiseAddress = IPAddress.Loopback }.Save(directory);
        var programs = new MachinePrograms(directory);
        var other = programs.This with { Hash = await programs.Shelf.AddAsync(Upgrades.TestPrograms.Write(temporary["other"]), TestContext.Current.CancellationToken) };
        programs.Save(programs.Choice.Try(new ProgramPair(other, other), "order").Confirm());

        using var loggers = LoggerFactory.Create(_ => { });
        var next = await SupervisorHost.RunAsync(new SupervisorOptions(directory), loggers, TimeProvider.System, TestContext.Current.CancellationToken);
        Assert.Equal(programs.Shelf.PathOf(other.Hash), next);
        Assert.False(Directory.Exists(directory.Logs));
    }
}
