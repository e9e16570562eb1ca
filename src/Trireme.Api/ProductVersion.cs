using System.Reflection;

namespace Trireme.Api;

/// <summary>What this program is a version of. An upgrade to the next Kubernetes begins here and in <c>Facts/</c>, whose README says how.</summary>
public static class ProductVersion
{
    /// <summary>Major and minor version of the Kubernetes API that is served.</summary>
    public const string KubernetesMinor = "1.36";

    /// <summary>The Kubernetes version whose behaviour is followed.</summary>
    public const string Kubernetes = "v" + KubernetesMinor + ".3";

    /// <summary>Trireme's own version: three numbers, because released binaries parse no other form.</summary>
    public static string Trireme { get; } = VersionedAssembly().Version!.ToString(3);

    /// <summary>Both, as servers and nodes report them.</summary>
    public static string Full { get; } = Kubernetes + "+trireme." + Trireme;

    /// <summary>How a component names itself to the API server.</summary>
    public static string UserAgent(string component) => $"trireme-{component}/{Trireme}";

    // Only the executable has the build number. Trireme.Testing runs in other people's executables.
    private static AssemblyName VersionedAssembly() =>
        Assembly.GetEntryAssembly()?.GetName() is { Name: "trireme" } executable
            ? executable
            : typeof(ProductVersion).Assembly.GetName();
}
