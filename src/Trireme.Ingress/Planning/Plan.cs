using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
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
    private const int MaxWarnings = 5;

    private readonly Dictionary<IKubernetesObject, HashSet<string>> _warnings = [];

    public List<Front> Fronts { get; } = [];

    /// <summary>For the elected replica.</summary>
    public List<Chore> Chores { get; } = [];

    /// <summary>For the elected replica.</summary>
    public List<Notice> Notices { get; } = [];

    public List<CertificateUse> CertificateUses { get; } = [];

    /// <summary>For the elected replica; empty without automatic HTTPS.</summary>
    public List<WantedCertificate> Certificates { get; } = [];

    /// <summary>Null until the first order needs it.</summary>
    public Secret? AcmeAccount { get; set; }

    /// <summary>The Services that were looked for, found or not.</summary>
    public HashSet<NamespacedName> Services { get; } = [];

    /// <summary>All Ingresses, of whatever class, as they were before any was read: who finds no other in the store may act on what is absent.</summary>
    public IReadOnlyCollection<IKubernetesObject> SeenIngresses { get; init; } = [];

    /// <summary>The same of Gateways.</summary>
    public IReadOnlyCollection<IKubernetesObject> SeenGateways { get; init; } = [];

    /// <summary>False while a watch has not brought its first list: what is missing may exist.</summary>
    public bool IsComplete { get; set; }

    /// <summary>Whether any rule has an <c>auth-url</c>.</summary>
    public bool NeedsNodes { get; set; }

    /// <summary>Adds a notice, unless the object has this one or too many.</summary>
    public void Warn(IKubernetesObject regarding, string reason, string message)
    {
        var said = _warnings.TryGetValue(regarding, out var known) ? known : _warnings[regarding] = [];
        if (said.Count < MaxWarnings && said.Add(message))
        {
            Notices.Add(new Notice(regarding, reason, message));
        }
    }
}
