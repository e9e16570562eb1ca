using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;

namespace Trireme.Testing;

/// <summary>What a <see cref="TestCluster"/> is made of.</summary>
public sealed record TestClusterOptions
{
    /// <summary>Files of YAML or JSON, and folders of such, that are applied before the cluster is handed out; CustomResourceDefinitions above all.</summary>
    /// <remarks>Of a folder with a <c>kustomization.yaml</c> the <c>resources</c> are applied, as they are: without its patches, prefixes and generators.</remarks>
    public IReadOnlyList<string> Manifests { get; init; } = [];

    /// <summary>Which controllers run, as in <c>--controllers</c>: <c>*</c>, names such as <c>garbage-collector</c>, and <c>-name</c> to leave one out. All by default.</summary>
    /// <remarks>With none it is an API server alone, as envtest is. Pods need a ServiceAccount all the same: <c>serviceaccount</c> makes the default ones.</remarks>
    public IReadOnlyList<string> Controllers { get; init; } = ["*"];

    /// <summary>How many nodes pretend to run pods, <c>node-1</c> and on. With any there is a scheduler; with none pods stay pending, and their status is the test's to write.</summary>
    public int Nodes { get; init; }

    /// <summary>How many API servers share the store, each with caches of its own. They take requests in turn, as behind a load balancer.</summary>
    public int Servers { get; init; } = 1;

    /// <summary>The version of Kubernetes whose kinds, fields and rules are served, as in <c>--emulated-version</c>: <c>1.33</c>, <c>1.34</c>, <c>1.35</c>, or by default <c>1.36</c>.</summary>
    public string KubernetesVersion { get; init; } = ProductVersion.KubernetesMinor;

    /// <summary>Beta kinds to serve, as in <c>--runtime-config</c>: <c>certificates.k8s.io/v1beta1=true</c>.</summary>
    public IReadOnlyList<string> RuntimeConfig { get; init; } = [];

    /// <summary>Where API servers and controllers log; nowhere by default.</summary>
    public ILoggerFactory LoggerFactory { get; init; } = NullLoggerFactory.Instance;

    /// <exception cref="FormatException"><see cref="KubernetesVersion"/> is none that is served.</exception>
    internal EmulatedVersion Emulated => EmulatedVersion.Parse(KubernetesVersion);

    /// <summary>Whether the timeline is recorded, as in a real cluster. It reads more of the tenants' text than any other controller.</summary>
    internal bool RecordsTimeline { get; init; }
}
