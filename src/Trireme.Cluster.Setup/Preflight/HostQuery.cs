namespace Trireme.Cluster.Preflight;

/// <summary>Runs a command that changes nothing. Returns its output, or null if it is missing or fails.</summary>
internal delegate Task<string?> HostQuery(string program, params string[] arguments);
