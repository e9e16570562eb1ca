using System.CommandLine;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Components;

/// <summary><c>trireme supervisor</c>: keeps a machine's components running and balances over the API servers.</summary>
internal static class SupervisorCommand
{
    public static Command Create()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("supervisor", "Run the supervisor, which starts and monitors this machine's components") { dataDirectory, verbosity }.Runs(async (parsed, cancellationToken) =>
        {
            SupervisorHost.TakePrecedence();
            string? successor;
            using (var loggers = ComponentFlags.CreateLoggers(parsed, verbosity, MachineClock.Time))
            {
                var directory = MachineOptions.Directory(parsed, dataDirectory);
                var logger = loggers.CreateLogger("Supervisor");
                var ownPath = Environment.ProcessPath!;
                var ownTime = File.GetLastWriteTimeUtc(ownPath);
                StateMigration.Refresh(directory, logger);
                successor = await SupervisorHost.RunAsync(new SupervisorOptions(directory) { SystemClock = TimeProvider.System }, loggers, MachineClock.Time, cancellationToken);

                // An older binary may run next: after 'upgrade rollback', or because a package replaced this one.
                var next = successor ?? ownPath;
                var isAnotherBinary = next != ownPath || File.GetLastWriteTimeUtc(next) != ownTime;
                if (isAnotherBinary && File.Exists(next) && File.Exists(directory.Config))
                {
                    await StateMigration.PrepareForAsync(next, directory, logger);
                }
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
