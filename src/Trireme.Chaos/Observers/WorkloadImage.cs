using Trireme.Cluster.Images;

namespace Trireme.Chaos.Observers;

/// <summary>What the pods of a run are made of: an image that answers <c>GET /</c> with 200.</summary>
/// <param name="Reference">As a pod names it.</param>
/// <param name="Port">Where it listens.</param>
/// <param name="Arguments">For its program; null for the image's own.</param>
public sealed record WorkloadImage(string Reference, int Port, IReadOnlyList<string>? Arguments = null)
{
    /// <summary>Whether it gets an Ingress of the default class, for which a cloud makes a public load balancer and a bill.</summary>
    public bool HasIngress { get; init; }

    /// <summary>The one that every machine of Trireme has.</summary>
    public static WorkloadImage Ours { get; } = new(TriremeImages.TriremeReference, 8080, ["demo", "--port", "8080"]) { HasIngress = true };
}
