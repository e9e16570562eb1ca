namespace Trireme.Api;

/// <summary>What Kubernetes has behind feature gates that are off, and API servers do when somebody asks for it.</summary>
[Flags]
public enum FeatureGates
{
    /// <summary>As Kubernetes by default.</summary>
    None = 0,

    /// <summary>Bodies and answers in CBOR (KEP-4222). The store keeps JSON.</summary>
    Cbor = 1,

    /// <summary><c>shardSelector</c> in lists and watches (KEP-5866).</summary>
    Shards = 2,

    /// <summary>ClusterTrustBundles, their default roles and the API servers' own bundle (KEP-3257).</summary>
    TrustBundles = 4,

    /// <summary>The <c>clusterTrustBundle</c> volume source. Needs <see cref="TrustBundles"/>.</summary>
    TrustBundleProjection = 8,

    /// <summary>PodCertificateRequests and the <c>podCertificate</c> volume source (KEP-4317).</summary>
    PodCertificates = 16,
}

/// <summary>Kubernetes' names of the <see cref="FeatureGates"/>.</summary>
public static class FeatureGateNames
{
    /// <summary>Of <see cref="FeatureGates.Cbor"/>.</summary>
    public const string Cbor = "CBORServingAndStorage";

    /// <summary>Of <see cref="FeatureGates.Shards"/>.</summary>
    public const string Shards = "ShardedListAndWatch";

    /// <summary>Every name, for help and error messages.</summary>
    public const string All = $"{Cbor}, {Shards}, {TrustBundles}, {TrustBundleProjection}, {PodCertificates}";

    private const string TrustBundles = "ClusterTrustBundle";
    private const string TrustBundleProjection = "ClusterTrustBundleProjection";
    private const string PodCertificates = "PodCertificateRequest";

    /// <summary>The gates that entries of <c>--feature-gates</c> switch on: <c>NAME</c>, <c>NAME=true</c> or <c>NAME=false</c>; of two the later counts.</summary>
    /// <exception cref="FormatException">An entry names no gate, or has another value than true or false.</exception>
    public static FeatureGates SwitchedOn(IEnumerable<string> featureGates)
    {
        var on = FeatureGates.None;
        foreach (var entry in featureGates.SelectMany(entries => entries.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)))
        {
            var (name, value) = entry.Split('=', 2, StringSplitOptions.TrimEntries) is [var left, var right] ? (left, right) : (entry, "true");
            var gate = name switch
            {
                Cbor => FeatureGates.Cbor,
                Shards => FeatureGates.Shards,
                TrustBundles => FeatureGates.TrustBundles,
                TrustBundleProjection => FeatureGates.TrustBundleProjection,
                PodCertificates => FeatureGates.PodCertificates,
                _ => throw new FormatException($"unrecognized feature gate: {name}; the supported gates are {All}"),
            };
            on = value switch
            {
                "true" => on | gate,
                "false" => on & ~gate,
                _ => throw new FormatException($"invalid value of {name}={value}: must be true or false"),
            };
        }

        return on.HasFlag(FeatureGates.TrustBundleProjection) && !on.HasFlag(FeatureGates.TrustBundles)
            ? throw new FormatException($"the feature gate {TrustBundleProjection} also needs {TrustBundles}")
            : on;
    }
}
