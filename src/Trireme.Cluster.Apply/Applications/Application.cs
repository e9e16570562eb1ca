namespace Trireme.Cluster.Applications;

/// <summary>An entry of <c>applications</c>, with absolute paths.</summary>
internal abstract record Application
{
    /// <summary>The workstation's program that installs it.</summary>
    public abstract string Tool { get; }

    /// <summary>Its step in a plan.</summary>
    public abstract string Description { get; }
}

/// <param name="Path">A file, a directory of manifests, or one with a kustomization.</param>
/// <param name="Namespace">If it is set, no object may name another.</param>
internal sealed record ManifestApplication(string Path, string? Namespace) : Application
{
    public override string Tool => "kubectl";

    public override string Description => $"apply the manifests in {Path}";
}

/// <param name="Name">Of the release.</param>
/// <param name="Namespace">It is created if it is missing.</param>
/// <param name="Chart">A path, a URL, or a name in <see cref="Repository"/>.</param>
internal sealed record ChartApplication(string Name, string Namespace, string Chart) : Application
{
    /// <summary>Helm's own default.</summary>
    public static TimeSpan DefaultTimeout { get; } = TimeSpan.FromMinutes(5);

    public string? Repository { get; init; }

    public string? Version { get; init; }

    /// <summary>Paths of values files.</summary>
    public IReadOnlyList<string> Values { get; init; } = [];

    /// <summary>How long Helm waits for each hook, and for the release to become ready.</summary>
    public TimeSpan Timeout { get; init; } = DefaultTimeout;

    public override string Tool => "helm";

    public override string Description =>
        $"install or upgrade the release {Namespace}/{Name} from {Chart} {Version}".TrimEnd();
}
