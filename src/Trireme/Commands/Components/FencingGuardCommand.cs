using System.CommandLine;
using Trireme.Cluster.Fencing;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Components;

/// <summary><c>trireme fencing-guard</c>: started by the supervisor while the node has fenced pods.</summary>
internal static class FencingGuardCommand
{
    public static Command Create()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var verbosity = ComponentFlags.Verbosity();
        var command = new Command(GuardHost.Name, "Kill this node's fenced pods when their permit expires")
        {
            dataDirectory,
            verbosity,
        };
        command.Hidden = true;
        return command.Runs(
            async (parsed, cancellationToken) =>
            {
                using var loggers = ComponentFlags.CreateLoggers(parsed, verbosity, MachineClock.Time);
                var directory = MachineOptions.Directory(parsed, dataDirectory);
                await GuardHost.RunAsync(
                    directory,
                    loggers.CreateLogger("FencingGuard"),
                    MachineClock.Time,
                    cancellationToken
                );
                return ExitCode.Done;
            }
        );
    }
}
