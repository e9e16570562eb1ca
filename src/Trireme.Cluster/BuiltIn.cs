namespace Trireme.Cluster;

/// <summary>The parts of Trireme that another program can replace.</summary>
[Flags]
public enum BuiltIn
{
    None = 0,
    PodNetwork = 1,
    ServiceProxy = 2,
    NetworkPolicy = 4,
    Dns = 8,
    Ingress = 16,
    LoadBalancer = 32,
}

/// <summary>Reads and writes the value of the setting <c>disable</c>.</summary>
public static class BuiltInNames
{
    private static readonly (BuiltIn Part, string Name)[] s_names =
    [
        (BuiltIn.PodNetwork, "pod-network"),
        (BuiltIn.ServiceProxy, "service-proxy"),
        (BuiltIn.NetworkPolicy, "network-policy"),
        (BuiltIn.Dns, "dns"),
        (BuiltIn.Ingress, "ingress"),
        (BuiltIn.LoadBalancer, "load-balancer"),
    ];

    public static IReadOnlyList<string> All => [.. s_names.Select(entry => entry.Name)];

    public static string Choices => string.Join(", ", All);

    public static string Format(BuiltIn parts) =>
        string.Join(',', s_names.Where(entry => parts.HasFlag(entry.Part)).Select(entry => entry.Name));

    /// <exception cref="FormatException">A name is unknown, or policies would lapse without being named.</exception>
    public static BuiltIn Parse(string text)
    {
        var parts = BuiltIn.None;
        foreach (var name in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            var part = Array.Find(s_names, entry => entry.Name == name).Part;
            parts |= part != BuiltIn.None ? part : throw new FormatException($"must be a list of {Choices}");
        }

        if (parts.HasFlag(BuiltIn.PodNetwork) && !parts.HasFlag(BuiltIn.NetworkPolicy))
        {
            throw new FormatException(
                "Trireme enforces NetworkPolicies only on its own pod network: disable network-policy too, "
                    + "and use a network that enforces them"
            );
        }

        return parts;
    }
}
