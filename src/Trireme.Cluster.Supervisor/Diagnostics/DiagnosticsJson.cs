using System.Text.Json.Serialization;
using Trireme.Cluster.Pki;

namespace Trireme.Cluster.Diagnostics;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(LogEntry))]
[JsonSerializable(typeof(LogQuery))]
[JsonSerializable(typeof(KnownMachine[]))]
[JsonSerializable(typeof(ReportRequest))]
[JsonSerializable(typeof(MachineReport))]
[JsonSerializable(typeof(OwnSettings))]
[JsonSerializable(typeof(DataDisk))]
[JsonSerializable(typeof(CertificateFacts))]
[JsonSerializable(typeof(CertificateInventory))]
public sealed partial class DiagnosticsJson : JsonSerializerContext;
