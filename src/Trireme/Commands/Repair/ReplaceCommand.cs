using System.CommandLine;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Phases;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Repair;

/// <summary><c>trireme replace</c>: gives up a machine that is lost, and says how another takes its place.</summary>
internal static class ReplaceCommand
{
    public static Command Create()
    {
        var machine = new Argument<string>("MACHINE") { Description = "Name of the lost machine, as shown by 'trireme status'" };
        var dataDirectory = MachineOptions.DataDirectory();
        var dryRun = MachineOptions.DryRun();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("replace", "Remove a permanently lost machine and print join commands for its replacement") { machine, dataDirectory, dryRun, verbosity }.Runs(
            async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var config = MachineOptions.LoadServer(directory);
            var time = TimeProvider.System;
            using var loggers = MachineOptions.Loggers(parsed, verbosity, time);
            using var context = new PhaseContext(directory, config, loggers, time) { Say = Console.WriteLine, Member = parsed.GetRequiredValue(machine) };
            await PhaseRunner.RunAsync(Workflows.Replace, context, parsed.GetValue(dryRun), cancellationToken);
            if (!parsed.GetValue(dryRun))
            {
                var join = JoinCommandLine.Create(directory, config, context.Token!, (context.ServerToken!, context.CertificateKey!));
                Console.WriteLine($"""

                    {context.Member} was removed from the cluster. To join its replacement as a server (within 2 hours):
                      {join.Server}
                    Or as a worker:
                      {join.Worker}
                    """);
            }

            return ExitCode.Done;
        });
    }
}
