using System.CommandLine;
using Trireme.Audit.Machines;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Output;
using Trireme.Packaging;

namespace Trireme.Commands;

/// <summary><c>trireme packaging</c>: the files of a release that only the program can make. It is for <c>eng/release</c> and its like, and <c>--help</c> does not list it.</summary>
internal static class PackagingCommand
{
    public static Command Create()
    {
        var command = new Command("packaging", "Generate the files of a release package") { Man(), Reference(), Unit(), Image(), Advisories() };
        command.Hidden = true;
        return command;
    }

    private static Command Man()
    {
        var folder = new Argument<string>("DIR");
        var epoch = new Option<uint>("--epoch") { Description = "Date of the pages, in Unix seconds", Required = true };
        return new Command("man", "Write a man page for each command into a directory") { folder, epoch }.Runs(async (parsed, cancellationToken) =>
        {
            var target = Directory.CreateDirectory(parsed.GetRequiredValue(folder)).FullName;
            foreach (var (file, text) in ManPages.Of(parsed.RootCommandResult.Command, DateOnly.FromDateTime(DateTime.UnixEpoch.AddSeconds(parsed.GetValue(epoch)))))
            {
                await File.WriteAllTextAsync(Path.Combine(target, file), text, cancellationToken);
            }

            return ExitCode.Done;
        });
    }

    private static Command Reference()
    {
        var folder = new Argument<string>("DIR");
        var command = new Command("reference", "Write the CLI and configuration references into a directory") { folder };
        return command.Runs(async (parsed, cancellationToken) =>
        {
            var target = Directory.CreateDirectory(parsed.GetRequiredValue(folder)).FullName;
            foreach (var (file, text) in ReferencePages.Of(parsed.RootCommandResult.Command))
            {
                await File.WriteAllTextAsync(Path.Combine(target, file), text, cancellationToken);
            }

            return ExitCode.Done;
        });
    }

    private static Command Unit()
    {
        var program = new Argument<string>("PROGRAM") { Description = "Installed path of the binary" };
        return new Command("unit", "Print the systemd unit that init and join install") { program }.Runs((parsed, _) =>
        {
            Console.Write(new SystemService(new MachineDirectory(MachineDirectory.DefaultRoot)).Describe([parsed.GetRequiredValue(program)]));
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Advisories() =>
        new Command("advisories", "Print the known flaws of this binary's runtime and bundled engines").Runs((_, _) =>
        {
            var bundled = EngineBundle.Own()?.Set;
            var engines = Engine.All.SelectMany(engine => bundled?.VersionOf(engine) is { } version
                ? engine.DefectsOf(version).Concat(engine.AdvisoriesOf(version)).Select(flaw => flaw.Describe(engine.Name, version))
                : []);
            foreach (var flaw in RuntimeInUse.Own.DescribeAdvisories().Concat(engines))
            {
                Console.WriteLine($"warning: {flaw}");
            }

            Console.WriteLine($"flaws published after {KnownDefects.AsOf:O} are unknown to this binary");
            return Task.FromResult(ExitCode.Done);
        });

    private static Command Image()
    {
        var file = new Argument<string>("FILE");
        return new Command("image", "Write a container image of this binary as an OCI archive") { file }.Runs(async (parsed, cancellationToken) =>
        {
            await ReleaseImage.WriteAsync(parsed.GetRequiredValue(file), Environment.ProcessPath!, cancellationToken);
            return ExitCode.Done;
        });
    }
}
