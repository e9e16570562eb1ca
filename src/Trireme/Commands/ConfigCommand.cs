using System.CommandLine;
using Trireme.Api.Documents;
using Trireme.Cluster;
using Trireme.Cluster.Upgrades;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands;

/// <summary><c>trireme config</c>: the file that <c>init --config</c> and <c>join --config</c> take, and that each machine keeps.</summary>
internal static class ConfigCommand
{
    public static Command Create() => new("config", "Change the cluster's settings; print, validate and migrate configuration files")
    {
        SettingsCommands.Get(),
        SettingsCommands.Set(),
        SettingsCommands.Unset(),
        SettingsCommands.Apply(),
        SettingsCommands.Status(),
        SettingsCommands.Rollback(),
        Check(),
        Print(),
        OfFile("validate", "Report all errors in a configuration file", Validate),
        OfFile("migrate", "Print a configuration file in the current format, including new settings", Migrate),
        State(),
    };

    private static Command Check()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var command = new Command("check", "Check this machine's component flags and API server files") { dataDirectory };
        return command.Runs(async (parsed, stop) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            await ComponentValidation.RunAsync(parsed.RootCommandResult.Command, directory, MachineOptions.LoadConfig(directory), stop);
            Console.WriteLine("The components accept their flags and files.");
            return ExitCode.Done;
        });
    }

    private static string Validate(string yaml, string path)
    {
        _ = MachineConfig.ParseWishes(yaml, path);

        // A machine's own file must also load, which takes more: a name, a role and an address.
        var directory = new MachineDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        var isOfMachine = Path.GetFullPath(path) == directory.Config && File.Exists(directory.State);
        return isOfMachine && MachineConfig.Warnings(directory) is { Count: > 0 } problems
            ? throw new ConfigurationException(string.Join("; ", problems))
            : $"{path} is valid\n";
    }

    // A machine's own file is shown with what the machine has learned: defaults in its place would be wrong if put back.
    private static string Migrate(string yaml, string path)
    {
        var migrated = MachineConfig.Migrate(yaml, path);
        var directory = new MachineDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        var hasSeparateState = Path.GetFullPath(path) == directory.Config
            && File.Exists(directory.State)
            && !MachineConfig.IsStateMirrored(directory);
        return hasSeparateState ? MachineOptions.LoadConfig(directory).ToExplainedYaml() : migrated;
    }

    private static Command State()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var mirror = new Option<bool?>("--mirror")
        {
            Description = "true: keep a copy of the state in config.yaml, for older versions. false: remove that copy",
        };
        var command = new Command("state", "Print this machine's recorded state (state.yaml)") { dataDirectory, mirror };
        return command.Runs((parsed, _) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            MachineOptions.LoadConfig(directory);
            switch (parsed.GetValue(mirror))
            {
                case true:
                    MachineConfig.MirrorState(directory, mirror: true);
                    break;
                case false:
                    StateMigration.Finish(directory);
                    break;
            }

            Console.Write(MachineConfig.StateYaml(directory));
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Print()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var defaults = new Option<bool>("--defaults") { Description = "Print the defaults instead of this machine's settings" };
        return new Command("print", "Print this machine's settings with comments, or the defaults if it is not set up") { dataDirectory, defaults }.Runs((parsed, _) =>
        {
            var present = parsed.GetValue(defaults) ? null : MachineConfig.TryLoad(MachineOptions.Directory(parsed, dataDirectory));
            foreach (var warning in present is null ? [] : MachineConfig.Warnings(MachineOptions.Directory(parsed, dataDirectory)))
            {
                Console.Error.WriteLine($"Warning: {warning}");
            }

            Console.Write((present ?? SetUpFlags.ReadFile(null, MachineRole.Server)).ToExplainedYaml());
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command OfFile(string name, string description, Func<string, string, string> output)
    {
        var file = new Argument<string?>("FILE") { Description = "Configuration file, or - for standard input; DATA-DIR/config.yaml by default", Arity = ArgumentArity.ZeroOrOne };
        var dataDirectory = MachineOptions.DataDirectory();
        return new Command(name, description) { file, dataDirectory }.Runs(async (parsed, cancellationToken) =>
        {
            var path = parsed.GetValue(file) ?? MachineOptions.Directory(parsed, dataDirectory).Config;
            Console.Write(output(await InputFile.ReadAsync(path, cancellationToken), InputFile.NameOf(path)));
            return ExitCode.Done;
        });
    }
}
