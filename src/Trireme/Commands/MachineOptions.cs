using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Joining;
using Trireme.Component.Logging;
using Trireme.Packaging;

namespace Trireme.Commands;

/// <summary>Options that the commands for one machine share.</summary>
internal static class MachineOptions
{
    public static Option<string> DataDirectory() => new("--data-dir")
    {
        Description = "Data directory of this machine",
        HelpName = "DIR",
        DefaultValueFactory = _ => MachineDirectory.DefaultRoot,
    };

    /// <summary>What the machine in the directory is.</summary>
    /// <exception cref="PhaseException">There is none.</exception>
    public static MachineConfig LoadConfig(MachineDirectory directory) => MachineConfig.TryLoad(directory)
        ?? throw new PhaseException($"No machine is set up in {directory.Root}: run 'trireme init' or 'trireme join', or use --data-dir");

    /// <summary>The server in the directory.</summary>
    /// <exception cref="PhaseException">There is none.</exception>
    public static MachineConfig LoadServer(MachineDirectory directory) => LoadConfig(directory) is { IsServer: true } server
        ? server
        : throw new PhaseException($"The machine in {directory.Root} is not a server: run this on a server, or use --data-dir");

    public static Option<bool> NoService() => new("--no-service") { Description = "Do not install the service that starts Trireme at boot" };

    public static Option<string> NodeName() => new LocalOption<string>(SettingFlags.NameOf("name"))
    {
        Description = SettingFlags.HelpOf("name"),
        DefaultValueFactory = _ => Environment.MachineName.ToLowerInvariant(),
    };

    /// <summary>Refuses what is no port; 0 stands for a free one.</summary>
    public static Option<int> Port(this Option<int> option)
    {
        option.Validators.Add(result =>
        {
            if (result.Tokens is [{ Value: var text }] && int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var port) && port is < 0 or > 65535)
            {
                result.AddError($"{option.Name} {text} is not a valid port: use 0 to 65535");
            }
        });
        return option;
    }

    public static Option<string?> ImageArchive() => new("--image-tar")
    {
        Description = "Archive of system images; built from this binary by default",
        HelpName = "FILE",
    };

    public static Option<string?> Engines() => new(SettingFlags.NameOf("engines"))
    {
        Description = SettingFlags.HelpOf("engines"),
        HelpName = "DIR",
        CustomParser = result =>
        {
            var text = result.Tokens[0].Value;
            if (text == EngineChoice.OfSystem)
            {
                return text;
            }

            if (!System.IO.Directory.Exists(text))
            {
                result.AddError($"--engines {text} is not a directory: use the directory of your etcd, containerd and runc, or 'system'");
                return null;
            }

            return Path.GetFullPath(text);
        },
    };

    public static Option<bool> NoInstall() => new("--no-install") { Description = "Report missing dependencies instead of installing them" };

    public static Option<bool> DryRun() => new("--dry-run") { Description = "Show what would be done, without changing anything" };

    public static Option<string?> Kubeconfig() => new("--kubeconfig") { Description = "Admin kubeconfig [default: DATA-DIR/admin.conf]", HelpName = "FILE" };

    public static Option<BootstrapToken?> Token(string description) => new("--token")
    {
        Description = description,
        HelpName = "ID.SECRET",
        CustomParser = result =>
        {
            if (!BootstrapToken.TryParse(result.Tokens[0].Value, out var token))
            {
                result.AddError("--token must be six characters, a dot and sixteen characters of a-z and 0-9");
            }

            return token;
        },
    };

    public static Option<CertificateKey?> CertificateKey(string description) => new("--certificate-key")
    {
        Description = description,
        HelpName = "HEX",
        CustomParser = result =>
        {
            if (!Cluster.Joining.CertificateKey.TryParse(result.Tokens[0].Value, out var key))
            {
                result.AddError("--certificate-key must be 64 hexadecimal digits");
            }

            return key;
        },
    };

    /// <summary>Loggers of a command for people: it says itself what it does, so that without <c>-v</c> only what is wrong is logged.</summary>
    public static ILoggerFactory Loggers(ParseResult parsed, Option<int> verbosity, TimeProvider time) =>
        ComponentLogging.Create(parsed.GetValue(verbosity) == 0 ? LogLevel.Warning : ComponentLogging.FromVerbosity(parsed.GetValue(verbosity)), time);

    /// <summary>The directory of a command line, absolute.</summary>
    public static MachineDirectory Directory(ParseResult parsed, Option<string> option) => new(Path.GetFullPath(parsed.GetRequiredValue(option)));

    /// <summary>The address by which this machine is known elsewhere: the one its default route uses, else the first that is not its loopback.</summary>
    /// <exception cref="PhaseException">The machine has none.</exception>
    public static IPAddress DefaultAddress() => MachineAddresses.Towards(null)
        ?? MachineAddresses.All().FirstOrDefault(a => a.AddressFamily == AddressFamily.InterNetwork && !IPAddress.IsLoopback(a))
        ?? MachineAddresses.OfIPv6()
        ?? throw new PhaseException("Cannot detect this machine's IP address: use --advertise-address");

    /// <summary>A point in time for people; null is never.</summary>
    public static string Format(DateTimeOffset? time) => time?.ToString("yyyy-MM-dd HH:mm:ss'Z'", CultureInfo.InvariantCulture) ?? "never";
}
