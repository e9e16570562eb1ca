using System.CommandLine;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands;

/// <summary><c>trireme supervisor</c>: keeps a machine's components running and balances over the API servers.</summary>
internal static class SupervisorCommand
{
    public static Command Create()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("supervisor", "Keep this machine's components running") { dataDirectory, verbosity }.Runs(async (parsed, cancellationToken) =>
        {
            SupervisorHost.TakePrecedence();
            string? successor;
            using (var loggers = ComponentFlags.CreateLoggers(parsed, verbosity, MachineClock.Time))
            {
                successor = await SupervisorHost.RunAsync(
                    new SupervisorOptions(MachineOptions.Directory(parsed, dataDirectory)), loggers, MachineClock.Time, cancellationToken);
            }

            if (successor is not null)
            {
                SupervisorHost.GiveUpPrecedence();
                ProgramImage.Become(successor, Environment.GetCommandLineArgs()[1..]);
            }

            return ExitCode.Done;
        });
    }
}
