using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Configuration by which keepalived holds the virtual address on one server whose balancer works.</summary>
/// <remarks>
/// VRRP version 3 with an advertisement every 0.3 s: a machine that loses power is replaced after three missed ones, about a second. The address leaves
/// a living machine at once when its balancer writes that it can reach no ready API server, and after about four seconds when it hangs
/// (<see cref="KeepalivedWatchdog"/>). Every server starts as
/// backup and nobody takes the address from a healthy holder, so that a server's return moves nothing. Without quorum see <see cref="VirtualIpBeat"/>.
/// <para>
/// Two servers that do not hear each other, while clients hear both, both hold the address. Which of them clients stay with is for <see cref="AddressAnnouncer"/>. When the two
/// hear each other again, the lesser says so before it lets go, and the other announces itself once more.
/// </para>
/// </remarks>
internal sealed class KeepalivedConfig(MachineDirectory directory, MachineConfig config)
{
    private const string AdvertisementInterval = "0.3";

    /// <summary>Its configuration file.</summary>
    public string ConfigPath => Path.Combine(directory.Keepalived, "keepalived.conf");

    /// <summary>File that says whether this machine may hold the address, see <see cref="VirtualIpBeat"/>.</summary>
    public string BeatPath => Path.Combine(directory.Run, "keepalived.beat");

    /// <summary>FIFO through which the supervisor shows that it runs, see <see cref="KeepalivedWatchdog"/>.</summary>
    public string PulsePath => Path.Combine(directory.Run, "keepalived.pulse");

    private string WatchdogPath => Path.Combine(directory.Keepalived, "watchdog.sh");

    // keepalived splits a script's name into words once more.
    private string WatchdogCommand => Quote(Quote(WatchdogPath, "'", other: "\""), "\"", other: "'");

    /// <summary>Command line that runs keepalived in the foreground with every file of its own in the data directory.</summary>
    public IReadOnlyList<string> Arguments =>
    [
        "--dont-fork", "--log-console", "--vrrp", "--use-file", ConfigPath,
        "--pid", PidFiles[0],
        "--vrrp_pid", PidFiles[1],
    ];

    /// <summary>Its pid files. It does not start when a process with the number in one of them lives, whatever that is.</summary>
    public IReadOnlyList<string> PidFiles => [Path.Combine(directory.Run, "keepalived.main.pid"), Path.Combine(directory.Run, "keepalived.vrrp.pid")];

    /// <summary>What an earlier keepalived may have left. Without a beat file it starts as failed.</summary>
    public IReadOnlyList<string> StaleFiles => [.. PidFiles, BeatPath];

    /// <summary>Whether a running keepalived has come far enough to handle SIGHUP.</summary>
    public bool CanReload => File.Exists(PidFiles[1]);

    /// <summary>Writes configuration and watchdog script.</summary>
    /// <exception cref="ConfigurationException">No network interface of this machine has the advertised address.</exception>
    public void Write()
    {
        var device = InterfaceOf(config.AdvertiseAddress)
            ?? throw new ConfigurationException($"No network interface of this machine has the address {config.AdvertiseAddress}");
        PrivateFile.Ensure(WatchdogPath, KeepalivedWatchdog.Script(BeatPath, PulsePath));
        File.SetUnixFileMode(WatchdogPath, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        PrivateFile.Ensure(ConfigPath, Configuration(device));
    }

    /// <summary>The configuration file's text.</summary>
    /// <param name="device">Network interface that gets the address.</param>
    public string Configuration(string device)
    {
        var virtualIP = config.VirtualIP ?? throw new InvalidOperationException("The machine has no virtual IP");
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $$"""
            global_defs {
              router_id {{config.Name}}
              script_user root
              enable_script_security
              vrrp_version 3
              max_auto_priority 50
              vrrp_garp_master_repeat 3
              vrrp_garp_master_delay 1
              vrrp_garp_lower_prio_repeat 3
              vrrp_higher_prio_send_advert true
              vrrp_notify_fifo "{{Path.Combine(directory.Run, "keepalived.notify")}}"
              vrrp_notify_fifo_script {{WatchdogCommand}}
            }
            track_file ready {
              file "{{BeatPath}}"
              weight 0
              init_file 1
            }
            vrrp_instance trireme {
              state BACKUP
              nopreempt
              interface {{device}}
              virtual_router_id {{RouterId(virtualIP)}}
              priority {{Priority(config.AdvertiseAddress)}}
              advert_int {{AdvertisementInterval}}
              virtual_ipaddress {
                {{virtualIP}}/{{(virtualIP.AddressFamily == AddressFamily.InterNetwork ? 32 : 128)}} dev {{device}}
              }
              track_file {
                ready
              }
            }

            """);
        return text.ToString();
    }

    /// <summary>The network interface that has an address; null when none has.</summary>
    public static string? InterfaceOf(IPAddress address) => NetworkDevice.AllAddresses().Find(a => a.Address.Equals(address))?.Device;

    // keepalived joins adjacent quoted strings, as a shell does.
    private static string Quote(string text, string mark, string other) =>
        mark + text.Replace(mark, mark + other + mark + other + mark, StringComparison.Ordinal) + mark;

    // Two clusters on one network must not share a router id; the virtual address sets them apart.
    private static int RouterId(IPAddress virtualIP) => Math.Max((int)virtualIP.GetAddressBytes()[^1], 1);

    // Any order will do, and it must be the same on all machines without asking anyone: 101 to 228 by address. Who comes first takes the place of a dead holder a little before
    // the next, by the difference of their priorities (RFC 9568, 6.1: skew time). Machines have neighbouring addresses: the low bits are read backwards, so that the difference is
    // large enough for the next to hear of it, and the address does not go to two machines and leave one of them again.
    private static int Priority(IPAddress address)
    {
        var low = address.GetAddressBytes()[^1];
        var backwards = 0;
        for (var bit = 0; bit < 7; bit++)
        {
            backwards |= ((low >> bit) & 1) << (6 - bit);
        }

        return 101 + backwards;
    }
}
