using System.Runtime.InteropServices;

namespace Trireme.Cluster.Packaging;

/// <summary>The architectures that have releases, as Kubernetes and Debian name them.</summary>
public static class CpuArchitecture
{
    public const string Amd64 = "amd64";
    public const string Arm64 = "arm64";

    public static IReadOnlyList<string> All { get; } = [Amd64, Arm64];

    /// <summary>That of this process.</summary>
    public static string This { get; } = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? Arm64 : Amd64;

    /// <summary>Also accepts the names that uname and rpm use. Returns null for any other architecture.</summary>
    public static string? Parse(string? name) =>
        name switch
        {
            Amd64 or "x86_64" => Amd64,
            Arm64 or "aarch64" => Arm64,
            _ => null,
        };
}
