using System.CommandLine;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Phases;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Setup;

/// <summary>The values that a command line passes to a phase.</summary>
internal sealed record PhaseInputs(
    BootstrapToken? Token = null,
    CertificateKey? Key = null,
    string[]? Servers = null,
    string[]? Pins = null,
    string? ImageArchive = null,
    string? Member = null);

/// <summary><c>trireme phase NAME</c>: one step of init or join alone, on a machine that is set up.</summary>
internal static class PhaseCommand
{
    public const string MemberHelp = "Name, ID or machine of the lost member, as shown by 'trireme etcd status'";

    public static Command Create()
    {
        var command = new Command("phase", "Rerun one step of init or join on a machine that is set up");
        foreach (var phase in Workflows.All)
        {
            command.Add(Create(phase));
        }

        return command;
    }

    public static Option<string[]> ServerFlag() =>
        ComponentFlags.List("--server", "URL of a server of the cluster; may be repeated");

    /// <summary>Makes a command of a phase that takes no input.</summary>
    public static Command Expose(string phaseName, string name, string description) =>
        new Command(name, description).RunsPhase(phaseName, _ => new PhaseInputs());

    /// <summary>Makes the command run a phase, and adds the flags that all phases take.</summary>
    public static Command RunsPhase(this Command command, string phaseName, Func<ParseResult, PhaseInputs> readInputs)
    {
        var phase = Workflows.All.Single(p => p.Name == phaseName);
        var dataDirectory = MachineOptions.DataDirectory();
        var dryRun = MachineOptions.DryRun();
        var verbosity = ComponentFlags.Verbosity();
        Array.ForEach<Option>([dataDirectory, dryRun, verbosity], command.Options.Add);
        return command.Runs(async (parsed, cancellationToken) =>
        {
            var inputs = readInputs(parsed);
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var config = MachineOptions.LoadConfig(directory);
            var time = MachineClock.Time;
            using var loggers = MachineOptions.Loggers(parsed, verbosity, time);
            using var context = new PhaseContext(directory, config, loggers, time)
            {
                Say = Console.WriteLine,
                Token = inputs.Token,
                CertificateKey = inputs.Key,
                Servers = [.. (inputs.Servers ?? []).Select(ServerUrl)],
                AuthorityPins = inputs.Pins ?? [],
                ImageArchive = inputs.ImageArchive,
                Member = inputs.Member,
            };
            if (parsed.GetValue(dryRun))
            {
                PhaseRunner.Describe(phase, context);
                return ExitCode.Done;
            }

            await PhaseRunner.RunAsync(phase, context, cancellationToken);
            if (phase.Name == "upload-certs")
            {
                Console.WriteLine($"--token {context.ServerToken} --certificate-key {context.CertificateKey}");
            }

            if (phase.Name == "bootstrap-token" && inputs.Token is null)
            {
                Console.WriteLine($"--token {context.Token}");
            }

            return ExitCode.Done;
        });
    }

    private static Command Create(Phase phase)
    {
        var servers = ServerFlag();
        var token = MachineOptions.Token("Join token");
        var pins = ComponentFlags.List("--ca-cert-hash", "Hash of the cluster CA's public key, sha256:HEX");
        var key = MachineOptions.CertificateKey("Key that encrypts the CAs for a joining server");
        var member = new Option<string?>("--member") { Description = MemberHelp, HelpName = "NAME" };
        var images = MachineOptions.ImageArchive();
        var command = new Command(phase.Name, $"Ensure that {phase.Description}") { servers, token, pins, key, images };
        if (phase.Name == "etcd-remove")
        {
            member.Required = true;
            command.Add(member);
        }

        return command.RunsPhase(phase.Name, parsed => new PhaseInputs(
            parsed.GetValue(token),
            parsed.GetValue(key),
            parsed.GetValue(servers),
            parsed.GetValue(pins),
            parsed.GetValue(images),
            phase.Name == "etcd-remove" ? parsed.GetValue(member) : null));
    }

    private static Uri ServerUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Host.Length > 0 ? url : JoinCommand.Server(text);
}
