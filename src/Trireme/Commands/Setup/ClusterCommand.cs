using System.CommandLine;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Cluster.Apply;
using Trireme.Component.Flags;
using Trireme.Component.Logging;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme cluster</c>: a whole cluster from one file, over ssh.</summary>
internal static class ClusterCommand
{
    public static Command Create() =>
        new("cluster", "Create or update a whole cluster from one file, over ssh")
        {
            Apply(),
            ClusterExportCommand.Create(),
            Agent(),
        };

    /// <summary>Reads a cluster file, and returns it with the directory from which its paths start.</summary>
    public static (ClusterFile File, string Folder) Read(string path, bool skipSecrets = false)
    {
        var text = Interruption.ReadInput(() => InputFile.Read(path));

        // A pipe, as in -f <(sops -d cluster.yaml), has no directory of its own.
        var parent = Path.GetDirectoryName(Path.GetFullPath(path))!;
        var folder = parent is "/dev" or "/dev/fd" or "/proc/self/fd" ? Environment.CurrentDirectory : parent;
        return (ClusterFileReader.Read(text, InputFile.NameOf(path), folder, skipSecrets), folder);
    }

    private static Command Apply()
    {
        var filename = new Option<string>("--filename", "-f")
        {
            Description = "Cluster file, or - for standard input",
            HelpName = "FILE",
            Required = true,
        };
        var kubeconfig = new Option<string?>("--kubeconfig")
        {
            Description = "Kubeconfig to create or add the cluster to [default: NAME.kubeconfig beside the file]",
            HelpName = "FILE",
        };
        var yes = new Option<bool>("--yes", "-y") { Description = "Do not ask for confirmation" };
        var replace = ComponentFlags.List(
            "--replace",
            "Let this wiped host replace the machine of its name; may be repeated"
        );
        var downgrade = new Option<bool>("--allow-downgrade")
        {
            Description = "Accept a release older than the cluster",
        };
        var keepRemoved = new Option<bool>("--keep-removed")
        {
            Description =
                "Keep the values of keys that were removed from the file, instead of restoring their defaults",
        };
        var recovery = new RecoveryFlags();
        var dryRun = MachineOptions.DryRun();
        var output = LabOptions.Output();
        var verbosity = ComponentFlags.Verbosity();
        var command = new Command(
            "apply",
            "Check all hosts, show a plan, then install, join, configure or upgrade them"
        )
        {
            filename,
            dryRun,
            yes,
            kubeconfig,
            replace,
            downgrade,
            keepRemoved,
            output,
            verbosity,
        };
        recovery.AddTo(command);
        return command.Runs(
            async (parsed, stop) =>
            {
                var (file, folder) = Read(parsed.GetRequiredValue(filename));
                var options = new ApplyOptions(
                    Path.GetFullPath(parsed.GetValue(kubeconfig) ?? Path.Combine(folder, $"{file.Name}.kubeconfig"))
                )
                {
                    Replace = parsed.GetValue(replace) ?? [],
                    AllowDowngrade = parsed.GetValue(downgrade),
                    Restore = recovery.Read(parsed, file, folder),
                    KeepRemoved = parsed.GetValue(keepRemoved),
                    MayPrompt = !Console.IsInputRedirected,
                    Verbose = parsed.GetValue(verbosity) > 0,
                };
                if (options.Replace.Except(file.Hosts.Select(host => host.Name)).FirstOrDefault() is { } unknown)
                {
                    throw new UsageException($"--replace {unknown}: the file has no such host");
                }

                var isJson = parsed.GetValue(output) == "json";
                var terminal = new ApplyText(isJson ? Console.Error : Console.Out, TimeProvider.System);
                var report = await RunAsync(
                    file,
                    options,
                    terminal,
                    parsed.GetValue(dryRun),
                    parsed.GetValue(yes),
                    stop
                );
                terminal.WriteResult(report);
                if (isJson)
                {
                    Console.WriteLine(JsonSerializer.Serialize(report, ApplyReportJson.Default.ApplyReport));
                }

                return report.Error is { } error ? CommandFailure.Report(error) : ExitCode.Done;
            }
        );
    }

    private static async Task<ApplyReport> RunAsync(
        ClusterFile file,
        ApplyOptions options,
        ApplyText terminal,
        bool isDryRun,
        bool isConfirmed,
        CancellationToken stop
    )
    {
        await using var run = new ClusterApply(file, options, terminal.WriteProgress, TimeProvider.System);
        terminal.WriteProgress("checking the release and the hosts");
        var plan = await run.PlanAsync(stop);
        terminal.WritePlan(plan);
        var report = new ApplyReport(file.Name, ApplyResult.Refused, plan);
        if (plan.Problems.Count > 0)
        {
            return report with { Error = "nothing was changed: fix the problems above and run this again" };
        }

        if (isDryRun)
        {
            return report with { Result = ApplyResult.DryRun };
        }

        if (plan.Steps.Count > 0 && !isConfirmed && !Confirm())
        {
            return report with { Error = "nothing was changed: type 'yes' or pass --yes to apply the plan" };
        }

        try
        {
            await run.ExecuteAsync(plan, stop);
            var result = plan.Steps.Count > 0 ? ApplyResult.Applied : ApplyResult.Unchanged;
            report = report with { Result = result, Kubeconfig = options.Kubeconfig };
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            report = report with
            {
                Result = ApplyResult.Failed,
                Error = $"{e.Message.TrimEnd('.')}. Run this again to continue",
            };
        }

        return report with
        {
            RecoveryKeyFile = run.RecoveryKeyFile,
        };
    }

    public static bool Confirm()
    {
        Console.Error.Write("Type 'yes' to apply this plan: ");
        var answer = Interruption.ReadInput(Console.ReadLine);
        Console.Error.WriteLine();
        return answer?.Trim() == "yes";
    }

    private static Command Agent() =>
        new Command("agent", "Serve one request of 'cluster apply' from standard input") { Hidden = true }.Runs(
            async (_, stop) =>
            {
                var request = Interruption.ReadInput(() => InputFile.Read("-"));
                using var loggers = ComponentLogging.Create(LogLevel.Warning, TimeProvider.System);
                await new HostAgent(
                    MachineOptions.DefaultAddress,
                    Console.WriteLine,
                    loggers,
                    TimeProvider.System
                ).RunAsync(request, stop);
                return ExitCode.Done;
            }
        );
}
