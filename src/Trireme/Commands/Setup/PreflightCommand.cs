using System.CommandLine;
using System.Globalization;
using System.Net;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Preflight;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme preflight</c>: checks this host and prints the fixes, without changing anything.</summary>
internal sealed class PreflightCommand
{
    private readonly Option<string?> _file = new("--config")
    {
        Description = "Configuration file, or - for standard input; by default this machine's settings",
        HelpName = "FILE",
    };
    private readonly Option<string?> _role = new Option<string?>("--role")
    {
        Description = "Role to check for; by default the configured one, or server",
    }.AcceptOnlyFromAmong([.. ClusterSetting.Find("role")!.Choices]);
    private readonly Option<string?> _name = new(SettingFlags.NameOf("name"))
    {
        Description = SettingFlags.HelpOf("name"),
    };
    private readonly Option<IPAddress> _address = ComponentFlags.Address(
        SettingFlags.NameOf("advertiseAddress"),
        SettingFlags.HelpOf("advertiseAddress")
    );
    private readonly Option<string?> _virtualIP = SettingFlags.Create(MachineConfig.VirtualIPKey);
    private readonly Option<string?> _referenceTime = new("--reference-time")
    {
        Description = "The current time on a machine that you trust, to compare the clock with",
        HelpName = "RFC3339",
    };
    private readonly Option<string> _dataDirectory = MachineOptions.DataDirectory();
    private readonly Option<string> _output = ScriptOutput.Flag();

    public static Command Create() => new PreflightCommand().Build();

    private Command Build() =>
        new Command("preflight", "Check this machine and print the fixes, without changing anything")
        {
            _file,
            _role,
            _name,
            _address,
            _virtualIP,
            _referenceTime,
            _dataDirectory,
            _output,
        }.Runs(RunAsync);

    private async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var directory = MachineOptions.Directory(parsed, _dataDirectory);
        var reference = ParseTime(parsed.GetValue(_referenceTime));
        var report = await HostPreflight.RunAsync(
            directory,
            Wanted(parsed, directory),
            MachineClock.Time,
            reference,
            cancellationToken
        );
        if (parsed.GetRequiredValue(_output) is var format and not "table")
        {
            ScriptOutput.Write(report.ToJson(), format);
        }
        else
        {
            Print(report);
        }

        return report.Passed ? ExitCode.Done : ExitCode.Findings;
    }

    private MachineConfig Wanted(ParseResult parsed, MachineDirectory directory)
    {
        var (path, present) = (parsed.GetValue(_file), MachineConfig.TryLoad(directory));
        var given =
            path is null && present is not null
                ? present
                : SetUpFlags.ReadFile(path, present?.Role ?? MachineRole.Server);
        var name = given.Name.Length > 0 ? given.Name : present?.Name;
        var address = given.AdvertiseAddress.Equals(IPAddress.None)
            ? present?.AdvertiseAddress
            : given.AdvertiseAddress;
        return given with
        {
            Role = parsed.GetValue(_role) is { } role ? Enum.Parse<MachineRole>(role, ignoreCase: true) : given.Role,
            Name = parsed.GetValue(_name) ?? name ?? Environment.MachineName.ToLowerInvariant(),
            AdvertiseAddress = parsed.GetValue(_address) ?? address ?? MachineOptions.DefaultAddress(),
            VirtualIP = parsed.GetValue(_virtualIP) is { } virtualIP ? IPAddress.Parse(virtualIP) : given.VirtualIP,
            EngineFolder = EngineFolder.Given() ?? given.EngineFolder,
        };
    }

    private static DateTimeOffset? ParseTime(string? text) =>
        text switch
        {
            null => null,
            _ when DateTimeOffset.TryParse(
                    text,
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.AssumeUniversal,
                    out var time
                ) => time,
            _ => throw new UsageException(
                $"--reference-time {text} is invalid: use a time such as 2027-01-31T12:00:00Z"
            ),
        };

    private static void Print(PreflightReport report)
    {
        foreach (var finding in report.Findings)
        {
            Console.WriteLine($"{finding.Severity}: {finding}\n");
        }

        var verdict = report switch
        {
            { Passed: false } => "failed the preflight checks",
            { Findings.Count: > 0 } => "passed the preflight checks, with warnings,",
            _ => "passed the preflight checks",
        };
        Console.WriteLine($"{report.Name} {verdict} for a {report.Role}.");
    }
}
