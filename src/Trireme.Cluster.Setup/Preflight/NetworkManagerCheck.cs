using System.IO.Enumeration;

namespace Trireme.Cluster.Preflight;

/// <summary>Whether a running NetworkManager leaves the pod network's interfaces alone.</summary>
internal static class NetworkManagerCheck
{
    private const string Key = "unmanaged-devices";
    private const string ByName = "interface-name:";

    // NetworkManager's own udev rules exempt the pods' veth devices.
    private static readonly string[] s_devices = ["cni0", "trireme-vxlan", "trireme-wg"];

    public static async Task<PreflightFinding?> RunAsync(HostQuery query)
    {
        if ((await query("nmcli", "--terse", "--fields", "RUNNING", "general"))?.Trim() != "running")
        {
            return null;
        }

        var patterns = (await query("NetworkManager", "--print-config") ?? "")
            .Split('\n')
            .Where(line => line.StartsWith(Key + "=", StringComparison.Ordinal))
            .SelectMany(line => line[(Key.Length + 1)..].Split(',', ';'))
            .Select(entry => entry.Trim().Replace(ByName, "", StringComparison.Ordinal))
            .ToList();
        if (
            s_devices.All(device => patterns.Exists(pattern => FileSystemName.MatchesSimpleExpression(pattern, device)))
        )
        {
            return null;
        }

        // Files are read in name order, and a later plain assignment would discard this addition.
        string[] fix =
        [
            $"printf '%s\\n' '[keyfile]' '{Key}+={ByName}cni0;{ByName}trireme-*'"
                + " > /etc/NetworkManager/conf.d/zz-trireme.conf",
            "nmcli general reload conf",
        ];
        return new("network-manager", false, "NetworkManager may reconfigure the pod network's interfaces", fix);
    }
}
