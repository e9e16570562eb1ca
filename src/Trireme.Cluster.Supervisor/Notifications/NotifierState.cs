using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Cluster.Diagnostics;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>What a server sees and knows to be delivered. Servers read each other's, and save their own.</summary>
/// <param name="Machine">The server.</param>
/// <param name="Firing">The alerts that it sees.</param>
/// <param name="Clear">The alerts whose problem it knows to be absent.</param>
/// <param name="Receivers">One for each configured receiver.</param>
/// <param name="SnapshotFailure">The latest that it has heard of.</param>
public sealed record NotifierState(
    string Machine,
    Alert[] Firing,
    string[] Clear,
    ReceiverState[] Receivers,
    SnapshotFailure? SnapshotFailure
)
{
    private static readonly TimeSpan s_peerTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Why this server's last heartbeat failed, if it did.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? HeartbeatError { get; init; }

    /// <summary>Only in the form that is saved and exchanged: the state including the alerts of later releases.</summary>
    /// <remarks>
    /// 0.3.0 reads the outer state, without alerts that have a subject, and 0.4.0 the next, without failed Jobs. They
    /// would repeat those forever after a rollback.
    /// </remarks>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public NotifierState? Complete { get; init; }

    /// <summary>Whether the server runs a release that cannot deliver alerts with a subject.</summary>
    internal bool IsLegacy { get; private init; }

    /// <summary>Failing deliveries, for <c>trireme status</c>.</summary>
    public static IEnumerable<string> Warnings(MachineDirectory directory)
    {
        var state = Load(directory);
        return (state?.Receivers ?? [])
            .Where(receiver => receiver.Failures > 0)
            .Select(receiver => $"notifications to {receiver.Name} are failing: {receiver.LastError}")
            .Concat(state?.HeartbeatError is { } error ? [$"the heartbeat is failing: {error}"] : []);
    }

    /// <summary>Asks a machine. Null if it sends no notifications.</summary>
    public static async Task<NotifierState?> FetchAsync(
        MachineClient client,
        string address,
        CancellationToken cancellationToken
    )
    {
        var json = await client.ReadAsync(
            address,
            DiagnosticsServer.AlertsPath,
            null,
            s_peerTimeout,
            cancellationToken
        );
        return json.Length == 0 ? null : Parse(json);
    }

    internal static string PathIn(MachineDirectory directory) => Path.Combine(directory.Root, "notifications.json");

    /// <summary>Null if it is missing or damaged; the other servers have a copy of what matters.</summary>
    internal static NotifierState? Load(MachineDirectory directory)
    {
        try
        {
            return Parse(File.ReadAllText(PathIn(directory)));
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return null;
        }
    }

    internal static NotifierState Parse(string json)
    {
        var state = MachineClient.Parse(json, NotificationsJson.Default.NotifierState);
        return state.Complete?.Complete ?? state.Complete ?? state with { IsLegacy = true };
    }

    internal string ToJson()
    {
        var jobFailed = Api.Outage.AlertOf(Api.OutageKind.JobFailed);
        var hasJobs = Receivers
            .SelectMany(receiver => receiver.Delivered, (_, sent) => sent.Alert)
            .Concat(Firing)
            .Any(alert => alert.Name == jobFailed);
        var inner = hasJobs ? Around(this, alert => alert.Name != jobFailed) : this;
        var outer = Around(inner, alert => alert.Subject is null);
        return JsonSerializer.Serialize(outer, NotificationsJson.Default.NotifierState);
    }

    private static NotifierState Around(NotifierState state, Predicate<Alert> isKnown)
    {
        var receivers = state.Receivers.Select(receiver =>
            receiver with
            {
                Delivered = Array.FindAll(receiver.Delivered, sent => isKnown(sent.Alert)),
            }
        );
        return state with
        {
            Firing = Array.FindAll(state.Firing, isKnown),
            Receivers = [.. receivers],
            Complete = state,
        };
    }
}

/// <param name="Id">Identifies the receiver without revealing its URL.</param>
/// <param name="Name">Its kind and host.</param>
/// <param name="Delivered">The last delivery of each alert, by any server.</param>
/// <param name="Failures">This server's failed attempts for what is still undelivered.</param>
/// <param name="LastError">Why this server's last attempt failed; null if it succeeded.</param>
public sealed record ReceiverState(
    string Id,
    string Name,
    Delivery[] Delivered,
    int Failures = 0,
    string? LastError = null
);

/// <param name="Alert">What was sent.</param>
/// <param name="Cluster">Its cluster label, which must stay the same until it is resolved.</param>
/// <param name="IsResolved">Whether it was sent as resolved.</param>
/// <param name="Sequence">Orders the deliveries of one alert without comparing clocks.</param>
/// <param name="Time">When it was sent.</param>
public sealed record Delivery(Alert Alert, string Cluster, bool IsResolved, long Sequence, DateTimeOffset Time);

/// <summary>The JSON of <c>trireme notifications status -o json</c>; fields are only ever added.</summary>
/// <param name="Servers">Those that answered.</param>
/// <param name="Unreachable">The reason for each machine that did not.</param>
public sealed record NotificationStatus(List<NotifierState> Servers, Dictionary<string, string> Unreachable);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    WriteIndented = true
)]
[JsonSerializable(typeof(NotifierState))]
[JsonSerializable(typeof(NotificationStatus))]
public sealed partial class NotificationsJson : JsonSerializerContext;
