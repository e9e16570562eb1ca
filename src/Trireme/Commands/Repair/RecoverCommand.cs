using System.CommandLine;
using Trireme.Cluster.Phases;
using Trireme.Commands.Backup;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Repair;

/// <summary><c>trireme recover</c>: the way out when most servers are lost for good.</summary>
internal static class RecoverCommand
{
    public static Command Create()
    {
        var survivor = new Option<bool>("--from-survivor") { Description = "Recover from the data of this server's etcd member", Required = true };
        var gone = RestoreCommand.OthersAreGone();
        var dataDirectory = MachineOptions.DataDirectory();
        var dryRun = MachineOptions.DryRun();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("recover", "Recover from permanent etcd quorum loss with one surviving server")
        {
            survivor, gone, dataDirectory, dryRun, verbosity,
        }.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var config = MachineOptions.LoadServer(directory);
            using var loggers = MachineOptions.Loggers(parsed, verbosity, TimeProvider.System);
            using var context = new PhaseContext(directory, config, loggers, TimeProvider.System) { Say = Console.WriteLine };
            await PhaseRunner.RunAsync(RestorePhases.Recover(new ReplacementConsent(parsed.GetValue(gone), Replace: false)), context, parsed.GetValue(dryRun), cancellationToken);
            if (!parsed.GetValue(dryRun))
            {
                Console.WriteLine("""

                    The cluster has recovered, with this machine as its only server. On each server that returns with its disk, run:
                      trireme etcd join
                    To add servers, get a token and key from 'trireme certs upload'. Remove lost machines with 'kubectl delete node NAME'.
                    """);
            }

            return ExitCode.Done;
        });
    }
}
