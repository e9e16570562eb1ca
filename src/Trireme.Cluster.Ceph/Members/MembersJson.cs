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
internal sealed partial class MembersJson : JsonSerializerContext;
