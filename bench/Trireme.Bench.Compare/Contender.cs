namespace Trireme.Bench.Compare;

/// <summary>A control plane to measure.</summary>
/// <param name="Name">Its column in the report.</param>
/// <param name="Location">A Trireme binary, or a directory with Kubernetes' programs.</param>
internal sealed record Contender(string Name, FileSystemInfo Location)
{
    /// <summary>The command that starts a component, before the flags that all contenders share.</summary>
    public string[] Command(string component)
    {
        if (Location is FileInfo)
        {
            return [Location.FullName, component];
        }

        // Trireme has these by default. With its default rate limit, kube-scheduler would bind 50 pods a second.
        string[] noRateLimit = ["--kube-api-qps=10000", "--kube-api-burst=10000"];
        string[] flags = component switch
        {
            "apiserver" => ["--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction"],
            "controller-manager" => [.. noRateLimit, "--flex-volume-plugin-dir=plugins"],
            _ => noRateLimit,
        };
        return [Path.Combine(Location.FullName, $"kube-{component}"), .. flags];
    }
}
