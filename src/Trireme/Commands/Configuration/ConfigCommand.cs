using System.CommandLine;
using Trireme.Api.Documents;
using Trireme.Cluster;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Upgrades;
using Trireme.Commands.Setup;
using Trireme.Migration;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Configuration;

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
        OfFile("validate", "Report all errors in a configuration file", async (_, path, stop) => Validate(await InputFile.ReadAsync(path, stop), InputFile.NameOf(path))),
        Migrate(),
        Schema(),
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

    private static Command Schema()
    {
        var kind = new Argument<string>("KIND")
        {
            Description = "config for config.yaml and --config, or cluster for cluster.yaml",
            DefaultValueFactory = _ => "config",
        }.AcceptOnlyFromAmong("config", "cluster");
        return new Command("schema", "Print the JSON Schema of a configuration file, for editors") { kind }.Runs((parsed, _) =>
        {
            var schema = parsed.GetValue(kind) == "cluster" ? ClusterFileSchema.Create() : SettingsSchema.OfMachine();
            Console.WriteLine(schema.ToString());
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Migrate() => OfFile("migrate", "Print a configuration file in the current format, or translate that of k3s", async (parsed, path, stop) =>
    {
        // k3s also starts with drop-ins alone.
        var dropIns = K3sConfig.DropInsOf(path);
        var yaml = dropIns.Count > 0 && !File.Exists(path) ? "" : await InputFile.ReadAsync(path, stop);
        if (!K3sConfig.IsOne(yaml, InputFile.NameOf(path), hasDropIns: dropIns.Count > 0))
        {
            return Migrate(yaml, InputFile.NameOf(path));
        }

        var k3s = new K3sConfig();
        k3s.Add(yaml, InputFile.NameOf(path));
        foreach (var dropIn in dropIns)
        {
            k3s.Add(await InputFile.ReadAsync(dropIn, stop), dropIn);
        }

        var translation = new K3sTranslation(k3s, parsed.RootCommandResult.Command);
        if (!translation.IsRecognized && dropIns.Count == 0)
        {
            return Migrate(yaml, InputFile.NameOf(path));
        }

        foreach (var omission in translation.Omissions)
        {
            await Console.Error.WriteLineAsync(TerminalText.Escape($"Not translated: {omission}"), CancellationToken.None);
        }

        return translation.ToYaml();
    });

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

    private static Command OfFile(string name, string description, Func<ParseResult, string, CancellationToken, Task<string>> output)
    {
        var file = new Argument<string?>("FILE") { Description = "Configuration file, or - for standard input; DATA-DIR/config.yaml by default", Arity = ArgumentArity.ZeroOrOne };
        var dataDirectory = MachineOptions.DataDirectory();
        return new Command(name, description) { file, dataDirectory }.Runs(async (parsed, cancellationToken) =>
        {
            var path = parsed.GetValue(file) ?? MachineOptions.Directory(parsed, dataDirectory).Config;
            Console.Write(await output(parsed, path, cancellationToken));
            return ExitCode.Done;
        });
    }
}
