using System.Buffers;
using System.Net;
using System.Text.Json;
using Trireme.Primitives;

namespace Trireme.Proxy.PodNetwork;

/// <summary>The network that the container runtime gives to pods of this node: a bridge, addresses from the node's range, host ports.</summary>
/// <remarks>Format: CNI specification 1.0, network configuration lists; plugins bridge, host-local and portmap of containernetworking.</remarks>
public static class CniConfig
{
    /// <summary>Name of the file; the runtime takes the first in order.</summary>
    public const string FileName = "10-trireme.conflist";

    /// <summary>Name of the network.</summary>
    public const string Network = "trireme";

    /// <summary>Name of the bridge.</summary>
    public const string Bridge = "cni0";

    // A smaller range has no address to spare.
    private const int MinSizeForProbes = 16;

    /// <summary>The last usable address of a node's range, which is kept for the failure detector's probe pod.</summary>
    public static IPAddress ProbeAddress(IPNetwork range) => range.At(UInt128.Max(range.LastOffset(), 1) - 1);

    /// <summary>The configuration for a node.</summary>
    /// <param name="podCidr">The node's ranges of pod addresses: a pod gets one of each.</param>
    /// <param name="stateFolder">Where address leases are kept: several machines may share a root file system.</param>
    /// <param name="mtu">Largest packet; 0 leaves it to the kernel.</param>
    public static byte[] Build(AddressRanges podCidr, string stateFolder, int mtu)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer, new JsonWriterOptions { Indented = true }))
        {
            json.WriteStartObject();
            json.WriteString("cniVersion", "0.4.0");
            json.WriteString("name", Network);
            json.WriteStartArray("plugins");
            json.WriteStartObject();
            json.WriteString("type", "bridge");
            json.WriteString("bridge", Bridge);
            json.WriteBoolean("isGateway", true);
            json.WriteBoolean("isDefaultGateway", true);
            json.WriteBoolean("hairpinMode", true);
            json.WriteBoolean("ipMasq", false);
            if (mtu > 0)
            {
                json.WriteNumber("mtu", mtu);
            }

            json.WriteStartObject("ipam");
            json.WriteString("type", "host-local");
            json.WriteString("dataDir", stateFolder);
            json.WriteStartArray("ranges");
            foreach (var range in podCidr.All)
            {
                json.WriteStartArray();
                json.WriteStartObject();
                json.WriteString("subnet", range.ToString());
                if (range.LastOffset() >= MinSizeForProbes - 1)
                {
                    json.WriteString("rangeEnd", range.At(range.LastOffset() - 2).ToString());
                }

                json.WriteEndObject();
                json.WriteEndArray();
            }

            json.WriteEndArray();
            json.WriteEndObject();
            json.WriteEndObject();
            json.WriteStartObject();
            json.WriteString("type", "portmap");
            json.WriteStartObject("capabilities");
            json.WriteBoolean("portMappings", true);
            json.WriteEndObject();
            json.WriteEndObject();
            json.WriteEndArray();
            json.WriteEndObject();
        }

        return buffer.WrittenSpan.ToArray();
    }
}
