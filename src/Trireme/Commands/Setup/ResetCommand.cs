using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Reset;
using Trireme.Cluster.StorageSetup;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme reset</c>: takes this machine out of its cluster and removes every trace.</summary>
internal static class ResetCommand
{
    public static Command Create()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var force = new Option<bool>("--force", "-f") { Description = "Do not ask for confirmation" };
        var keep = new Option<bool>("--keep-membership") { Description = "Reset only this machine, without removing it from the cluster" };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("reset", "Remove this machine from its cluster and delete its data") { dataDirectory, force, keep, verbosity }.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            if (!Environment.IsPrivilegedProcess)
            {
                throw new PhaseException("Only root can reset a machine: run this with sudo");
            }

            MachineReset.EnsureMachine(directory);
            if (StorageLifeCycle.HoldsData(directory))
            {
                Console.Error.WriteLine(parsed.GetValue(keep)
                    ? "Warning: --keep-membership discards this machine's part of replicated storage without checking for other copies."
                    : "Warning: replicated volumes keep fewer copies if no other node can take this machine's.");
            }

            if (!parsed.GetValue(force) && !Confirmed(directory.Root))
            {
                return ExitCode.Failed;
            }

            using var loggers = MachineOptions.Loggers(parsed, verbosity, TimeProvider.System);
            await new MachineReset(directory, loggers, TimeProvider.System, text => Console.WriteLine($"[reset] {text}")).RunAsync(parsed.GetValue(keep), cancellationToken);
            return ExitCode.Done;
        });
    }

    private static bool Confirmed(string root)
    {
        Console.Write($"This deletes everything in {root} and stops every pod on this machine. Type 'yes' to continue: ");
        return Interruption.ReadInput(Console.ReadLine)?.Trim() == "yes";
    }
}
