using System.Text.Json.Serialization;

namespace Trireme.Cluster.Members;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    UseStringEnumConverter = true,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(StorageSettings))]
[JsonSerializable(typeof(NodeReport))]
[JsonSerializable(typeof(NodeState))]
[JsonSerializable(typeof(Assignment))]
[JsonSerializable(typeof(Suspension))]
[JsonSerializable(typeof(SidePlan))]
[JsonSerializable(typeof(WitnessNote))]
[JsonSerializable(typeof(WitnessRecord[]))]
internal sealed partial class MembersJson : JsonSerializerContext;
