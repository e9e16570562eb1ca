using System.CommandLine;
using System.Text.Json;
using Spectre.Console;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Output;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme engines</c>: etcd, containerd, runc and CNI plugins, which Trireme brings itself.</summary>
internal static class EnginesCommand
{
    public static Command Create() =>
        new("engines", "Manage the etcd, containerd, runc and CNI plugin binaries") { Install(), Rollback(), Download(), List(), Verify() };

    private static Command Install()
    {
        var from = new Option<string?>("--from") { Description = "Directory from 'trireme engines download', instead of the bundled engines", HelpName = "DIR" };
        var allowEtcdChange = new Option<bool>("--allow-etcd-change") { Description = "Also install etcd if it is another minor version" };
        var dataDirectory = MachineOptions.DataDirectory();
        return new Command("install", "Install this release's engines, separately from system packages") { from, allowEtcdChange, dataDirectory }.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var config = MachineConfig.TryLoad(directory);
            var folder = EngineFolder.Of(config);
            var installer = new EngineInstaller(folder, TimeProvider.System, Console.WriteLine)
            {
                MemberEtcd = EngineInstaller.MemberEtcdOf(directory, config),
                ApproveEtcdChange = parsed.GetValue(allowEtcdChange)
                    ? (version, stop) => EtcdVersionChange.CheckAsync(version, directory, config, TimeProvider.System, stop)
                    : null,
            };
            var installed = true;
            if (parsed.GetValue(from) is { } source)
            {
                await installer.InstallFromAsync(Path.GetFullPath(source), cancellationToken);
            }
            else
            {
                installed = await installer.UpdateFromAsync(Bundle(folder).Root, cancellationToken);
            }

            WarnIfUntested(folder);
            if (installed)
            {
                Console.WriteLine("Components use them from their next start. To restart them on this machine, run 'trireme phase engines'.");
            }
            else
            {
                Console.WriteLine("the engines are already installed");
            }

            return ExitCode.Done;
        });
    }

    private static Command Rollback()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        return new Command("rollback", "Roll back to the previously installed engines") { dataDirectory }.Runs((parsed, _) =>
        {
            var packages = Choice(parsed, dataDirectory).Folder.GoBack().Packages;
            Console.WriteLine($"{string.Join(", ", packages.Select(p => $"{p.Name} {p.Version}"))}: run 'trireme phase engines' to use them on this machine.");
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Download()
    {
        var target = new Argument<string>("DIR") { Description = "Directory for the engines and their checksums" };
        return new Command("download", "Copy this release's engines to a directory, for another machine") { target }.Runs((parsed, _) =>
        {
            var folder = Path.GetFullPath(parsed.GetRequiredValue(target));
            Bundle(EngineFolder.Default()).Export(folder);
            Console.WriteLine($"Copy {folder} to the target machine and run 'trireme engines install --from DIR' there.");
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command List()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var output = ScriptOutput.Flag();
        return new Command("list", "List this machine's engines and their known defects") { dataDirectory, output }.Runs((parsed, _) =>
        {
            Write(EngineReport.Of(Choice(parsed, dataDirectory), verify: false), parsed.GetRequiredValue(output));
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Verify()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var output = ScriptOutput.Flag();
        return new Command("verify", "Verify the checksums of the installed engines") { dataDirectory, output }.Runs((parsed, _) =>
        {
            var report = EngineReport.Of(Choice(parsed, dataDirectory), verify: true);
            Write(report, parsed.GetRequiredValue(output));
            return Task.FromResult(report.Damaged switch
            {
                null => CommandFailure.Report($"nothing is installed in {report.Folder}: run 'trireme engines install'"),
                { Count: > 0 } damaged => CommandFailure.Report($"checksum mismatch: {string.Join(", ", damaged)}: run 'trireme engines install' to reinstall"),
                _ => ExitCode.Done,
            });
        });
    }

    private static EngineBundle Bundle(EngineFolder folder)
    {
        if (EngineBundle.Own() is { } bundle)
        {
            return bundle;
        }

        const string NoBundle = "This binary has no bundled engines";
        var installed = folder.AsBundle() ?? throw new PhaseException(
            $"{NoBundle}: install Trireme's package or its whole tarball, or run 'trireme engines install --from DIR'");
        Console.WriteLine($"{NoBundle}: using those in {installed.Root}");
        return installed;
    }

    private static void WarnIfUntested(EngineFolder folder)
    {
        if (folder.Installed()?.Warning() is { } warning)
        {
            Console.WriteLine($"warning: {warning}");
        }
    }

    private static EngineChoice Choice(ParseResult parsed, Option<string> dataDirectory)
    {
        var config = MachineConfig.TryLoad(MachineOptions.Directory(parsed, dataDirectory));
        return new(config?.Engines, EngineFolder.Of(config));
    }

    private static void Write(EngineReport report, string format)
    {
        if (format != "table")
        {
            ScriptOutput.Write(JsonSerializer.Serialize(report, EngineReportJson.Default.EngineReport), format);
            return;
        }

        var table = Tables.Create("ENGINE", "VERSION", "SOURCE", "STATE", "PATH");
        foreach (var engine in report.Engines)
        {
            var state = engine switch
            {
                { Path: null } => "[red]missing[/]",
                { Defects.Count: > 0 } => "[yellow]known defects[/]",
                { Advisories.Count: > 0 } => "[yellow]advisories[/]",
                _ => "[green]ok[/]",
            };
            table.AddRow(engine.Name, engine.Version ?? "-", engine.Path is null ? "-" : engine.Own ? "trireme" : "system", state, Markup.Escape(engine.Path ?? "-"));
        }

        var runtime = report.Runtime;
        table.AddRow(runtime.Name, runtime.Version.ToString(), "trireme", runtime.Advisories.Count > 0 ? "[yellow]advisories[/]" : "[green]ok[/]", "-");
        AnsiConsole.Write(table);
        WarnIfUntested(new EngineFolder(report.Folder));
        foreach (var engine in report.Engines)
        {
            foreach (var defect in engine.Defects)
            {
                AnsiConsole.MarkupLine($"[yellow]{Markup.Escape($"{engine.Name} {engine.Version}: {defect.What} ({defect.Source})")}[/]");
            }
        }

        // Not wrapped, so that their addresses can be copied.
        var advisories = report.Engines.SelectMany(e => e.Advisories.Select(advisory => advisory.Describe(e.Name, Version.Parse(e.Version!))));
        foreach (var advisory in advisories.Concat(runtime.DescribeAdvisories()))
        {
            Console.WriteLine($"warning: {advisory}");
        }

        Console.WriteLine($"Flaws published after {report.AdvisoriesAsOf:O} are unknown to this binary.");
    }
}
