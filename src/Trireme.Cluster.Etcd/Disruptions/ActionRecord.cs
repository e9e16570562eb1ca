using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trireme.Cluster.Disruptions;

/// <summary>An action that runs, waits or has ended. Stored in etcd and printed as JSON: only add fields.</summary>
/// <param name="Action">Its kind. A string, because a newer release may write kinds that this one lacks.</param>
/// <param name="Target">What it acts on.</param>
/// <param name="Cause">Why it was requested.</param>
/// <param name="Time">When it was requested, by the requester's clock. For display only.</param>
/// <param name="Machine">The machine that requested it.</param>
/// <param name="Automatic">False when an operator's command requested it.</param>
public sealed record ActionRecord(
    string Action,
    string Target,
    string Cause,
    DateTimeOffset Time,
    string Machine,
    bool Automatic
)
{
    /// <summary>Identifies the owner of the lock.</summary>
    public string? Id { get; init; }

    /// <summary>The policy's reason code; null for an action outside the gate.</summary>
    public string? Reason { get; init; }

    /// <summary>What a waiting action waits for, or how a finished one ended.</summary>
    public string? Message { get; init; }
}

/// <summary>An operator's order to stop automatic actions.</summary>
public sealed record AutomationPause(string Reason, DateTimeOffset Since)
{
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ShutdownOrder? Shutdown { get; init; }
}

/// <summary>The state of the disruption gate, as <c>trireme status</c> shows it.</summary>
public sealed record AutomationStatus(
    AutomationPause? Paused,
    ActionRecord? Holder,
    IReadOnlyList<ActionRecord> Waiters,
    IReadOnlyList<ActionRecord> Recent
)
{
    /// <summary>The machine whose turn it is in a rollout.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public TurnReservation? Turn { get; init; }
}

/// <summary>Holds back maintenance during a machine's turn. Unlike the lock, it lets repairs pass.</summary>
/// <param name="Machine">Whose turn it is.</param>
/// <param name="Purpose">What messages call the rollout.</param>
/// <param name="Conductor">The server that renews the reservation.</param>
/// <param name="MayBeDown">Whether the machine may stop at any moment.</param>
public sealed record TurnReservation(string Machine, string Purpose, string Conductor, bool MayBeDown);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(ActionRecord[]))]
[JsonSerializable(typeof(AutomationPause))]
[JsonSerializable(typeof(ShutdownOrder))]
[JsonSerializable(typeof(TurnReservation))]
internal sealed partial class DisruptionJson : JsonSerializerContext
{
    /// <summary>Returns null for damaged input, which must not stop a repair.</summary>
    public static T? TryRead<T>(ReadOnlyMemory<byte> json, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return JsonSerializer.Deserialize(json.Span, type);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
