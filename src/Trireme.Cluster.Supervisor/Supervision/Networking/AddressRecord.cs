using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>
/// The machine's network as it was while it had its advertised address. Kept in <c>address.json</c>, because after a
/// reboot with a late DHCP answer nothing else tells the cluster's interface from Docker's or a VPN's.
/// </summary>
/// <param name="Device">Interface of the advertised address; null if the address was never seen.</param>
/// <param name="Others">The machine's other addresses at that time, each with its interface.</param>
/// <param name="Move">The last automatic change, kept so that it can be undone.</param>
internal sealed record AddressRecord(string? Device, IReadOnlyDictionary<string, string> Others, AddressMove? Move)
{
    private static readonly AddressRecord s_empty = new(null, new Dictionary<string, string>(), null);

    /// <summary>Reads the record. A missing or damaged file is an empty record, which is learned again.</summary>
    public static AddressRecord Load(MachineDirectory directory)
    {
        try
        {
            var record = JsonSerializer.Deserialize(
                File.ReadAllText(PathIn(directory)),
                AddressJson.Default.AddressRecord
            );
            return record is { Others: not null } ? record : s_empty;
        }
        catch (Exception e) when (e is IOException or JsonException)
        {
            return s_empty;
        }
    }

    /// <summary>Writes the record if it differs from the file.</summary>
    /// <returns>Why it could not be written; null on success.</returns>
    public string? TrySave(MachineDirectory directory)
    {
        var json = ToJson();
        return json.SequenceEqual(Load(directory).ToJson())
            ? null
            : PrivateFile.TryWrite(PathIn(directory), json, durable: true);
    }

    public byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes(this, AddressJson.Default.AddressRecord);

    private static string PathIn(MachineDirectory directory) => Path.Combine(directory.Root, "address.json");
}

/// <summary>An automatic change of the advertised address.</summary>
/// <param name="From">The address to return to.</param>
/// <param name="To">The adopted address.</param>
/// <param name="IsFallback">Whether the machine already had that address, or its interface, for another purpose.</param>
/// <param name="IsVerified">Whether the cluster has worked with the adopted address.</param>
internal sealed record AddressMove(string From, string To, bool IsFallback = false, bool IsVerified = false);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(AddressRecord))]
internal sealed partial class AddressJson : JsonSerializerContext;
