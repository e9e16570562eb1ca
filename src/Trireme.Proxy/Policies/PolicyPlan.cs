using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Primitives;

namespace Trireme.Proxy.Policies;

/// <summary>What the policies ask of one node: its table, but for the addresses of its own pods. Those change also while no API server answers.</summary>
/// <param name="Sets">Declarations of sets and maps, by name.</param>
/// <param name="Chains">Lines of chains, by name; none when there is no policy.</param>
/// <param name="Elements">What is in the sets of networks and of other nodes' pods, by name.</param>
/// <param name="Pods">The pods of this node, by <see cref="PolicyPod.Identity"/>.</param>
internal sealed record PolicyPlan(
    Dictionary<string, string> Sets, Dictionary<string, List<string>> Chains, Dictionary<string, List<string>> Elements, Dictionary<string, PlannedPod> Pods)
{
    /// <summary>That of a cluster without policies.</summary>
    public static PolicyPlan None { get; } = new([], [], [], []);
}

/// <summary>A pod of this node.</summary>
/// <param name="Addresses">As the API says.</param>
/// <param name="Entries">What each of its addresses puts into sets.</param>
internal sealed record PlannedPod(List<string> Addresses, List<SetEntry> Entries);

/// <summary>An element for any address.</summary>
/// <param name="Set">Name of the set, without the family.</param>
/// <param name="Element">With <c>@</c> for the address.</param>
internal readonly record struct SetEntry(string Set, string Element)
{
    public (string Set, string Element) For(Address address) => (Set + address.Family, Element.Replace("@", address.ToString(), StringComparison.Ordinal));
}

/// <summary>The last plan on disk: a node that restarts while no API server can be reached goes on with it.</summary>
/// <param name="folder">Where it is kept; null keeps none.</param>
internal sealed class SavedPlan(string? folder)
{
    private readonly string? _path = folder is null ? null : Path.Combine(folder, "policies.json");
    private byte[]? _saved;

    /// <summary>Null when there is none, or none that can be read; then the complaint says why.</summary>
    public (PolicyPlan? Plan, string? Complaint) Load()
    {
        try
        {
            return (File.Exists(_path) ? JsonSerializer.Deserialize(File.ReadAllBytes(_path), PlanJson.Default.PolicyPlan) : null, null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            return (null, e.Message);
        }
    }

    /// <summary>Null when it is kept, else why not.</summary>
    public string? Save(PolicyPlan plan)
    {
        var content = plan.Chains.Count == 0 ? [] : JsonSerializer.SerializeToUtf8Bytes(plan, PlanJson.Default.PolicyPlan);
        if (_path is null || (_saved is not null && _saved.AsSpan().SequenceEqual(content)))
        {
            return null;
        }

        try
        {
            Directory.CreateDirectory(folder!);
            if (content.Length == 0)
            {
                File.Delete(_path);
            }
            else
            {
                // A file that a power cut has left empty would leave the pods open.
                AtomicFile.Write(_path, content, durable: true);
            }

            _saved = content;
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"failed to save the policies: {e.Message}";
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(PolicyPlan))]
internal sealed partial class PlanJson : JsonSerializerContext;
