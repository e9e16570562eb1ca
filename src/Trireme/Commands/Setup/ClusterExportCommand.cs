using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Ssh;
using Trireme.Lab;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme cluster export</c>: prints a running cluster as a cluster file.</summary>
internal static class ClusterExportCommand
{
    public static Command Create()
    {
        var secrets = new Option<string?>("--secrets-dir")
        {
            Description = "Write secrets to files in this directory, and refer to those; a rebuild needs them",
            HelpName = "DIR",
        };
        var release = new Option<string?>("--release")
        {
            Description = "The release that the file names [default: that of the last file applied]",
            HelpName = "DIR",
        };
        var user = new Option<string>("--ssh-user")
        {
            Description = "The ssh user for hosts that no file has listed",
            HelpName = "USER",
            DefaultValueFactory = _ => "root",
        };
        var dataDirectory = MachineOptions.DataDirectory();
        var lab = LabOptions.Name();
        var command = new Command("export", "Print a cluster file that describes this server's cluster, or a lab")
        {
            secrets,
            release,
            user,
            dataDirectory,
            lab,
        };
        return command.Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken stop)
        {
            var options = new ExportOptions
            {
                Release = parsed.GetValue(release),
                SshUser = parsed.GetRequiredValue(user),
                SecretsDirectory = parsed.GetValue(secrets),
            };
            Validate(options);
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var name = parsed.GetRequiredValue(lab);
            var isLab = IsLab(
                directory,
                LabOptions.IsNamed(parsed, lab),
                parsed.GetResult(dataDirectory) is { Implicit: false }
            );
            if (isLab)
            {
                (directory, options) = (ServerOf(name), options with { Name = name });
            }

            var time = MachineClock.Time;
            using var client = KnownMachine.CreateAdminClient(directory, MachineOptions.LoadServer(directory), time);
            var context = new SectionContext(client, directory, time, Console.Error.WriteLine) { IsLab = isLab };
            var exported = await new ClusterExport(context).RunAsync(options, stop);
            SaveSecrets(exported.Secrets);
            foreach (var warning in exported.Warnings)
            {
                Console.Error.WriteLine(TerminalText.Escape($"Warning: {warning}"));
            }

            Console.Write(exported.Yaml);
            return ExitCode.Done;
        }
    }

    /// <exception cref="ConfigurationException">A file has other content. Then none is written.</exception>
    internal static void SaveSecrets(IReadOnlyDictionary<string, string> secrets)
    {
        foreach (var (path, value) in secrets)
        {
            if (Path.Exists(path) && File.ReadAllText(path).Trim() != value.Trim())
            {
                throw new ConfigurationException($"{path} holds another value: move it, or use another --secrets-dir");
            }
        }

        foreach (var (path, value) in secrets)
        {
            PrivateFile.Write(Path.GetFullPath(path), value, durable: true);
        }
    }

    private static void Validate(ExportOptions options)
    {
        if (!SshTarget.IsUserName(options.SshUser))
        {
            throw new UsageException("--ssh-user must be a user name such as root or ubuntu");
        }

        if (options is { Release: "" } or { SecretsDirectory: "" })
        {
            throw new UsageException("--release and --secrets-dir must not be empty");
        }
    }

    private static bool IsLab(MachineDirectory directory, bool hasName, bool hasDirectory)
    {
        if (hasName && hasDirectory)
        {
            throw new UsageException("Pass either --name or --data-dir");
        }

        var hasDefaultLab = LabStore.Default(TimeProvider.System).Names().Contains(LabOptions.DefaultName);
        return hasName || (!hasDirectory && !File.Exists(directory.Config) && hasDefaultLab);
    }

    private static MachineDirectory ServerOf(string name)
    {
        var lab = LabHost.OpenReal(name, TimeProvider.System);
        var server = lab.Spec.Machines.FirstOrDefault(machine => machine.Server && lab.IsOn(machine))
            ?? throw new LabException($"lab \"{name}\" has no running server: run 'trireme up --name {name}'");
        return new(lab.Machine(server.Name).DataDirectory);
    }
}
