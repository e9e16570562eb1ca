using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api;

/// <summary>The kinds of outage. Of several with one cause, the earliest in this list is reported.</summary>
public enum OutageKind
{
    NodeLost,
    NodeUnhealthy,
    StorageUnavailable,
    WorkloadUnavailable,
    RouteFailing,
    VolumeStuck,
    RolloutStuck,
    PodStuck,
    ReplicaFailing,
    StorageDegraded,
    StorageFilling,
    VolumeFilling,
    NodeDegraded,
    VolumeBackupFailed,
    CertificateFailing,
    ManyOutages,
    JobFailed,
}

/// <summary>A lasting problem, with everything that follows from it.</summary>
/// <param name="Alert">The alert's name. A string, because a newer release may add kinds.</param>
/// <param name="Subject">What has the problem, such as <c>Node worker-1</c>.</param>
/// <param name="Description">The cause, the applications affected and the next step.</param>
/// <param name="Since">When it began.</param>
/// <param name="Failing">What fails with it. An addition is worth another notification.</param>
public sealed record Outage(string Alert, string Subject, string Description, DateTimeOffset Since, string[] Failing)
{
    public static string AlertOf(OutageKind kind) => $"Trireme{kind}";
}

/// <summary>The current outages, which the controller manager publishes. Fields are only added.</summary>
/// <param name="Observer">The leader that wrote it. The report is current only while that one holds the Lease.</param>
/// <param name="Outages">One for each cause.</param>
public sealed record OutageReport(string Observer, Outage[] Outages)
{
    public const string Namespace = "kube-system";

    /// <summary>The name of its ConfigMap.</summary>
    public const string Name = "trireme-outages";

    public const string Key = "report";

    /// <summary>Null if the report is missing or damaged.</summary>
    public static OutageReport? Of(ConfigMap? map)
    {
        try
        {
            var json = map?.Data?.GetValueOrDefault(Key) ?? "null";
            var report = JsonSerializer.Deserialize(json, OutageReportJson.Default.OutageReport);

            // The serializer does not check the nullability of list items.
            var isWhole = report?.Outages.All(outage => outage?.Failing.All(name => name is not null) == true);
            return isWhole == true ? report : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public string ToJson() => JsonSerializer.Serialize(this, OutageReportJson.Default.OutageReport);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(OutageReport))]
internal sealed partial class OutageReportJson : JsonSerializerContext;
