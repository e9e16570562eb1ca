namespace Trireme.Api.Corefiles;

/// <summary>What one ConfigMap in CoreDNS's syntax asks of cluster DNS.</summary>
/// <param name="Blocks">What is obeyed.</param>
/// <param name="Warnings">What is ignored or probably a mistake, each with its key and line.</param>
public sealed record DnsSettings(IReadOnlyList<ServerBlock> Blocks, IReadOnlyList<string> Warnings)
{
    public const string Namespace = "kube-system";

    /// <summary>The ConfigMaps of k3s and AKS, and of kubeadm. The first takes precedence.</summary>
    public static IReadOnlyList<string> ConfigMaps { get; } = ["coredns-custom", "coredns"];

    /// <summary>Reads the keys <c>*.override</c>, <c>*.server</c> and <c>Corefile</c>.</summary>
    /// <exception cref="FormatException">One is invalid, or asks for protection that is not implemented.</exception>
    public static DnsSettings Parse(IReadOnlyDictionary<string, string>? data) =>
        new CorefileReader(data ?? new Dictionary<string, string>()).Read();
}
