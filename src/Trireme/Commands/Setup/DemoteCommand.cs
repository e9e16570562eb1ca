using System.CommandLine;
using Trireme.Cluster.Phases;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme demote</c>: a server becomes a worker.</summary>
internal static class DemoteCommand
{
    public static Command Create()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var dryRun = MachineOptions.DryRun();
        var verbosity = ComponentFlags.Verbosity();
        var command = new Command("demote", "Turn this server into a worker, keeping its pods; undo with 'join --control-plane'") { dataDirectory, dryRun, verbosity };
        return command.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            using var loggers = MachineOptions.Loggers(parsed, verbosity, TimeProvider.System);
            using var context = new PhaseContext(directory, MachineOptions.LoadConfig(directory), loggers, TimeProvider.System) { Say = Console.WriteLine };
            await PhaseRunner.RunAsync(Workflows.Demote(context.Config.Role), context, parsed.GetValue(dryRun), cancellationToken);
            return ExitCode.Done;
        });
    }
}
