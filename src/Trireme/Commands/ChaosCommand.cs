using System.CommandLine;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Spectre.Console;
using Trireme.Api;
using Trireme.Chaos;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Reporting;
using Trireme.Output;

namespace Trireme.Commands;

/// <summary><c>trireme chaos</c>: breaks a cluster, and measures what clients see of it.</summary>
internal static class ChaosCommand
{
    public static Command Create() => new("chaos", "Break a lab or this server, one fault after the other, and measure what clients see") { Plan(), Run() };

    private static Command Plan()
    {
        var flags = new TargetFlags();
        return flags.AddTo(new Command("plan", "Name the faults; nothing is done")).Runs((parsed, _) =>
        {
            Console.WriteLine(string.Join('\n', FaultsOf(flags.Locate(parsed)).Select(f => f.Name)));
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Run()
    {
        var flags = new TargetFlags();
        var output = LabOptions.Output();
        var consent = new Option<string?>("--i-know-what-i-break") { Description = "The name of this server; not needed for a lab", HelpName = "NAME" };
        return flags.AddTo(new Command("run", "Inject them; ends with 1 if a write was lost or the cluster did not recover") { consent, output }).Runs(async (parsed, cancellationToken) =>
        {
            var target = flags.Locate(parsed);
            var faults = FaultsOf(target);
            if (target.Lab is null && MachineOptions.LoadConfig(target.Directory!).Name is var name && parsed.GetValue(consent) != name)
            {
                throw new UsageException($"This kills the control plane of a real machine, part by part: say --i-know-what-i-break {name}");
            }

            // As kubectl does, the measured client knows the first address only.
            var options = await target.SignInAsync(cancellationToken);
            using var measured = ApiClient.Create(options with { Servers = [options.Servers[0]] }, NullLoggerFactory.Instance, TimeProvider.System, ProductVersion.UserAgent("chaos"));
            using var client = ApiClient.Create(options, NullLoggerFactory.Instance, TimeProvider.System, ProductVersion.UserAgent("chaos"));
            var done = 0;
            var report = await new Drill(measured, new ClusterStatusReader(client, target.Directory, TimeProvider.System).ReadAsync, TimeProvider.System)
                .RunAsync(faults, f => Console.Error.WriteLine($"[{++done}/{faults.Count}] {f.Fault} on {f.Machine}"), cancellationToken);
            Write(report, parsed.GetValue(output) == "json");
            return report.Passed ? ExitCode.Done : CommandFailure.Report("a write was lost, or the cluster has not recovered: see 'trireme status'");
        });
    }

    private static IReadOnlyList<Fault> FaultsOf(Target target) => target switch
    {
        { Lab: { Spec.Simulated: false } lab } => Fault.InLab(lab),
        { Lab: null, Directory: { } directory } => Fault.OnServer(directory, MachineOptions.LoadConfig(directory)),
        _ => throw new PhaseException("Faults need machines: run this on a server of Trireme, or for a lab without --simulate-nodes"),
    };

    private static void Write(DrillReport report, bool asJson)
    {
        if (asJson)
        {
            Console.WriteLine(JsonSerializer.Serialize(report, DrillJson.Default.DrillReport));
            return;
        }

        var table = Tables.Create("FAULT", "ON", "NO WRITES", "NO READS", "WHOLE AFTER", "LOST");
        foreach (var f in report.Faults)
        {
            table.AddRow(
                f.Fault, Tables.Plain(f.Machine), $"{f.WriteGapSeconds:0.0} s", $"{f.ReadGapSeconds:0.0} s", f.RecoverySeconds is { } seconds ? $"{seconds:0.0} s" : "[red]not yet[/]",
                f.LostWrites == 0 ? "[green]none[/]" : $"[red]{f.LostWrites}[/]");
        }

        AnsiConsole.Write(table);
    }
}
