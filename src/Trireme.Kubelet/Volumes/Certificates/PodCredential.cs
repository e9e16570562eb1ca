using System.Text.Json.Serialization;

namespace Trireme.Kubelet.Volumes.Certificates;

/// <summary>A private key and its certificate chain, both in PEM.</summary>
internal sealed record PodCredential(string Key, string Chain, DateTimeOffset RefreshAt, DateTimeOffset NotAfter);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(PodCredential))]
internal sealed partial class PodCredentialJson : JsonSerializerContext;
