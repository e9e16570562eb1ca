using System.Net;
using System.Text.Json;
using Trireme.Api.Validation;

namespace Trireme.Proxy.PodNetwork;

/// <summary>What the CNI plugins set up for one pod, from libcni's result cache (<c>cniCacheV1</c>).</summary>
internal sealed class PodAttachment(JsonElement entry)
{
    public string ContainerId => entry.Text("containerId") ?? "";

    /// <summary>The name of the interface inside the pod.</summary>
    public string InterfaceName => entry.Text("ifName") ?? "";

    public JsonElement Result => entry.Member("result");

    public string? NetworkNamespace =>
        Interfaces.Select(i => i.Text("sandbox")).FirstOrDefault(path => path is not null);

    /// <summary>The host's end of the veth pair.</summary>
    public string? HostLink =>
        Interfaces
            .Where(i => i.Text("sandbox") is null)
            .Select(i => i.Text("name"))
            .FirstOrDefault(name =>
                name is { Length: > 0 } and not CniConfig.Bridge && name.All(char.IsAsciiLetterOrDigit)
            );

    /// <summary>The MAC address that the pod knows its gateway by.</summary>
    public string? BridgeMac =>
        Interfaces
            .Where(i => i.Text("name") == CniConfig.Bridge)
            .Select(i => i.Text("mac"))
            .FirstOrDefault(mac => mac is { Length: 17 } && mac.All(c => char.IsAsciiHexDigit(c) || c == ':'));

    public IEnumerable<JsonElement> PortMappings => entry.Member("capabilityArgs").Items("portMappings");

    public IEnumerable<(IPAddress Address, IPNetwork Subnet, IPAddress Gateway)> Addresses
    {
        get
        {
            foreach (var ip in Result.Items("ips"))
            {
                if (
                    ip.Text("address") is { } text
                    && AddressRules.TryParseAround(text, out var subnet)
                    && AddressRules.TryParse(text.Split('/')[0], out var address)
                    && AddressRules.TryParse(ip.Text("gateway"), out var gateway)
                )
                {
                    yield return (address, subnet, gateway);
                }
            }
        }
    }

    private IEnumerable<JsonElement> Interfaces => Result.Items("interfaces");

    /// <summary>All readable entries, newest first. Some may be of pods from before a reboot.</summary>
    /// <remarks>Ours are known by the bridge, because behind Multus they bear its network name.</remarks>
    public static List<PodAttachment> ReadAll(string folder) =>
        Directory.Exists(folder)
            ?
            [
                .. Directory
                    .GetFiles(folder, "*-eth0")
                    .OrderByDescending(path => File.GetLastWriteTimeUtc(path))
                    .Select(Read)
                    .OfType<PodAttachment>()
                    .Where(pod => pod.Interfaces.Any(i => i.Text("name") == CniConfig.Bridge)),
            ]
            : [];

    private static PodAttachment? Read(string path)
    {
        try
        {
            return new PodAttachment(JsonElement.Parse(File.ReadAllText(path)));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            return null; // The runtime is writing or deleting it.
        }
    }
}
