namespace Trireme.Api.Documents;

/// <summary>A known field that a client gave and that is not kept.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Value">What was given; not to be changed.</param>
/// <param name="IsEmpty">Whether it went for being an empty list or map; if not, its feature is off.</param>
/// <param name="IsOwned">Whether Kubernetes records an owner of it all the same, since it drops it only after that.</param>
internal sealed record DroppedField(string Name, ApiNode Value, bool IsEmpty, bool IsOwned);
