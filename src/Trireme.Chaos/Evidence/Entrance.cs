using Trireme.Client.Configuration;

namespace Trireme.Chaos.Evidence;

/// <summary>A way to the API.</summary>
/// <param name="Name">For people: <c>virtual address</c>, or a server's name.</param>
/// <param name="Options">Credentials, and the one address: as kubectl does, a measured client knows no other.</param>
/// <param name="Machine">The one machine that it leads to; null for one that is meant to outlive machines.</param>
public sealed record Entrance(string Name, ApiClientOptions Options, string? Machine);
