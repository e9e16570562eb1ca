using System.CommandLine;
using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Phases;
using Trireme.Component.Flags;

namespace Trireme.Commands.Setup;

/// <summary>What the commands that set a machine up have in common. A flag goes before the file, and the file before the default.</summary>
internal sealed class SetUpFlags
{
    private readonly Option<string?> _file = new("--config") { Description = "Configuration file (see 'trireme config print'); flags override it", HelpName = "FILE" };
    private readonly Option<string> _dataDirectory = MachineOptions.DataDirectory();
    private readonly Option<string> _name = MachineOptions.NodeName();
    private readonly Option<IPAddress[]> _address = ComponentFlags.Addresses(
        SettingFlags.NameOf("advertiseAddress"), $"{SettingFlags.HelpOf("advertiseAddress")}. For dual stack, one of each family");
    private readonly Option<string?> _zone = SettingFlags.Create("zone");
    private readonly Option<bool?> _schedulable = new(SettingFlags.NameOf("schedulable")) { Description = SettingFlags.HelpOf("schedulable") };
    private readonly Option<string?> _images = MachineOptions.ImageArchive();
    private readonly Option<string?> _engines = MachineOptions.Engines();
    private readonly Option<bool> _noInstall = MachineOptions.NoInstall();
    private readonly Option<bool> _noService = MachineOptions.NoService();
    private readonly Option<bool> _dryRun = MachineOptions.DryRun();
    private readonly Option<int> _verbosity = ComponentFlags.Verbosity();

    /// <summary>See <see cref="MachineConfig.ParseWishes"/>; without a path, the defaults.</summary>
    public static MachineConfig ReadFile(string? path, MachineRole role) => path is null
        ? MachineConfig.ParseWishes(null, "", role)
        : MachineConfig.ParseWishes(Interruption.ReadInput(() => InputFile.Read(path)), InputFile.NameOf(path), role);

    /// <returns>The command.</returns>
    public Command AddTo(Command command)
    {
        Array.ForEach<Option>([_file, _dataDirectory, _name, _address, _zone, _schedulable, _images, _engines, _noInstall, _noService, _dryRun, _verbosity], command.Add);
        return command;
    }

    public MachineDirectory Directory(ParseResult parsed) => MachineOptions.Directory(parsed, _dataDirectory);

    public bool IsDryRun(ParseResult parsed) => parsed.GetValue(_dryRun);

    public ILoggerFactory Loggers(ParseResult parsed) => MachineOptions.Loggers(parsed, _verbosity, TimeProvider.System);

    /// <summary>The machine that the user asks for. One that is there keeps its name and address, unless others are said.</summary>
    public MachineConfig Wanted(ParseResult parsed, MachineRole role)
    {
        var file = ReadFile(parsed.GetValue(_file), role);
        var present = MachineConfig.TryLoad(Directory(parsed));
        var name = parsed.GetResult(_name) is { Implicit: false } ? null : file.Name.Length > 0 ? file.Name : present?.Name;
        var address = file.AdvertiseAddress.Equals(IPAddress.None) ? MachineAddresses.All().FirstOrDefault(a => a.Equals(present?.AdvertiseAddress)) : file.AdvertiseAddress;
        var wanted = file with
        {
            Name = name ?? parsed.GetRequiredValue(_name),
            AdvertiseAddress = parsed.GetValue(_address)?.FirstOrDefault() ?? address ?? MachineOptions.DefaultAddress(),
            SecondAddress = parsed.GetValue(_address)?.ElementAtOrDefault(1) ?? file.SecondAddress,
            Zone = parsed.GetValue(_zone) ?? file.Zone,
            Schedulable = parsed.GetValue(_schedulable) ?? file.Schedulable,
            Engines = parsed.GetValue(_engines) ?? file.Engines,
            EngineFolder = EngineFolder.Given() ?? file.EngineFolder,
        };
        return wanted.WithProxyFrom(Environment.GetEnvironmentVariable);
    }

    /// <summary>For the phases; the caller disposes it.</summary>
    public PhaseContext Context(ParseResult parsed, MachineConfig config, ILoggerFactory loggers, IReadOnlyList<Uri>? servers = null, IReadOnlyList<string>? pins = null) =>
        new(Directory(parsed), config, loggers, TimeProvider.System)
        {
            Say = Console.WriteLine,
            Servers = servers ?? [],
            AuthorityPins = pins ?? [],
            ImageArchive = parsed.GetValue(_images),
            MayInstall = !parsed.GetValue(_noInstall),
            MayInstallService = !parsed.GetValue(_noService),
        };
}
