using System.Net;
using Trireme.Component.Resources;

namespace Trireme.Component.Resolver;

/// <summary>What a machine's resolv.conf(5) says.</summary>
public sealed record ResolvConf(IReadOnlyList<string> Nameservers, IReadOnlyList<string> Searches, IReadOnlyList<string> Options)
{
    /// <summary>Where it is.</summary>
    public const string Usual = "/etc/resolv.conf";

    private const string BehindStub = "/run/systemd/resolve/resolv.conf";

    /// <summary>
    /// The machine's file that pods can use. A resolver on the machine's own loopback answers no pod: systemd-resolved, which is one, names the servers
    /// behind it in another file.
    /// </summary>
    public static string Find(string usual = Usual, string behindStub = BehindStub) =>
        File.Exists(behindStub) && Read(usual).Nameservers is { Count: > 0 } servers && servers.All(IsLoopback) ? behindStub : usual;

    private static bool IsLoopback(string server) => IPAddress.TryParse(server, out var address) && IPAddress.IsLoopback(address);

    /// <summary>The nameservers in their order, without those that are no address.</summary>
    public IEnumerable<IPAddress> Addresses => Nameservers.Select(s => IPAddress.TryParse(s, out var address) ? address : null).OfType<IPAddress>();

    /// <summary>Reads a resolv.conf; one that is missing or unreadable is empty.</summary>
    public static ResolvConf Read(string path) => Parse(KernelFile.Text(path).Split('\n', StringSplitOptions.TrimEntries));

    public static ResolvConf Parse(IEnumerable<string> lines)
    {
        List<string> nameservers = [];
        IReadOnlyList<string> searches = [];
        IReadOnlyList<string> options = [];
        foreach (var line in lines)
        {
            var words = line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
            switch (words)
            {
                case ["nameserver", var server, ..]:
                    nameservers.Add(server);
                    break;
                case ["search", .. var domains]:
                    searches = [.. domains.Where(d => d != ".")];
                    break;
                case ["options", .. var values]:
                    options = values;
                    break;
            }
        }

        return new ResolvConf(nameservers, searches, options);
    }
}
