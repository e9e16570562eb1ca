using Trireme.Api.Models;
using Trireme.Audit.Machines;

namespace Trireme.Audit.Reading;

/// <summary>Everything that was read of a cluster, or of manifests. Rules see nothing else.</summary>
public sealed record Inventory
{
    /// <summary>Objects of all kinds.</summary>
    public required IReadOnlyList<IKubernetesObject> Objects { get; init; }

    /// <summary>The kinds of which these are all. Of manifests none: what they lack, the cluster may have.</summary>
    public IReadOnlySet<Type> Complete { get; init; } = new HashSet<Type>();

    /// <summary>What could not be read and why, for people.</summary>
    public IReadOnlyList<string> Unseen { get; init; } = [];

    /// <summary>When it was read.</summary>
    public required DateTimeOffset Now { get; init; }

    /// <summary>What machines have said in another way than at their Nodes.</summary>
    public IReadOnlyList<MachineFacts> Machines { get; init; } = [];

    /// <summary>The store's members, if they could be asked directly.</summary>
    public IReadOnlyList<StoreMember>? Members { get; init; }

    /// <summary>Whether the API server says that it does not reach the store.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>What the API server says at <c>/version</c>.</summary>
    public string? Version { get; init; }

    /// <summary>Its <c>goVersion</c> there, in which Trireme names its .NET runtime.</summary>
    public string? Runtime { get; init; }

    /// <summary>The share of its answers that were errors of its own; null when it does not say, or has given few.</summary>
    public double? ErrorShare { get; init; }

    /// <summary>Size of the store's file as the API server knows it; 0 when it does not.</summary>
    public double StoreBytes { get; init; }

    /// <summary>The way by which the reader came in; null for a server that reads itself.</summary>
    public Entry? Entry { get; init; }

    /// <summary>Input that was left out and why, for people.</summary>
    internal IReadOnlyList<string> Skipped { get; init; } = [];

    /// <summary>Where each object of a manifest is defined.</summary>
    internal IReadOnlyDictionary<object, SourceLocation> Sources { get; init; } = new Dictionary<object, SourceLocation>();

    internal IReadOnlyList<ManifestDefect> Defects { get; init; } = [];

    /// <summary>Differing definitions of one object. Only the first of each is in <see cref="Objects"/>.</summary>
    internal IReadOnlyList<IReadOnlyList<IKubernetesObject>> Conflicts { get; init; } = [];
}

/// <summary>What a kubeconfig and its server's certificate show.</summary>
/// <param name="Server">The URL that kubectl takes.</param>
/// <param name="Addresses">What its host's name leads to.</param>
/// <param name="Certificates">When each certificate ends, by what it is.</param>
public sealed record Entry(Uri Server, IReadOnlyList<string> Addresses, IReadOnlyDictionary<string, DateTimeOffset> Certificates)
{
    /// <summary>Whether a proxy is in between, so that the server's addresses and certificate were not probed.</summary>
    public bool IsProxied { get; init; }
}
