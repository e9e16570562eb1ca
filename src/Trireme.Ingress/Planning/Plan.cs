using Trireme.Api.Models;
using Trireme.Client;

namespace Trireme.Ingress.Planning;

/// <summary>A write that is due. It is worked out from a copy that may be old, so it names the version that it has seen.</summary>
/// <param name="Key">The same for the same object in every plan.</param>
/// <param name="Regarding">Gets an event when the write is refused; null if nothing does.</param>
/// <param name="Do">The write.</param>
internal sealed record Chore(string Key, IKubernetesObject? Regarding, Func<IApiClient, CancellationToken, Task> Do);

/// <summary>What is wrong with an object that has no conditions to say it in.</summary>
internal sealed record Notice(IKubernetesObject Regarding, string Reason, string Message);

/// <summary>Why a condition is not as it should be, in the words of Gateway API.</summary>
internal sealed record Problem(string Reason, string Message);

/// <summary>What follows from the cluster's objects at one moment. Every replica comes to the same.</summary>
internal sealed class Plan
{
    public List<Front> Fronts { get; } = [];

    /// <summary>For the elected replica.</summary>
    public List<Chore> Chores { get; } = [];

    /// <summary>For the elected replica.</summary>
    public List<Notice> Notices { get; } = [];

    /// <summary>The Services that were looked for, found or not.</summary>
    public HashSet<NamespacedName> Services { get; } = [];

    /// <summary>All Ingresses, of whatever class, as they were before any was read: who finds no other in the store may act on what is absent.</summary>
    public IReadOnlyCollection<IKubernetesObject> SeenIngresses { get; init; } = [];

    /// <summary>False while a watch has not brought its first list: what is missing may exist.</summary>
    public bool IsComplete { get; set; }
}
