using System.Runtime.InteropServices;
using Trireme.Audit.Machines;

namespace Trireme.Cluster.Engines;

/// <summary>The .NET runtime of a binary. Only a new build changes it; no update of the host does.</summary>
public sealed record RuntimeInUse(Version Version)
{
    /// <summary>That of this process, as the API server reports it at <c>/version</c>.</summary>
    public static RuntimeInUse Own { get; } =
        new(PackageVersion.Upstream(RuntimeInformation.FrameworkDescription) ?? Environment.Version);

    public string Name { get; } = KnownDefects.RuntimeName;

    public IReadOnlyList<EngineDefect> Advisories =>
        [.. KnownDefects.RuntimeAdvisories.Where(advisory => advisory.Affects(Version))];

    /// <summary>A line for each advisory.</summary>
    public IEnumerable<string> DescribeAdvisories() => Advisories.Select(advisory => advisory.Describe(Name, Version));
}
